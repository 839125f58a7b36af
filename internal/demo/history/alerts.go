package history

import (
	_ "embed" // for the signatures
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/auroramesh/auroramesh/internal/demo/scenario"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// signatures has the ID, the category and the text of each signature in the Suricata samples of package sensor. They
// are from https://github.com/FrankHassanabad/suricata-sample-data, MIT licence, (c) 2018 Frank Hassanabad.
//
//go:embed signatures.tsv
var signatures string

// simulatedEvery is the number of alerts of which one is from a simulated attack.
const simulatedEvery = 10

// plainAlert returns the alert of a site with an index. Each index has its own host and address.
func plainAlert(site federation.SiteID, source string, i int) federation.NewAlert {
	host, address := fmt.Sprintf("ws-%d.%s.example", i, site), fmt.Sprintf("198.18.%d.%d", i/250, 1+i%250)
	return federation.NewAlert{
		Title: fmt.Sprintf("Rule %d of %s on %s", i, source, host), Source: source, Severity: federation.Medium,
		ExternalID: fmt.Sprint(site, "-", i), AffectedAssets: []string{host},
		IOCs:   federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: address}}},
		RawLog: federation.RawLog(strings.Repeat(fmt.Sprintf("%-60s", "src="+host+" dst="+address), 10)),
	}
}

// addTexts gives alerts the titles and descriptions of sensors, because the speed of a search depends on them. As at a
// real site, a few signatures raise most alerts.
func addTexts(alerts []federation.NewAlert) {
	lines := strings.Split(strings.TrimSpace(signatures), "\n")
	random := rand.New(rand.NewPCG(uint64(len(alerts)), 0))
	rank := rand.NewZipf(random, 1.1, 2, uint64(len(lines)-1))
	attacks := scenario.All()
	for i := range alerts {
		a := &alerts[i]
		if i%simulatedEvery == simulatedEvery-1 {
			attack := scenario.Run{Scenario: attacks[random.IntN(len(attacks))], Seed: random.Uint64()}
			step := attack.Alert(random.IntN(attack.Len()))
			a.Title, a.Description = step.Title, step.Description
			continue
		}
		signature := strings.Split(lines[rank.Uint64()], "\t")
		a.Title = signature[2]
		a.Description = fmt.Sprintf("TCP 10.%d.%d.%d:%d -> %s:443, over tls, category %s, sid %s, action allowed",
			random.IntN(4), random.IntN(256), random.IntN(256), 1024+random.IntN(64_000), a.IOCs.Items[0].Value,
			signature[1], signature[0])
	}
}
