package console_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// folder creates a folder with the given files by path.
func folder(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "baseline")
	for path, content := range files {
		name := filepath.Join(dir, filepath.FromSlash(path))
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// A person tests a policy, sees its effect at each site, and publishes it.
func TestPolicyIsTestedAndPublished(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := startWith(t, func(_ int, s *settings.Settings) { s.PolicyPublisher = "site-a" })
	raise(t, s.a, "Port scan from inside", federation.High)
	raise(t, s.b, "Agent restarted", federation.High)
	p := s.browser.Open(t, s.Sites[0].API+"/policy", browsertest.Desk)
	p.Await("no policy is in force", `document.querySelector('h1').textContent === 'No policy is in force' && document.body.innerText.includes('This site publishes')`)
	p.Accessible()
	picture(t, p, "policy-none")

	p.Click(`a[href="/policy?test=1"]`)
	p.Await("the form is shown", `document.querySelector('#folder')`)
	p.Accessible()
	p.Expect("422") // the browser logs rejected requests
	wrong := folder(t, map[string]string{"policy.yaml": "name: a\ngate: {min_severity: hgh}"})
	p.Do(chromedp.SetUploadFiles(chromedp.CSS("#folder"), []string{wrong}))
	p.Click("#try .primary")
	p.Await("the error names the field", `document.querySelector('#folder-hint').textContent.includes('gate.min_severity "hgh"')`)
	p.Accessible()
	picture(t, p, "policy-error")

	right := folder(t, map[string]string{
		"policy.yaml": `name: group-baseline
gate: {except_sources: [lab]}
severity: [{title: "sshd: brute*", set: medium}]
mute: [{title: "Agent restarted*", reason: agents are updated, until: ` + time.Now().AddDate(0, 0, 9).Format(time.DateOnly) + `}]
sensor_files: [suricata/local.rules]`,
		"suricata/local.rules": "alert", ".git/config": "secret",
	})
	p.Do(chromedp.SetUploadFiles(chromedp.CSS("#folder"), []string{right}))
	p.Click("#try .primary")
	p.Await("both sites have tested it", `[...document.querySelectorAll('#try tbody tr')].map(r => r.innerText.replace(/\s+/g, ' ')).join() ===
		'This site 1 1 1 0 0 0,Site B 1 1 0 0 1 0'`)
	p.Accessible()
	p.Await("an unknown sensor gets a warning", hasText("#try", `"lab" in gate.except_sources matches no sensor`))
	picture(t, p, "policy-trial")
	p.Click("#try .primary")
	p.Await("both sites apply it", `document.querySelector('h1').textContent === 'Policy 1 is in force at 2 of 2 sites' &&
		document.querySelector('.said-page').textContent.includes('Published as policy 1') && document.querySelector('#mutes tbody').textContent.includes('policy 1') &&
		document.querySelector('.changes').textContent.includes('source lab is excluded')`)
	p.Accessible()
	p.Await("the warning stays", hasText("main", `"lab" in gate.except_sources`))
	picture(t, p, "policy")

	p = s.browser.Open(t, s.Sites[1].API+"/mutes", browsertest.Desk)
	p.Await("the other site names the publisher and has no form", `location.pathname === '/policy' && document.body.innerText.includes('Only Site A can publish') &&
		document.querySelector('#muted').textContent.includes('Agent restarted') && !document.querySelector('a[href="/policy?test=1"]')`)
	p.Accessible()
	picture(t, p, "policy-peer")
	p = s.browser.Open(t, s.Sites[1].API+"/policy", browsertest.Phone)
	p.Accessible()
	picture(t, p, "policy-phone")
}
