package rulename

import (
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/publicsuffix"
)

var (
	// identifier matches hashes, UUIDs, the IDs of AWS and Windows, URLs, mail addresses, dates and times.
	identifier = regexp.MustCompile(`^(?i:[0-9a-f]{12,}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|arn:.+|` +
		`[a-z]{1,8}-[0-9a-f]{8,}|s-1-5-21-[\d-]+|a[ks]ia[0-9a-z]{16}|[a-z]+://.+|[\w.+-]+@[\w-]+\.[\w.-]+|` +
		`\d{4}-\d\d-\d\d(t.*)?|\d\d:\d\d:\d\d)$`)
	// term matches the names of vulnerabilities, groups, techniques and protocols that look like those of machines.
	term = regexp.MustCompile(`^(?i:(cve|can|ms|kb|cwe|capec|zdi|talos|apt|apt-c|ta|t|unc|uac|fin|dev|storm|sha|md|aes|` +
		`rsa|rc|utf|rfc|base|win|x|ec|s|c|o|office|pop|ssh|tls|ssl|http|smb|rundll|regsvr|stage|phase|type|level|rule|` +
		`sid|(ip|icmp|smb|snmp|ssl|tls|ntlm|ike|dhcp|nfs)?v)-?\d[\d.-]*)$`)
	// teamHost matches the terms that are the names of machines after "on", such as fin-017.
	teamHost = regexp.MustCompile(`^(?i:apt|ta|unc|uac|fin|dev|storm|win|office|stage|[cstx])-\d{2,}$`)
	// leadingHost matches a machine with which a title can begin, such as LONWS0101.
	leadingHost = regexp.MustCompile(`^([A-Z][A-Z-]{2,}|[a-z][a-z-]{2,})\d{2,}$`)
	// home matches a home directory. Its groups are the texts before and after the name of the user.
	home = regexp.MustCompile(`((?:^|[\s"'(=\[])/(?:home|Users)/|\b[A-Za-z]:[\\/]+(?i:users)[\\/]+)` +
		`[\pL\d_.$@~-]+(?: [\pL\d_.-]+)?([\\/])`)
	name     = regexp.MustCompile(`^[\pL\d][\pL\d_.\\$-]*$`)
	numbered = regexp.MustCompile(`^\pL[\pL\d-]*(\d\$?|-[\pL\d]*\d[\pL\d]*)$`)
	// machine matches the names that need no word before them, such as ws-017.
	machine = regexp.MustCompile(`^([a-z]+(-[a-z]+)*-\d{2,}|(?i:desktop|laptop)-[A-Z\d]{7,8}|` +
		`(?i:(\w+-)*(ws|wks|pc|srv|dc|vm|db|web|host|server|node|laptop|ip)-?\d[\d-]*))$`)
)

// The words before a name or a number that varies, and those after such a number.
var (
	places   = strings.Fields("on from to at against")
	machines = strings.Fields("host hostname computer machine device endpoint server workstation instance vm container")
	accounts = strings.Fields("user username account")
	counters = strings.Fields("pid session count host")
	units    = strings.Fields("times attempts failures failed events engines bytes files hosts connections requests")
)

// The last labels of internal names, and those of public ones that are also common for files.
var (
	internalSuffixes = strings.Fields("local localdomain internal corp lan home example test")
	fileSuffixes     = strings.Fields("sh py pl pm rs so md zip mov do cab java ps one app open run read call save search")
)

// varies reports whether the word differs between the alerts of one rule, given the words around it.
func (w word) varies(before, after string) bool {
	if !strings.ContainsAny(w.text, `0123456789.:-\`) {
		return false
	}
	before, after = strings.ToLower(before), strings.ToLower(after)
	switch {
	case strings.Trim(w.text, "0123456789") == "":
		isClientPort := before == "port" && len(w.text) == 5
		isCode := before == "event" || before == "id" || before == "rule"
		return isClientPort || slices.Contains(counters, before) || slices.Contains(units, after) && !isCode
	case (before == "on" || slices.Contains(machines, before)) && teamHost.MatchString(w.text):
		return true
	case term.MatchString(w.text), w.text == "DB2":
		return after == "affects" // a scanner lists the vulnerabilities of a package
	case isAddress(w.text), identifier.MatchString(w.text), isDomain(w.text), machine.MatchString(w.text):
		return true
	case slices.Contains(accounts, before):
		return name.MatchString(w.text) && strings.ContainsAny(w.text, `0123456789.\`)
	case slices.Contains(machines, before), slices.Contains(places, before):
		host, _, _ := strings.Cut(w.text, ".")
		isLast := after == "" && (before == "on" || before == "host")
		return numbered.MatchString(w.text) || isDomain(strings.ToLower(w.text)) && numbered.MatchString(host) ||
			isLast && host == w.text && name.MatchString(host) && strings.Contains(host, "-")
	}
	return false
}

// isLeadingHost reports whether the first word of a title is a machine, as in "LONWS0101: disk wiped".
func (w word) isLeadingHost(title string) bool {
	return strings.HasPrefix(title[w.start+len(w.text):], ": ") && leadingHost.MatchString(w.text) &&
		!term.MatchString(w.text)
}

// keptStart returns the start of a varying word that stays in the name. In a title with an address and an instance of
// AWS, only their order says which of them attacks.
func (w word) keptStart(all []word) string {
	const instance = "i-"
	if strings.HasPrefix(w.text, instance) && slices.ContainsFunc(all, func(o word) bool { return isAddress(o.text) }) {
		return instance
	}
	return ""
}

func isAddress(text string) bool {
	_, errAddress := netip.ParseAddr(text)
	_, errPort := netip.ParseAddrPort(text)
	_, errNetwork := netip.ParsePrefix(text)
	_, errMAC := net.ParseMAC(text)
	return errAddress == nil || errPort == nil || errNetwork == nil || errMAC == nil
}

// isDomain rejects public names with capitals, because those of malware have dots too, as in Trojan.Agent.AB.
func isDomain(text string) bool {
	lower := strings.ToLower(text)
	last := lower[strings.LastIndexByte(lower, '.')+1:]
	if last == lower || !name.MatchString(text) || slices.Contains(fileSuffixes, last) {
		return false
	}
	_, isPublic := publicsuffix.PublicSuffix(last)
	if slices.Contains(internalSuffixes, last) {
		return strings.HasSuffix(text, last) || text == strings.ToUpper(text)
	}
	return isPublic && text == lower
}
