package federation

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/internal/kit/defang"
)

// IOCType is the type of an IOC.
type IOCType string

// The IOC types.
const (
	IP          IOCType = "ip"
	Domain      IOCType = "domain"
	URL         IOCType = "url"
	MD5         IOCType = "hash_md5"
	SHA1        IOCType = "hash_sha1"
	SHA256      IOCType = "hash_sha256"
	Email       IOCType = "email"
	CVE         IOCType = "cve"
	FilePath    IOCType = "file_path"
	RegistryKey IOCType = "registry_key"
	Mutex       IOCType = "mutex"
	UserAgent   IOCType = "user_agent"
)

// IOCTypes returns every type.
func IOCTypes() []IOCType {
	return []IOCType{IP, Domain, URL, MD5, SHA1, SHA256, Email, CVE, FilePath, RegistryKey, Mutex, UserAgent}
}

// IOC is an indicator of compromise found in an alert, in canonical form.
type IOC struct {
	Type  IOCType `json:"type"`
	Value string  `json:"value"`
}

// IOCForm describes the accepted JSON forms of IOCs for error messages.
const IOCForm = `a list of strings, a list of {"type","value"}, or an object from type to a value or a list of values`

// IOCAllowed returns a text for error messages about an entry of [IOCInput.Unreadable]. The text says what the entry
// may contain instead: a value of its type, a known type, or a value whose type can be inferred.
func IOCAllowed(unreadable string) string {
	name, _, named := strings.Cut(unreadable, ": ")
	name = strings.ToLower(strings.TrimSpace(name))
	switch {
	case strings.HasPrefix(unreadable, "{"):
		return IOCForm
	case !named || name == "unknown" || name == "other":
		return `a value with a recognisable type, such as an ip, a domain or a url; or {"type","value"}`
	case hashAliases[name]:
		return "32, 40 or 64 hexadecimal digits"
	case aliases[name] == "":
		return "one of the types " + iocTypes
	}
	return valueForms[aliases[name]]
}

// iocTypes lists the types for error messages.
var iocTypes = func() string {
	var names []string
	for _, t := range IOCTypes() {
		names = append(names, string(t))
	}
	return strings.Join(names, ", ")
}()

// iocText describes the values of types that accept any text.
var iocText = "1 to " + itoa(MaxIOCValue) + " characters, in UTF-8 and without U+0000"

// valueForms describes the allowed values of each type, for error messages.
var valueForms = map[IOCType]string{
	IP:          "an IPv4 or IPv6 address, e.g. 203.0.113.7",
	Domain:      "a domain name, e.g. c2.evil.example",
	URL:         "a URL with a scheme and a host, e.g. https://evil.example/payload",
	MD5:         "32 hexadecimal digits",
	SHA1:        "40 hexadecimal digits",
	SHA256:      "64 hexadecimal digits",
	Email:       "an email address, e.g. mallory@evil.example",
	CVE:         "a CVE number, e.g. CVE-2026-12345",
	RegistryKey: `a key below HKLM\, HKCU\, HKCR\, HKU\ or HKCC\, or one that begins with HKEY_`,
	FilePath:    iocText,
	Mutex:       iocText,
	UserAgent:   iocText,
}

// IOCInput decodes IOCs in each form that [IOCForm] describes, and in mixtures of these forms. It converts them to
// canonical form: refanged, normalised by type, sorted and without duplicates. The order of the input therefore does
// not matter. An entry that cannot be parsed does not make the alert invalid. It is added to Unreadable, so that the
// sender gets a warning.
type IOCInput struct {
	Items      []IOC
	Unreadable []string
	// Malformed is the whole input if the input has none of the accepted forms.
	Malformed string
	// Repaired lists those Items that only [ReadValue] could read. Version 0.2.0 has dropped them, so a site ignores them
	// when it checks whether this version has read the record before.
	Repaired []IOC
}

// Add adds a value of the given type, or of any type if name is empty, and reports whether it is an IOC. The caller
// must make Items canonical afterwards.
func (in *IOCInput) Add(name, value string) bool {
	ioc, ok := ReadIOC(name, value)
	if ok {
		in.Items, in.Repaired = append(in.Items, ioc), slices.DeleteFunc(in.Repaired, func(i IOC) bool { return i == ioc })
		return true
	}
	kind, repaired, err := ReadValue(name, value)
	if err != nil || kind == string(IP) && strings.Contains(value, "%") { // a zone means nothing at another site
		return false
	}
	if ioc, ok = ReadIOC(kind, repaired); ok && !slices.Contains(in.Items, ioc) { // networks and assets are no IOCs
		in.Items, in.Repaired = append(in.Items, ioc), append(in.Repaired, ioc)
	}
	return ok
}

// IsZero reports whether the input is empty.
func (in IOCInput) IsZero() bool {
	return len(in.Items) == 0 && len(in.Unreadable) == 0 && in.Malformed == ""
}

// MarshalJSON encodes the IOCs in canonical form.
func (in IOCInput) MarshalJSON() ([]byte, error) {
	if in.Malformed != "" {
		return json.Marshal(in.Malformed)
	}
	if in.Items == nil {
		return []byte("[]"), nil
	}
	if len(in.Repaired) == 0 {
		return Marshal(in.Items)
	}
	type marked struct {
		IOC
		Repaired bool `json:"repaired,omitempty"`
	}
	all := make([]marked, len(in.Items))
	for i, ioc := range in.Items {
		all[i] = marked{ioc, slices.Contains(in.Repaired, ioc)}
	}
	return Marshal(all)
}

// UnmarshalJSON decodes IOCs in any accepted form. It fails only if data is not valid JSON.
func (in *IOCInput) UnmarshalJSON(data []byte) error {
	*in = IOCInput{}
	if iocs, ok := parseCanonicalJSON(data); ok {
		for _, i := range iocs {
			in.add(string(i.Type), i.Value)
		}
		in.Items = CanonicalIOCs(in.Items)
		return nil
	}
	var v any
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.UseNumber()
	if err := dec.Decode(&v); err != nil {
		return err
	}
	switch v.(type) {
	case nil, []any, map[string]any:
		in.read("", v)
		in.Items = CanonicalIOCs(in.Items)
	default:
		in.Malformed = brief(v)
	}
	return nil
}

// parseCanonicalJSON decodes JSON in the form that [IOCInput.MarshalJSON] writes, if no string contains escapes. Nearly
// all input from peers has this form. ok is false for any other input.
func parseCanonicalJSON(data []byte) (iocs []IOC, ok bool) {
	rest, ok := bytes.CutPrefix(data, []byte("["))
	for ok {
		var kind, value []byte
		if rest, ok = bytes.CutPrefix(rest, []byte(`{"type":"`)); !ok {
			break
		}
		if kind, rest, ok = bytes.Cut(rest, []byte(`","value":"`)); !ok || bytes.ContainsAny(kind, `"\`) {
			break
		}
		if value, rest, ok = bytes.Cut(rest, []byte(`"}`)); !ok || bytes.ContainsAny(value, `"\`) {
			break
		}
		iocs = append(iocs, IOC{IOCType(kind), string(value)})
		if string(rest) == "]" {
			return iocs, utf8.Valid(data)
		}
		rest, ok = bytes.CutPrefix(rest, []byte(","))
	}
	return nil, false
}

// read adds the IOCs in v, which may have any accepted form. kind is the name of their type, or empty if unknown.
func (in *IOCInput) read(kind string, v any) {
	switch v := v.(type) {
	case nil:
	case string:
		in.add(kind, v)
	case []any:
		for _, e := range v {
			if e == nil { // an explicit null
				in.setAside(kind, "null")
				continue
			}
			in.read(kind, e)
		}
	case map[string]any:
		in.object(kind, v)
	default:
		in.setAside(kind, brief(v))
	}
}

// Names that sensors use for the keys "value" and "type", in lower case. If an object has several of the type names,
// the one that comes first in kindNames counts.
var (
	valueNames = []string{"value", "values", "indicator", "indicators", "ioc", "iocs", "observable", "observables"}
	kindNames  = []string{"type", "ioc_type", "indicator_type", "kind"}
)

// object adds the IOCs of a JSON object. The object may have a value and a type under any of their names, or keys that
// are types, or both. If it has a value, its other keys are descriptions and are ignored, unless they are types.
func (in *IOCInput) object(kind string, o map[string]any) {
	if isRepaired, _ := o["repaired"].(bool); isRepaired { // as MarshalJSON writes it
		before := len(in.Items)
		defer func() { in.Repaired = append(in.Repaired, in.Items[before:]...) }()
	}
	keys := slices.Sorted(maps.Keys(o))
	own, hasKind := kindOf(o, keys)
	if hasKind {
		kind = brief(own) // each value of a list would copy a long name
	}
	hasValue := slices.ContainsFunc(keys, func(k string) bool { return isOneOf(k, valueNames) && o[k] != nil })
	read := len(o) == 0
	for _, k := range keys {
		_, isText := o[k].(string)
		switch {
		case hasKind && isText && isOneOf(k, kindNames):
			continue
		case isOneOf(k, valueNames):
			in.read(kind, o[k])
		case !hasValue || namesType(k):
			in.read(brief(k), o[k])
		default:
			continue
		}
		read = true
	}
	if !read {
		in.setAside("", brief(o))
	}
}

func kindOf(o map[string]any, keys []string) (kind string, ok bool) {
	for _, name := range kindNames {
		for _, k := range keys {
			if s, ok := o[k].(string); ok && strings.EqualFold(k, name) {
				return s, true
			}
		}
	}
	return "", false
}

// add parses one value. Blank values are ignored.
func (in *IOCInput) add(kind, value string) {
	if strings.TrimSpace(value) == "" {
		return
	}
	// Beyond the limit the alert is invalid anyway, and Add needs more time for each value.
	if len(in.Repaired)+len(in.Unreadable) > MaxIOCs || !in.Add(kind, value) {
		in.setAside(kind, value)
	}
}

func (in *IOCInput) setAside(kind, value string) {
	if kind != "" {
		value = kind + ": " + value
	}
	in.Unreadable = append(in.Unreadable, brief(value))
}

// typeNames lists the names that sensors and feeds use for each type, in lower case.
var typeNames = map[IOCType][]string{
	IP: {"ip", "ips", "ipv4", "ipv6", "ip_address", "ip-address", "ipaddress", "src_ip", "dest_ip", "dst_ip",
		"source_ip", "destination_ip", "ipv4-addr", "ipv6-addr", "ip-src", "ip-dst"},
	Domain:      {"domain", "domains", "hostname", "hostnames", "fqdn", "domain-name", "domain_name"},
	URL:         {"url", "urls", "uri"},
	MD5:         {"hash_md5", "md5"},
	SHA1:        {"sha1", "hash_sha1", "sha-1"},
	SHA256:      {"sha256", "hash_sha256", "sha-256"},
	Email:       {"email", "emails", "email_address", "email-src", "email-addr", "sender"},
	CVE:         {"cve", "cves", "vulnerability"},
	FilePath:    {"file_path", "file_paths", "filepath", "path", "file", "filename"},
	RegistryKey: {"registry_key", "registry_keys", "registry", "regkey", "windows-registry-key"},
	Mutex:       {"mutex", "mutexes"},
	UserAgent:   {"user_agent", "user_agents", "user-agent", "useragent"},
}

// aliases maps each name in typeNames to its type.
var aliases = func() map[string]IOCType {
	types := map[string]IOCType{}
	for kind, names := range typeNames {
		for _, name := range names {
			types[name] = kind
		}
	}
	return types
}()

// hashAliases are type names that sensors use for any hash. The length of the hash then determines the algorithm.
var hashAliases = map[string]bool{"hash": true, "hashes": true, "file_hash": true, "checksum": true}

func namesType(key string) bool {
	key = strings.ToLower(strings.TrimSpace(key))
	return hashAliases[key] || aliases[key] != ""
}

// ReadIOC returns the canonical form of a value. The parameter name is the name of its type. If the name is empty or
// only says that the value is a hash, ReadIOC infers the type. ok is false if the name is unknown or the value does not
// match the type. Canonical values are returned unchanged, so an IOC stays the same when it passes through several
// sites.
func ReadIOC(name, value string) (ioc IOC, ok bool) {
	if !storable(value) {
		return IOC{}, false
	}
	given := value
	value = defang.Undo(strings.TrimSpace(value))
	name = strings.ToLower(strings.TrimSpace(name))
	switch kind, known := aliases[name]; {
	case known:
		ioc.Type = kind
		ioc.Value, ok = canonical(kind, value)
	case hashAliases[name]:
		ioc, ok = inferIOC(value)
		ok = ok && (ioc.Type == MD5 || ioc.Type == SHA1 || ioc.Type == SHA256)
	case name == "" || name == "unknown" || name == "other":
		ioc, ok = inferIOC(value)
	}
	if !ok || ioc.Value != given && !isCanonical(ioc) {
		return IOC{}, false
	}
	return ioc, true
}

// storable reports whether both databases can store v as the value of an IOC.
func storable(v string) bool {
	return v != "" && utf8.ValidString(v) && !hasNUL(v) && utf8.RuneCountInString(v) <= MaxIOCValue
}

// isCanonical reports whether parsing the IOC again returns the same IOC. It does not for text that was defanged twice,
// such as "[[.]]", and for values that exceed the length limit after encoding.
func isCanonical(ioc IOC) bool {
	v, ok := canonical(ioc.Type, defang.Undo(strings.TrimSpace(ioc.Value)))
	return ok && v == ioc.Value && storable(v)
}

// inferIOC infers the type of a value. It tries the types that have a recognisable form, starting with the most
// specific.
func inferIOC(value string) (IOC, bool) {
	for _, kind := range []IOCType{IP, URL, Email, CVE, SHA256, SHA1, MD5, RegistryKey, FilePath, Domain} {
		if canon, ok := canonical(kind, value); ok {
			if kind == FilePath && !looksLikePath(value) || kind == Domain && !hasTopLevelDomain(canon) {
				continue
			}
			return IOC{kind, canon}, true
		}
	}
	switch {
	case strings.HasPrefix(value, "Mozilla/") || strings.HasPrefix(value, "curl/"):
		return IOC{UserAgent, value}, true
	case fileNamePattern.MatchString(value):
		return IOC{FilePath, value}, true
	}
	return IOC{}, false
}

var (
	domainPattern = regexp.MustCompile(`^([a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?\.)+[a-z0-9-]{2,63}$`)
	emailPattern  = regexp.MustCompile(`^[^\s@<>"]{1,64}@[^\s@<>"]{1,253}$`)
	cvePattern    = regexp.MustCompile(`^CVE-[0-9]{4}-[0-9]{4,19}$`)
	hexPattern    = regexp.MustCompile(`^[0-9a-f]+$`)
	drivePattern  = regexp.MustCompile(`^[A-Za-z]:\\`)
)

// canonical returns the canonical form of a value. ok is false if the value does not match the type.
func canonical(kind IOCType, v string) (string, bool) {
	switch kind {
	case IP:
		a, err := netip.ParseAddr(strings.Trim(v, "[]"))
		if err != nil || a.Zone() != "" {
			return "", false
		}
		return a.Unmap().String(), true
	case Domain:
		d := strings.TrimSuffix(asciiDomain(v), ".")
		top := d[strings.LastIndexByte(d, '.')+1:]
		return d, len(d) <= 253 && domainPattern.MatchString(d) && strings.Trim(top, "0123456789-") != ""
	case URL:
		u, err := url.Parse(v)
		if err != nil || u.Scheme == "" || u.Hostname() == "" {
			return "", false
		}
		u.Scheme, u.Host = strings.ToLower(u.Scheme), strings.ToLower(u.Host)
		asciiHost(u, v)
		return u.String(), true
	case MD5, SHA1, SHA256:
		h := strings.ToLower(v)
		want := map[IOCType]int{MD5: 32, SHA1: 40, SHA256: 64}[kind]
		return h, len(h) == want && hexPattern.MatchString(h)
	case Email:
		v = strings.TrimPrefix(v, "mailto:")
		local, domain, _ := strings.Cut(v, "@")
		d, ok := canonical(Domain, domain)
		return local + "@" + d, ok && emailPattern.MatchString(v)
	case CVE:
		c := strings.ToUpper(v)
		return c, cvePattern.MatchString(c)
	case RegistryKey:
		return registryKey(v)
	case FilePath, Mutex, UserAgent:
		return v, true
	}
	return "", false
}

// registryKey returns a registry key without the decorations of the registry editor (Computer\HKLM\…) and of PowerShell
// (HKLM:\…). ok is false if v does not begin with a hive.
func registryKey(v string) (key string, ok bool) {
	v = strings.TrimPrefix(v, `Computer\`)
	upper := strings.ToUpper(v)
	for _, hive := range []string{"HKLM", "HKCU", "HKCR", "HKU", "HKCC"} {
		switch {
		case strings.HasPrefix(upper, hive+`\`):
			return v, true
		case strings.HasPrefix(upper, hive+`:\`):
			return v[:len(hive)] + v[len(hive)+1:], true
		}
	}
	return v, strings.HasPrefix(upper, "HKEY_")
}

func looksLikePath(v string) bool {
	return strings.HasPrefix(v, "/") || strings.HasPrefix(v, `\\`) || drivePattern.MatchString(v) ||
		strings.HasPrefix(v, `%`) && strings.Contains(v, `%\`)
}

// CanonicalIOCs sorts IOCs by type and value and removes duplicates. It may reorder its input.
func CanonicalIOCs(iocs []IOC) []IOC {
	slices.SortFunc(iocs, func(a, b IOC) int {
		return cmp.Or(strings.Compare(string(a.Type), string(b.Type)), strings.Compare(a.Value, b.Value))
	})
	return slices.Compact(iocs)
}

func isOneOf(key string, names []string) bool { return slices.Contains(names, strings.ToLower(key)) }

// brief returns a value as text of at most 100 characters, for error messages.
func brief(v any) string {
	s, ok := v.(string)
	if !ok {
		b, err := json.Marshal(v)
		s = string(b)
		if err != nil {
			s = fmt.Sprint(v)
		}
	}
	s = strings.ToValidUTF8(s, "\uFFFD")
	if r := []rune(s[:min(len(s), 101*utf8.UTFMax)]); len(r) > 100 {
		return string(r[:97]) + "..."
	}
	return s
}
