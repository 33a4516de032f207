package notifysend

import (
	"net/url"
	"strings"
	"testing"
)

const page = "https://example.com/signalbox/console/p/default/failures/3f2b8c1e-6a4d-4e7f-9b10-2c5d7e8f9a01"

func TestEveryServiceCarriesTheLink(t *testing.T) {
	t.Parallel()
	native := map[string]string{"ntfy": "[Click: " + page, "gotify": `"client::notification":{"click":{"url":"` + page, "bark": `"url":"` + page,
		"pushover": "&url=" + url.QueryEscape(page), "pushbullet": `"type":"link","url":"` + page, "pagerduty": `"links":[{"href":"` + page,
		"jsm": `"details":{"url":"` + page, "opsgenie": `"details":{"url":"` + page, "teams": `"Action.OpenUrl","url":"` + page}
	w := newWorld(t, nil)
	for name, m := range mocks {
		w.become(m.serve)
		long := withText(strings.Repeat("a traceback\n", 6000) + page + "\n")
		long.URL = page
		if e := w.send(m.url, long); e.Msg != "" {
			t.Fatalf("%s: %s", name, e.Msg)
		}
		last := w.calls[len(w.seen())-1]
		text := m.message(last)
		if name == "opsgenie" || name == "jsm" { // its message is a headline
			_, text, _ = strings.Cut(last.body, `"description"`)
			text, _, _ = strings.Cut(text, `"details"`)
		}
		if !strings.Contains(text, page) {
			t.Errorf("%s cut the link off", name)
		}
		if !strings.Contains(last.String(), native[name]) {
			t.Errorf("%s lacks %s", name, native[name])
		}
	}
}

func TestAChannelsOwnLinkWins(t *testing.T) {
	t.Parallel()
	w, m := newWorld(t, nil), message
	m.URL = page
	for name, option := range map[string]string{"ntfy": "click=own", "bark": "url=own",
		"gotify": "extras=" + url.QueryEscape(`{"client::notification":{"click":{"url":"own"}}}`)} {
		w.become(mocks[name].serve)
		base, _, _ := strings.Cut(mocks[name].url, "?")
		if e := w.send(base+"?"+option, m); e.Msg != "" || strings.Contains(w.seen()[0], page) || !strings.Contains(w.seen()[0], "own") {
			t.Errorf("%s: %s %v", name, e.Msg, w.seen())
		}
	}
}
