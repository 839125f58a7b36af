package console_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// queueFaults lists the parts of the queue that are cut off or out of sight.
const queueFaults = `(() => {
	const $ = (s) => document.querySelector(s), query = $('[name=query]');
	const isCut = (e) => e.scrollWidth > e.clientWidth + 1 || e.scrollHeight > e.clientHeight + 2;
	const pen = document.createElement('canvas').getContext('2d');
	pen.font = getComputedStyle(query).font;
	return Object.entries({
		title: isCut($('.here .title a')), figures: isCut($('#work')), assets: isCut($('#panel .hosts')),
		menu: isCut($('.nav')) || !$('.nav [href="/settings"]').checkVisibility(),
		hint: pen.measureText(query.placeholder).width + 20 > query.clientWidth,
		note: $('#panel textarea').getBoundingClientRect().bottom > innerHeight / 2,
		height: new Set(` + rows + `.map(r => r.offsetHeight)).size > 1,
	}).filter(([, isWrong]) => isWrong).map(([name]) => name).join();
})()`

func TestQueueShowsWholeTitlesAndTimesOfEvents(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	observe := func(title string, severity federation.Severity, day int, ioc string) federation.Alert {
		a, _, _, err := s.a.Raise(t.Context(), federation.NewAlert{
			Title: title, Severity: severity, Source: "suricata", AffectedAssets: []string{"192.168.0.53", "ws-53", "ana"},
			ObservedAt: new(time.Date(2015, 4, day, 3, 0, 0, 0, time.UTC)), ExternalID: fmt.Sprint(day),
			IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: ioc}}},
		})
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	observe("ET TROJAN Possible NanoCore C2 60B", federation.Critical, 12, "203.0.113.164")
	worst := observe("ET TROJAN Possible NanoCore C2 60B", federation.Critical, 13, "203.0.113.164")
	observe("ET CURRENT_EVENTS Unknown Malicious Second Stage Download URI Struct", federation.High, 20, "198.51.100.182")
	for day := 7; day > 0; day-- {
		observe(fmt.Sprint("SURICATA HTTP warning ", day), federation.Low, day, "198.51.100.199")
	}
	if _, err := s.a.AddIndicators(t.Context(),
		ask.NewIndicators{Items: []ask.IndicatorInput{{Value: "203.0.113.164"}}, Reason: "advisory"}); err != nil {
		t.Fatal(err)
	}
	for _, width := range []int64{1440, 1200} {
		p := queueOf(t, s.browser, "Ana", s.Sites[0].API, "", browsertest.Size{Width: width, Height: 900})
		p.Await("the row has its marks", `document.querySelector('.here .marks').textContent === '×2, 3 assetsindicator'`)
		p.Await("its indicator is counted", `document.querySelector('#work').textContent.includes('1 with an indicator')`)
		p.Await("the row has the time of the last record", textOf(".here .time")+` === '13 Apr 2015 03:00:00'`)
		p.Await("the panel has the short ID", textOf("#panel .short-id")+` === '`+worst.ID[28:]+`'`)
		p.Await("the panel counts the related alerts", textOf(".related summary")+`.includes('8, up to ')`)
		p.Click("#panel .related summary")
		p.Await("the worst related alert is first, and the rest is counted", textOf(".related .state-of")+
			` === 'new, from this site, 20 Apr 2015 03:00:00' && `+textOf(".unlisted")+` === '3 more: 3 low'`)
		if faults := browsertest.Eval[string](p, queueFaults); faults != "" {
			t.Errorf("at %d pixels, these parts do not fit: %s", width, faults)
		}
		picture(t, p, fmt.Sprint("titles-", width))
		p.Keys("at")
		p.Await("the controls show the change", shownOwner+` === 'Ana' && `+shownStatus+` === 'Triaged'`)
		p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts/" + worst.ID))
		p.Click(".closing summary")
		picture(t, p, fmt.Sprint("status-", width))
		p.Close()
	}
	for order, days := range map[string]string{"seen": "20,13,7,6,5,4,3,2,1", "seen_oldest": "1,2,3,4,5,6,7,13,20"} {
		p := s.queue(t, "?sort="+order, laptop)
		p.Await("the rows have the order "+order, `document.querySelector('[name=sort]').value === '`+order+`' && `+
			rows+`.map(r => parseInt(r.querySelector('.time').textContent)).join() === '`+days+`'`)
		p.Close()
	}
	p := s.queue(t, "?query=nanocore+or+warning", laptop)
	p.Await("a query with or gets a hint", textOf(".query-hint"))
	p.Accessible()
	picture(t, p, "hint")
}
