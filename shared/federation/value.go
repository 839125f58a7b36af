package federation

import (
	"net/netip"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/internal/kit/defang"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// ReadValue returns the type and the canonical form of a value that a person, a list or a sensor has written. The
// parameter name is the name of its type, or empty if the type is to be inferred. The type is an [IOCType],
// [Technique] or [Asset].
//
// Besides the forms of [ReadIOC], it reads a host with a port, a URL without a scheme, *.domain, and text with quotes
// or invisible characters. A network has the type [IP]. Without a name, any other text is an asset, unless it nearly is
// an address or a hash: such a value would never match, so ReadValue returns an error.
func ReadValue(name, text string) (kind, value string, err error) {
	name, text = strings.ToLower(strings.TrimSpace(name)), strings.TrimSpace(text)
	if !storable(text) {
		return "", "", invalidValue(text, iocText)
	}
	switch named := aliases[name]; {
	case name == Asset && !strings.ContainsFunc(text, unicode.IsControl):
		return Asset, text, nil
	case named == FilePath || named == Mutex || named == UserAgent: // every character can be part of such a value
		if ioc, ok := ReadIOC(name, text); ok {
			return string(ioc.Type), ioc.Value, nil
		}
	}
	clean := cleanValue(text)
	if ioc, ok := readLoosely(name, clean); ok {
		return string(ioc.Type), ioc.Value, nil
	}
	if technique := strings.ToUpper(clean); (name == "" || name == Technique) && techniquePattern.MatchString(technique) {
		return Technique, technique, nil
	}
	switch {
	case name == Technique:
		return "", "", invalidValue(text, "an ATT&CK technique id such as T1071 or T1071.001")
	case name == Asset:
		return "", "", invalidValue(text, "a name without control characters")
	case aliases[name] == IP:
		return "", "", invalidValue(text, addressForm)
	case name != "":
		return "", "", invalidValue(text, IOCAllowed(name+": "+text))
	case clean == "":
		return "", "", invalidValue(text, iocText)
	}
	if allowed := nearMiss(clean); allowed != "" {
		return "", "", invalidValue(text, allowed)
	}
	return Asset, clean, nil
}

const addressForm = "a valid IP address such as 203.0.113.7, or a network such as 203.0.113.0/24"

func invalidValue(text, allowed string) error {
	var wrong fault.Fields
	wrong.Add("value", text, allowed)
	return wrong.Err("the value is not valid")
}

// IsNetwork reports whether a value of the type [IP] is a network.
func IsNetwork(value string) bool {
	_, err := netip.ParsePrefix(value)
	return err == nil
}

var (
	// defangedSign matches a separator in brackets, such as "[.]", " (dot) " or "[://]".
	defangedSign = regexp.MustCompile(`(?i) ?[\[({] ?(\.|dot|@|at|:|:?//|/) ?[\])}] ?`)
	// defangedScheme matches the spellings of http and https in reports.
	defangedScheme = regexp.MustCompile(`(?i)^(?:h\[?(?:xx|tt|\*\*|__|xt|tx)\]?p|hxxx|meow)(s?)(?:://|:/|//)`)
	spelledSigns   = map[string]string{"dot": ".", "at": "@"}
)

// cleanValue removes what copying adds to a value, and refangs it.
func cleanValue(text string) string {
	text = strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Cf, r) {
			return -1
		}
		return r
	}, text)
	whole := text
	text = strings.TrimFunc(text, func(r rune) bool {
		return unicode.IsSpace(r) || strings.ContainsRune(",;\"'`<>“”„‘’«»", r)
	})
	if strings.Contains(text, "://") && strings.Count(text, "'")%2 == 1 && strings.HasPrefix(whole, text+"'") {
		text += "'" // it closes a quote inside the URL
	}
	if looksLikePath(text) { // brackets are common in file names
		return text
	}
	text = defangedSign.ReplaceAllStringFunc(text, func(s string) string {
		sign := strings.ToLower(strings.Trim(s, " [](){}"))
		if spelled, ok := spelledSigns[sign]; ok {
			return spelled
		}
		return sign
	})
	return defang.Undo(defangedScheme.ReplaceAllString(text, "http$1://"))
}

// readLoosely reads an IOC or a network from a text that [cleanValue] has returned.
func readLoosely(name, text string) (IOC, bool) {
	if ioc, ok := ReadIOC(name, text); ok {
		return ioc, true
	}
	kind := aliases[name]
	if kind == "" && name != "" && name != "unknown" && name != "other" {
		return IOC{}, false
	}
	host, rest := text, ""
	if end := strings.IndexAny(text, "/?"); end >= 0 {
		host, rest = text[:end], text[end:]
	}
	if _, err := netip.ParseAddr(host); err == nil && kind != URL && bitsPattern.MatchString(rest) {
		return readNetwork(kind, text)
	}
	ioc, ok := readHost(kind, host)
	switch {
	case !ok:
		return IOC{}, false
	case kind == URL || kind == "" && rest != "":
		if strings.ContainsFunc(text, unicode.IsSpace) {
			return IOC{}, false
		}
		return ReadIOC(string(URL), "http://"+text)
	}
	return ioc, (rest == "" || rest == "/") && (kind == "" || kind == ioc.Type)
}

var (
	bitsPattern = regexp.MustCompile(`^/[0-9]{1,3}$`)
	portPattern = regexp.MustCompile(`^(\[.*\]|[^:]*):([0-9]{1,4}|[1-5][0-9]{4}|6[0-5][0-9]{3})$`)
)

// readNetwork returns a network without its host bits, or an address if the network has only one.
func readNetwork(kind IOCType, text string) (IOC, bool) {
	network, err := netip.ParsePrefix(text)
	if address := network.Addr(); err == nil && address.Is4In6() {
		network, err = address.Unmap().Prefix(network.Bits() - 96)
	}
	switch {
	case err != nil || kind != "" && kind != IP:
		return IOC{}, false
	case network.IsSingleIP():
		return IOC{IP, network.Addr().String()}, true
	}
	return IOC{IP, network.Masked().String()}, true
}

// readHost reads an address or a domain, which may have a port, a zone, a wildcard or an @ before it. Unless kind says
// that the text is a domain, the domain needs a known top-level domain.
func readHost(kind IOCType, text string) (IOC, bool) {
	if parts := portPattern.FindStringSubmatch(text); parts != nil {
		text = parts[1]
	}
	if address, err := netip.ParseAddr(strings.TrimSuffix(strings.Trim(text, "[]"), ".")); err == nil {
		return IOC{IP, address.WithZone("").Unmap().String()}, true
	}
	ioc, ok := ReadIOC(string(Domain), strings.TrimLeft(text, "*.@"))
	return ioc, ok && (kind == Domain || hasTopLevelDomain(ioc.Value))
}

var (
	nearIPv4 = regexp.MustCompile(`^[0-9]+([.,][0-9]+){2,}(\.[*xX]?|[:/-][0-9./]*)?$|^[0-9]+(\.[0-9]+)?(\.[*xX]?)+$`)
	nearIPv6 = regexp.MustCompile(`^\[?[0-9a-fA-F]{1,5}(:[0-9a-fA-F]{0,5}){2,}\]?([:/][0-9]+)?$`)
	// hardwareAddress matches MAC addresses and world wide names, which are assets.
	hardwareAddress = regexp.MustCompile(`^[0-9a-fA-F]{2}(:[0-9a-fA-F]{2})+$`)
)

// nearMiss returns the allowed form if a text nearly is an address or a hash, or is a pattern or a list.
func nearMiss(text string) string {
	if nearIPv4.MatchString(text) || nearIPv6.MatchString(text) && !hardwareAddress.MatchString(text) {
		return addressForm
	}
	if strings.Contains(text, "*") {
		return "a value without a wildcard, or *.DOMAIN"
	}
	if end := strings.IndexAny(text, ",; \t"); end > 0 {
		if first, ok := ReadIOC("", text[:end]); ok && first.Type != FilePath {
			return "a single value"
		}
	}
	length, others := utf8.RuneCountInString(text), 0
	for _, r := range text {
		if !unicode.Is(unicode.ASCII_Hex_Digit, r) {
			others++
		}
	}
	for _, digits := range []int{32, 40, 64, 128} {
		if others <= 1 && length >= digits-2 && length <= digits+2 {
			if others > 0 {
				return "a hash with 32, 40 or 64 hexadecimal digits; this one has a character that is no such digit"
			}
			return "a hash with 32, 40 or 64 hexadecimal digits; this one has " + itoa(length)
		}
	}
	return ""
}
