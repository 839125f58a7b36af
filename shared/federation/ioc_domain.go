package federation

import (
	"net/url"
	"regexp"
	"strings"

	"golang.org/x/net/idna"
	"golang.org/x/net/publicsuffix"
)

// domainProfile converts international domain names as resolvers do. It also accepts underscores, which are common in
// service names.
var domainProfile = idna.New(idna.MapForLookup(), idna.Transitional(false), idna.StrictDomainName(false))

// asciiDomain returns a domain name in lower case and in the form in which DNS and logs contain it: "münchen.example"
// becomes "xn--mnchen-3ya.example". It returns names that it cannot convert unchanged.
func asciiDomain(name string) string {
	if !isASCII(name) {
		if ascii, err := domainProfile.ToASCII(name); err == nil {
			name = ascii
		}
	}
	return strings.ToLower(name)
}

// asciiHost converts the host of u with [asciiDomain] if text contains an international domain. The parameter text is
// the URL from which u was parsed. A percent-encoded host stays as it is, because released sites store international
// hosts in that form.
func asciiHost(u *url.URL, text string) {
	_, host, _ := strings.Cut(text, "://")
	if end := strings.IndexAny(host, "/?#"); end >= 0 {
		host = host[:end]
	}
	if isASCII(host[strings.LastIndexByte(host, '@')+1:]) {
		return
	}
	name := asciiDomain(u.Hostname())
	if !domainPattern.MatchString(name) {
		return
	}
	if port := u.Port(); port != "" {
		name += ":" + port
	}
	u.Host = name
}

func isASCII(s string) bool {
	return strings.IndexFunc(s, func(r rune) bool { return r > 127 }) < 0
}

// otherTopLevels are top-level domains that are not in the public DNS root but appear in logs: reserved names (RFC
// 2606, 6762, 8375 and 9476), names of internal networks, and names of blockchain domains that malware uses.
var otherTopLevels = map[string]bool{
	"example": true, "invalid": true, "localhost": true, "test": true, "local": true, "alt": true,
	"corp": true, "home": true, "internal": true, "intranet": true, "lan": true, "localdomain": true, "private": true,
	"bazar": true, "bit": true, "coin": true, "emc": true,
}

// hasTopLevelDomain reports whether a canonical domain name ends in a known top-level domain. File names such as
// "invoice.pdf" do not.
func hasTopLevelDomain(name string) bool {
	suffix, inRoot := publicsuffix.PublicSuffix(name)
	return inRoot || strings.Contains(suffix, ".") || otherTopLevels[suffix]
}

// fileNamePattern matches the name of a file whose extension is common in reports and is not a top-level domain.
var fileNamePattern = regexp.MustCompile(
	`(?i)^[^\\/:*?"<>|@]+\.(7z|apk|asp|aspx|bat|bin|bmp|chm|cmd|cpl|csv|dat|deb|dll|` +
		`dmg|docm|docx?|dotm|elf|exe|gif|gz|hta|html?|ico|img|ini|iso|jar|jpe?g|jse?|json|jsp|key|lnk|log|msi|odt|one|pdf|` +
		`php|png|pptm|pptx?|ps1|psm1|rar|reg|rpm|rtf|scr|svg|sys|tar|tgz|tmp|txt|vbe|vbs|vhdx?|wsf|xlam|xlsb|xlsm|xlsx?|` +
		`xml|xz|ya?ml)$`)
