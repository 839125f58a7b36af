package console_test

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// holdPanel delays each request for the panel until the test calls release(), as a slow network does.
	holdPanel = `{
		const send = window.fetch, released = new Promise((done) => { window.release = () => done() ?? true; });
		window.fetch = async (url, options) => {
			if (String(url).includes('part=panel')) await released;
			return send(url, options);
		};
	} true`
	typed      = `document.activeElement.value`
	panelTitle = `document.querySelector('#panel h2')?.textContent`
	panelDraft = `document.querySelector('#panel textarea').value`
)

func TestTypedTextNeverRunsAsShortcuts(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	// open shows a queue with two new alerts, and the cursor at the first one. At the end, both must still be new.
	open := func(t *testing.T, word string, size browsertest.Size) (p *browsertest.Page, second federation.Alert) {
		second = raise(t, s.a, word+" second", federation.Critical)
		first := raise(t, s.a, word+" first", federation.Critical)
		p = s.queue(t, "?q="+word, size)
		p.Await("the cursor is at the first alert", cursor+` === '`+first.Title+`'`)
		if size == laptop {
			p.Await("the panel shows the first alert", panelTitle+` === '`+first.Title+`'`)
		}
		t.Cleanup(func() {
			p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts?q=" + word))
			if !browsertest.Eval[bool](p, rows+`.filter(r => r.dataset.status === 'new' && !r.dataset.owner).length === 2`) {
				t.Errorf("typed text has changed an alert:\n%s", p.Text())
			}
		})
		return p, second
	}
	// sendNote sends the focused note and checks that the alert has it as its only entry.
	sendNote := func(t *testing.T, p *browsertest.Page, a federation.Alert, text string) {
		t.Helper()
		p.Await("the field has the text", typed+` === '`+text+`'`)
		browsertest.Eval[bool](p, `document.activeElement.form.requestSubmit() ?? true`)
		natstest.Eventually(t, "the alert has the note", func() bool {
			timeline, err := s.a.Timeline(t.Context(), a.ID)
			return err == nil && len(timeline.Items) == 1 && strings.Contains(string(timeline.Items[0].Body), `"`+text+`"`)
		})
	}

	t.Run("note in a window without a panel", func(t *testing.T) {
		p, second := open(t, "Narrow", browsertest.Size{Width: 960, Height: 800})
		p.Keys("jnask the owner")
		p.Accessible()
		sendNote(t, p, second, "ask the owner")
	})
	t.Run("reason in a window without the bar", func(t *testing.T) {
		p, _ := open(t, "Phone", browsertest.Phone)
		p.Keys("cbackup server")
		p.Await("the field has the text", typed+` === 'backup server'`)
	})
	t.Run("note while the panel loads", func(t *testing.T) {
		p, second := open(t, "Loading", laptop)
		browsertest.Eval[bool](p, holdPanel)
		p.Keys("jnuser rep")
		browsertest.Eval[bool](p, `release()`)
		p.Await("the panel follows", panelTitle+` === 'Loading second'`)
		p.Keys("orted it")
		sendNote(t, p, second, "user reported it")
	})
	t.Run("text after a note", func(t *testing.T) {
		p, second := open(t, "After", laptop)
		p.Keys("j")
		p.Await("the panel follows", panelTitle+` === 'After second'`)
		p.Keys("nsent")
		sendNote(t, p, second, "sent")
		p.Await("the panel shows the note", `document.querySelector('#panel .entries').textContent.includes('sent')`)
		p.Keys("more text")
		p.Await("the field has the text", typed+` === 'more text'`)
	})
	t.Run("reason while the panel loads", func(t *testing.T) {
		p, _ := open(t, "Reason", laptop)
		browsertest.Eval[bool](p, holdPanel)
		p.Keys("jcbackup ")
		browsertest.Eval[bool](p, `release()`)
		p.Await("the panel follows", panelTitle+` === 'Reason second'`)
		p.Keys("server")
		p.Await("the field has the text", typed+` === 'backup server'`)
	})
	t.Run("field disappears in the middle of a text", func(t *testing.T) {
		p, _ := open(t, "Gone", laptop)
		browsertest.Eval[bool](p, `(now => Date.now = () => now)(Date.now()) && true`) // a busy machine types without a pause too
		p.Keys("nask ")
		browsertest.Eval[bool](p, `document.activeElement.form.remove() ?? true`)
		p.Keys("the owner")
		p.Await("the page says why it ignores the keys", outcome+`.startsWith('Keys ignored')`)
		p.Keys("\x1bj")
		p.Await("shortcuts work after Esc", cursor+` === 'Gone second'`)
	})
	t.Run("each alert keeps its draft", func(t *testing.T) {
		p, second := open(t, "Draft", laptop)
		p.Keys("nnot sent yet")
		p.Click("#a-" + second.ID + " .asset")
		p.Await("the other alert has no draft", panelTitle+` === 'Draft second' && `+panelDraft+` === ''`)
		p.Keys("nalso unsent\x1bk")
		p.Await("the first draft is back", panelTitle+` === 'Draft first' && `+panelDraft+` === 'not sent yet'`)
		p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts/" + second.ID))
		p.Await("the page of the alert is live", isLive)
		p.Keys("n")
		sendNote(t, p, second, "also unsent")
		// Without the confirmation of the site, the text would be a draft again.
		p.Await("the site has confirmed the note", `!`+outcome+`.startsWith('Saving')`)
		p.Do(chromedp.Reload())
		p.Await("a sent note is no draft", isLive+` && document.querySelector('[data-note] textarea').value === ''`)
	})
}
