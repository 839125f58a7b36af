package console_test

import (
	"bufio"
	"crypto/rand"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
)

// startProvider builds and starts the identity provider in the folder provider, and returns its URL.
func startProvider(t *testing.T, redirect, secret string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "provider")
	if out, err := exec.Command("go", "build", "-C", "provider", "-o", program).CombinedOutput(); err != nil {
		t.Fatalf("building the provider: %v\n%s", err, out)
	}
	cmd := exec.CommandContext(t.Context(), program, redirect, secret)
	cmd.Stderr = t.Output()
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	issuer, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(issuer)
}

func TestGroupsAtRealProviderDecideRole(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	browser := browsertest.Start(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0") // the provider needs the redirect URL before the site starts
	if err != nil {
		t.Fatal(err)
	}
	at, secret := listener.Addr().String(), rand.Text()
	redirect := "http://" + at + "/sign-in/callback"
	issuer := startProvider(t, redirect, secret)
	listener.Close()
	site, _ := guarded(t, func(s *settings.Settings) {
		s.HTTPListen, s.OIDCIssuer, s.OIDCClient, s.OIDCSecret, s.OIDCRedirect = at, issuer, "auroramesh", secret, redirect
		s.OIDCRoles = "groups: soc-viewer=viewer, soc-analyst=analyst, soc-admin=admin"
	})
	p := browser.Open(t, site.API+"/alerts", browsertest.Desk)
	p.Expect(issuer)
	signIn := func(name string) {
		p.Await("the page links to the provider", `document.querySelector('a[href^="/sign-in/begin"]')`)
		p.Click(`a[href^="/sign-in/begin"]`)
		p.Await("the provider asks for the password",
			`location.pathname === '/login/username' && document.readyState === 'complete'`)
		p.Do(chromedp.SendKeys(chromedp.CSS("#username"), name), chromedp.SendKeys(chromedp.CSS("#password"), secret+"\r"))
	}
	for _, r := range access.Roles {
		signIn(string(r))
		p.Await("the console shows the name", `document.querySelector('.who .name')?.textContent.trim() === '`+string(r)+
			`' && document.body.classList.contains('live')`)
		browsertest.Eval[bool](p, `!!fetch('/api/v1/access/me').then(r => r.json()).then(me => window.me = me)`)
		p.Await("the session has the scopes of the role", `window.me?.scopes.join(' ') === '`+access.Join(r.Scopes())+`'`)
		p.Click(".who form button")
	}
	p.Await("the session has ended", `location.pathname === '/sign-in'`)
	p.Do(chromedp.Navigate(site.API + "/sign-in?again=1"))
	signIn("admin")
	p.Await("the provider confirms a new sign-in", `document.body.classList.contains('live')`)
	p.Click(".who form button")
	p.Expect("401")
	signIn("guest")
	p.Await("the page names the groups", `/guest has no role.*staff, soc-guest/.test(document.body.innerText)`)
}
