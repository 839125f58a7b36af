package e2e_test

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestErasedTextIsInNoFileAfterAnyOrderOfChanges(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	seed := must(strconv.ParseUint(cmp.Or(os.Getenv("RAPID_SEED"), "1"), 10, 64))(t)
	for mode, settings := range map[string][]string{"direct": nil, "relay": byHub} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			sites := newMesh(t, meshtest.Options{Sites: 3, Settings: settings})
			var erased []string
			phase(t, "change and erase", sites, func(t *testing.T, m mesh) {
				m.relayed(t, mode == "relay")
				for i := range m.Sites { // otherwise the server could delete the whole file of a stream
					m.raise(t, i, alert("never-erased", federation.High))
				}
				erased = m.changeAndErase(t, rand.New(rand.NewPCG(seed, 0)))
			})
			found := filesWith(t, sites.Sites, append(erased, "never-erased"))
			if len(found["never-erased"]) < 3*len(sites.Sites) {
				t.Errorf("the search has missed a database or stream: %v", found["never-erased"])
			}
			for _, text := range erased {
				if len(found[text]) > 0 {
					t.Errorf("RAPID_SEED=%d: %s is in %v", seed, text, found[text])
				}
			}
		})
	}
}

// changeAndErase raises alerts, and changes and erases each in a random order. It returns the erased texts when all
// sites have confirmed.
func (m mesh) changeAndErase(t *testing.T, random *rand.Rand) (erased []string) {
	origins := map[string]int{} // by erasure
	for n := range 12 {
		site, text, raw := n%len(m.Sites), fmt.Sprintf("secret%02dtext", n), fmt.Sprintf("secret%02dlog", n)
		record := alert(text, federation.High)
		record.Description, record.AffectedAssets, record.RawLog = text, []string{text}, federation.RawLog(raw)
		a := m.raise(t, site, record)
		if random.IntN(4) > 0 { // otherwise the changes overtake the alert
			m.arrives(t, (site+1)%len(m.Sites), text)
		}
		order := ask.NewErasure{Target: federation.EraseRawLog, ID: a.ID, Reason: "personal data"}
		if erased = append(erased, raw); random.IntN(4) > 0 {
			order.Target, erased = federation.EraseAlert, append(erased, text)
		}
		changes := []federation.AlertPatch{
			{Retraction: "wrong"}, {TLP: federation.TLPRed}, {TLP: federation.TLPAmberStrict}, {TLP: federation.TLPGreen},
			{Title: new(text + " edited")}, {Description: new("corrected")}, {Severity: federation.Critical},
		}
		steps := random.Perm(len(changes))[:5]
		steps[random.IntN(len(steps))] = -1
		for _, step := range steps {
			if step < 0 {
				origins[must(m.api[site].Erase(t.Context(), order))(t).ID] = site
			} else if _, err := m.api[site].Update(t.Context(), a.ID, changes[step]); err != nil && !fault.Is(err, fault.Conflict) {
				t.Fatal(err) // a retracted alert rejects changes with a conflict
			}
		}
	}
	for id, site := range origins {
		natstest.Eventually(t, "all sites confirm", func() bool {
			e := must(m.api[site].Erasure(t.Context(), id))(t)
			for _, s := range e.Sites {
				if s.State != federation.ErasureConfirmed {
					return false
				}
			}
			return len(e.Sites) == len(m.Sites)
		})
	}
	return erased
}

// filesWith returns for each text the files of the sites that contain it.
func filesWith(t *testing.T, sites []*meshtest.Site, texts []string) map[string][]string {
	t.Helper()
	found := map[string][]string{}
	search := func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		for _, text := range texts {
			if bytes.Contains(content, []byte(text)) {
				found[text] = append(found[text], path)
			}
		}
		return err
	}
	for _, s := range sites {
		must(0, filepath.WalkDir(s.Dir, search))(t)
	}
	return found
}
