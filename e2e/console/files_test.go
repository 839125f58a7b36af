package console_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func (s *sites) fileIsAttachedAndDownloaded(t *testing.T) {
	a := raise(t, s.a, "With a file", federation.High)
	path := filepath.Join(t.TempDir(), "beacon <1>.html")
	if err := os.WriteFile(path, []byte("<script>document.title = 'shown'</script>"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := s.browser.Open(t, s.Sites[0].API+"/alerts/"+a.ID, browsertest.Desk)
	p.Await("the page is live", `document.body.classList.contains('live')`)
	p.Click(".attaching summary")
	accessibleAtTop(p)
	p.Do(chromedp.SetUploadFiles(chromedp.CSS(".attaching [type=file]"), []string{path}))
	p.Do(chromedp.SetValue(chromedp.CSS(".attaching [name=text]"), "the page of the attacker"))
	p.Click(".attaching form button")
	p.Await("the timeline lists the file with its size", `(e => e?.querySelector('.file a')?.textContent === 'beacon <1>.html' &&
		e.textContent.includes('41 bytes') && e.textContent.includes('the page of the attacker'))(document.querySelector('.entries li'))`)
	accessibleAtTop(p)
	browsertest.Eval[bool](p, `fetch(document.querySelector('.file a').href).then(async r => window.download =
		[r.headers.get('Content-Disposition'), r.headers.get('Content-Type'), (await r.text()).length].join()) && true`)
	p.Await("the link is a download", `window.download === 'attachment; filename="beacon <1>.html",application/octet-stream,41'`)

	p.Await("the upload has ended", `!document.querySelector('.attaching').open`)
	p.Do(chromedp.SetUploadFiles(chromedp.CSS(".attaching [type=file]"), []string{path}))
	// The message about the first file can cover the form, so the pointer might miss it.
	browsertest.Eval[bool](p, `['summary', '[name=this_site_only]', 'form button'].forEach(
		s => document.querySelector('.attaching ' + s).click()) ?? true`)
	p.Await("the timeline lists both files", `document.querySelectorAll('.entries .file').length === 2`)
	timeline, err := s.a.Timeline(t.Context(), a.ID)
	if err != nil || len(timeline.Items) != 2 || !timeline.Items[0].TLP.Shareable() || timeline.Items[1].TLP.Shareable() {
		t.Errorf("want only the second file to stay at the site: %+v, %v", timeline.Items, err)
	}
}

// accessibleAtTop checks a page from its top, because a button that is half under the top bar counts as too small.
func accessibleAtTop(p *browsertest.Page) {
	browsertest.Eval[bool](p, `(scrollTo(0, 0), true)`)
	p.Accessible()
}
