package console_test

import (
	"context"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/browsertest"
	"github.com/auroramesh/auroramesh/shared/natstest"
)

// A button that appears later moves the others, so that a click can miss them.
func TestTopBarHasAllButtonsWhenPageIsLoaded(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	site, _ := guarded(t, nil)
	p := typist{browsertest.Start(t).Open(t, site.API+"/alerts", laptop), site.API, key(t, site, access.Admin)}
	const buttons = `[...document.querySelectorAll('.who button:not([hidden])')].map((b) => b.textContent).join()`
	p.Do(chromedp.Func(func(ctx context.Context, target *chromedp.Target) error {
		_, err := cdp.Call(ctx, target, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{
			Source: `addEventListener('DOMContentLoaded', () => { window.buttonsAtLoad = ` + buttons + ` })`,
		})
		return err
	}))
	p.Click(".with-key summary")
	p.write("#key", p.key+"\r")
	p.Await("the page offers notifications", `document.querySelector('#notifications')`)
	got, want := browsertest.Eval[string](p.Page, `window.buttonsAtLoad`), browsertest.Eval[string](p.Page, buttons)
	if got != want {
		t.Errorf("the loaded page has the buttons %q, and later %q", got, want)
	}
}
