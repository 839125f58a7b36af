package feed

import (
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/internal/indicator"
)

const addressPattern = `(\d+\.\d+\.\d+\.\d+|[0-9a-fA-F]*:[0-9a-fA-F]*:[0-9a-fA-F:]*)`

// addressPair matches two addresses at the beginning of a text, what joins them, and a number after them.
var addressPair = regexp.MustCompile(`^` + addressPattern + `(\s*[-–—/,;]\s*|\s+(?:to\s+|(?:net)?mask\s+)?)` +
	addressPattern + `(?:[\s,;]+(\d+))?(?:[\s,;]|$)`)

// shortRange matches a range whose end is only the last number of an address, as in 192.0.2.10-20.
var shortRange = regexp.MustCompile(`^(\d+\.\d+\.\d+\.)(\d+)\s*[-–—]\s*(\d{1,3})$`)

// spacedLength matches a network with spaces around its slash.
var spacedLength = regexp.MustCompile(`^` + addressPattern + `(?: +/ *|/ +)(\d{1,3})(?:[\s,;]|$)`)

// defangedDot matches a digit of an address and the defanged dot after it.
var defangedDot = regexp.MustCompile(`(?i)(\d)[\[({](?:\.|dot)[\])}]`)

// invalidRange is the reason for rejecting a range. The limit keeps two unrelated addresses from becoming a range.
const invalidRange = "not a range from a lower to a higher address within one /8 (IPv6: /32), or a valid netmask"

// readRange returns the networks of a range or of an address with a mask at the beginning of a text. isRange is also
// set if the range is invalid, and so has no networks.
func readRange(text string) (networks []value, isRange bool) {
	if strings.ContainsAny(text, "[({") && defangedDot.MatchString(text) {
		networks, isRange = readRange(defangedDot.ReplaceAllString(text, "$1."))
		for i := range networks {
			networks[i].isDefanged = true
		}
		return networks, isRange
	}
	if m := spacedLength.FindStringSubmatch(text); len(m) > 0 && isAddress(m[1]) {
		if n, err := netip.ParsePrefix(m[1] + "/" + m[2]); err == nil {
			networks = []value{networkValue(n.Masked())}
		}
		return networks, true
	}
	m := addressPair.FindStringSubmatch(shortRange.ReplaceAllString(text, "$1$2-$1$3"))
	if m == nil {
		return nil, false
	}
	first, firstErr := netip.ParseAddr(m[1])
	last, lastErr := netip.ParseAddr(m[3])
	isRange = strings.Trim(m[2], " \t,;/") != ""
	if firstErr != nil || lastErr != nil || first.Is4() != last.Is4() {
		return nil, isRange && firstErr == nil
	}
	if mask := last.AsSlice(); last.Is4() && (mask[0] == 0 || mask[0] == 255 && !strings.ContainsAny(m[2], "-–—")) {
		if mask[0] == 0 { // a wildcard mask of Cisco
			mask = []byte{255, ^mask[1], ^mask[2], ^mask[3]}
		}
		if bits, size := net.IPMask(mask).Size(); size > 0 {
			networks = []value{networkValue(netip.PrefixFrom(first, bits).Masked())}
		}
		return networks, true
	}
	if last.Less(first) || !netip.PrefixFrom(first, first.BitLen()/4).Contains(last) {
		return nil, isRange
	}
	all := networksBetween(first, last)
	// Without a dash, two addresses are a range only if they are the ends of one network.
	if bits := all[0].Bits(); !isRange && (len(all) > 1 || first.BitLen()-bits < 8 && m[4] != strconv.Itoa(bits)) {
		return nil, false
	}
	isLarge := len(all) > 1 && indicator.IsLargeNetwork(all...) // each site checks a single network itself
	for _, n := range all {
		v := networkValue(n)
		v.inLargeRange = isLarge
		networks = append(networks, v)
	}
	return networks, true
}

// networksBetween returns the fewest networks that contain exactly the addresses from first to last.
func networksBetween(first, last netip.Addr) (all []netip.Prefix) {
	for first.IsValid() && !last.Less(first) {
		n := netip.PrefixFrom(first, 0)
		for n.Masked() != n || last.Less(lastAddress(n)) {
			n = netip.PrefixFrom(first, n.Bits()+1)
		}
		all, first = append(all, n), lastAddress(n).Next()
	}
	return all
}

func lastAddress(n netip.Prefix) netip.Addr {
	address := n.Addr().AsSlice()
	for i, b := range net.CIDRMask(n.Bits(), n.Addr().BitLen()) {
		address[i] |= ^b
	}
	last, _ := netip.AddrFromSlice(address) // has the right length
	return last
}

func networkValue(n netip.Prefix) value {
	if n.IsSingleIP() {
		return value{kind: ipKind, text: n.Addr().String()}
	}
	return value{kind: ipKind, text: n.String()}
}

// Names of the columns that describe a network together.
var (
	startColumn = regexp.MustCompile(`^((ip|range)_?(start|from)|(start|first|begin)(_?(ip|addr(ess)?))?)$`)
	endColumn   = regexp.MustCompile(`^((ip|range)_?(end|to)|(end|last)(_?(ip|addr(ess)?))?)$`)
	maskColumn  = regexp.MustCompile(`^((sub)?(net)?_?mask|prefix(_?len(gth)?)?|cidr)$`)
)

// rangeColumns returns the columns with the first and the last address of a range.
func rangeColumns(names []string) (start, end int, ok bool) {
	start, end = slices.IndexFunc(names, startColumn.MatchString), slices.IndexFunc(names, endColumn.MatchString)
	return start, end, start >= 0 && end >= 0
}

// joinNetworks moves the end or the mask of each network into the cell with its first address.
func (t *table) joinNetworks() {
	start, end, hasEnds := rangeColumns(t.names)
	mask := slices.IndexFunc(t.names, maskColumn.MatchString)
	for _, r := range t.rows {
		first := slices.IndexFunc(r.cells, isAddress)
		_, lengthErr := strconv.ParseUint(strings.TrimPrefix(r.cell(mask), "/"), 10, 8)
		switch {
		case first < 0:
		case hasEnds && isAddress(r.cell(start)) && r.cell(end) != "":
			r.cells[start], r.cells[end] = r.cell(start)+" - "+r.cell(end), ""
			t.names[start] = "value"
		case lengthErr == nil || mask != first && strings.HasPrefix(r.cell(mask), "255."):
			r.cells[first], r.cells[mask] = r.cell(first)+"/"+strings.TrimPrefix(r.cell(mask), "/"), ""
		case isAddress(r.cell(first + 1)):
			text := r.cell(first) + " " + r.cell(first+1) + " " + r.cell(first+2)
			if networks, _ := readRange(text); len(networks) == 1 {
				r.cells[first], r.cells[first+1] = networks[0].text, ""
			}
		}
	}
}

func isAddress(text string) bool {
	_, err := netip.ParseAddr(strings.TrimSpace(text))
	return err == nil
}
