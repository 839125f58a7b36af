package blocklist

import (
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/publicsuffix"

	"github.com/auroramesh/auroramesh/internal/source/home"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// essentialDomains serve updates, sign-in, mail, code, certificates, time and DNS. Their vendors own all names in them.
var essentialDomains = home.Site{Domains: strings.Fields(`
	microsoft.com windowsupdate.com windows.com microsoftonline.com office.com office365.com outlook.com bing.com
	msftconnecttest.com msftauth.net google.com gstatic.com gmail.com youtube.com pki.goog dns.google
	apple.com icloud.com mozilla.org debian.org ubuntu.com redhat.com suse.com github.com gitlab.com docker.io docker.com
	pypi.org pythonhosted.org npmjs.org golang.org digicert.com letsencrypt.org lencr.org globalsign.com sectigo.com
	ntp.org cloudflare.com cloudflare-dns.com quad9.net opendns.com zoom.us wikipedia.org`)}

// sharedHosts have the files or the accounts of very many customers. A name below one can belong to an attacker.
var sharedHosts = strings.Fields(`
	live.com login.live.com onedrive.live.com 1drv.ms sharepoint.com azure.com portal.azure.com windows.net
	core.windows.net login.windows.net amazon.com aws.amazon.com amazonaws.com s3.amazonaws.com googleapis.com
	storage.googleapis.com fonts.googleapis.com googleusercontent.com raw.githubusercontent.com
	objects.githubusercontent.com bitbucket.org cdn.jsdelivr.net jsdelivr.net dropbox.com dl.dropboxusercontent.com
	box.com app.box.com mega.nz okta.com slack.com salesforce.com adobe.com linkedin.com`)

// harmlessHashes are the MD5, SHA-1 and SHA-256 of an empty file, and of files with only LF, CRLF, a space or NUL.
var harmlessHashes = strings.Fields(`
	d41d8cd98f00b204e9800998ecf8427e da39a3ee5e6b4b0d3255bfef95601890afd80709
	e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855
	68b329da9893e34099c7d8ad5cb9c940 adc83b19e793491b1c6ea0fd8b46cd9f32e592fc
	01ba4719c80b6fe911b091a7c05124b64eeece964e09c058ef8f9805daca546b
	81051bcc2cf1bedf378224b0a93e2877 ba8ab5a0280b953aa97435ff8946cbcbb2755a27
	7eb70257593da06f682a3ddda54a9d260d4fc514f645237f5ca74b08f8da61a6
	7215ee9c7d9dc229d2921a40e899ec5f b858cb282617fb0956d960215c8e84d1ccf909c6
	36a9e7f1c95b82ffb99743e0c5c4ce95d83c9a430aac59f84ef3cbfab6145068
	93b885adfe0da089cdf634904fd59f71 5ba93c9db0cff93f52b521d7420e43f6eda2784f
	6e340b9cffb37a989ca544e6bb780a2c78901d3fb33738768511a30617afa01d`)

// riskOfWellKnown returns the risk of a value that feeds list by mistake, or an empty string. The lists are short on
// purpose: an allow list protects further values.
func riskOfWellKnown(kind, value string) federation.BlockRisk {
	switch {
	case strings.HasPrefix(kind, "hash") && slices.Contains(harmlessHashes, value):
		return federation.RiskHarmlessFile
	case kind != string(federation.Domain):
	case essentialDomains.HasName(value) || slices.Contains(sharedHosts, strings.TrimPrefix(value, "www.")):
		return federation.RiskEssential
	case isSharedSuffix(value):
		return federation.RiskPublicSuffix
	}
	return ""
}

// isSharedSuffix reports whether a name is a public suffix. The wildcard of a provider does not count, because it makes
// a suffix of each rented server.
func isSharedSuffix(name string) bool {
	suffix, isOfRegistry := publicsuffix.PublicSuffix(name)
	if suffix != name || isOfRegistry {
		return suffix == name
	}
	other, _ := publicsuffix.PublicSuffix("other-" + name)
	return other != "other-"+name
}

// isFolderOfUpdates reports whether a URL stands for all updates in a folder, because products match its beginning.
func isFolderOfUpdates(u *url.URL) bool {
	updates := home.Site{Domains: []string{"windowsupdate.com", "update.microsoft.com", "delivery.mp.microsoft.com"}}
	return strings.HasSuffix(u.Path, "/") && updates.HasName(strings.ToLower(u.Hostname()))
}
