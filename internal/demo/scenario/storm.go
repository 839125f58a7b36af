package scenario

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"

	"github.com/auroramesh/auroramesh/shared/federation"
)

const stormAlerts = 3000

var storm = Scenario{
	Name:    "storm",
	Summary: "One noisy rule fires for thousands of addresses, while three other alerts show a real attack.",
	length:  stormAlerts,
	nth: func(seed uint64, i int) alert {
		switch i {
		case 0:
			return firstOf(c2Beacon, seed, federation.High)
		case 50:
			return firstOf(lateralMovement, seed, federation.High)
		case 100: // early, so that a short run has it too
			return firstOf(ransomware, seed, federation.Critical)
		}
		bytes := [16]byte{0x20, 0x01, 0x0d, 0xb8}
		binary.BigEndian.PutUint64(bytes[4:], seed)
		binary.BigEndian.PutUint32(bytes[12:], uint32(i))
		from := netip.AddrFrom16(bytes).String()
		return alert{
			severity: federation.High, source: "suricata", assetType: "server",
			title:       "Possible exploit of the web shop",
			techniques:  []string{"T1190"},
			description: "A request from " + from + " has matched a new rule for the web shop.",
			assets:      []string{"shop-01"},
			iocs:        iocs("ip", from),
			rawLog: fmt.Sprintf(`{"event_type":"alert","src_ip":%q,"dest_ip":"2001:db8::8","dest_port":443,"proto":"TCP",`+
				`"alert":{"action":"allowed","signature_id":9000001,"category":"Web Application Attack","severity":1}}`, from),
		}
	},
}

// firstOf returns the first alert of a story with a severity.
func firstOf(story Scenario, seed uint64, s federation.Severity) alert {
	all := story.alerts(newActors(rand.New(rand.NewPCG(seed, math.MaxUint64)))) // others than in the story itself
	return all[slices.IndexFunc(all, func(a alert) bool { return a.severity == s })]
}
