package console_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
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

// isWhole returns the condition that an element is shown, and that nothing of it is cut off.
func isWhole(selector string) string {
	return `(e => e?.clientWidth >= 24 && e.scrollWidth <= e.clientWidth && e.scrollHeight <= e.clientHeight + 2 &&
		e.getBoundingClientRect().right <= innerWidth)(document.querySelector('` + selector + `'))`
}

func TestHeadOfQueueIsWholeWithProblemAndLargeCounts(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	site, _ := guarded(t, nil)
	p := browsertest.Start(t).Open(t, site.API+"/alerts", laptop)
	browsertest.Eval[bool](p, fill(".with-key form", `{key: '`+key(t, site, access.Admin)+`'}`))
	p.Await("the queue is live", `document.querySelector('body.live #work')`)
	// The texts are set with each check, because the page refreshes them.
	const crowd = `(document.querySelectorAll('#work b').forEach(b => { b.textContent = '2,562' }),
		document.querySelector('#away').innerHTML = '<a class="bad" href="/mesh"><svg class="icon"></svg>' +
		'<span class="line">The source ids-london is silent, and 2 more problems</span></a>')`
	p.Do(chromedp.EmulateViewport(360, 800))
	p.Await("account and report are in reach", isWhole(".who .name")+" && "+isWhole(`#filters [href="/report"]`))
	checkLook(t, p, "head-phone")
	for _, width := range []int64{360, 1280} {
		p.Do(chromedp.EmulateViewport(width, 800))
		p.Await("problem and account are whole", crowd+" && "+isWhole("#away .line")+" && "+isWhole(".who .name"))
		p.Await("the counts stand apart", `[...document.querySelectorAll('#work b')].map(b => b.getBoundingClientRect())
			.every((r, i, all) => !i || r.top > all[i-1].top || r.left - all[i-1].right >= 15)`)
		checkLook(t, p, fmt.Sprint("head-", width))
	}
}
