package live

import (
	"strings"
	"testing"
)

func TestOnlyWhatChangedIsSent(t *testing.T) {
	const a, b = `<li id="a">1</li>`, `<li id="b">2</li>`
	list := func(rows string) string { return `<ul id="u">` + rows + `</ul>` }
	short := strings.NewReplacer(`<hx-partial id="`, "[", `" hx-swap="outerMorph">`, " ", "</hx-partial>", "]")
	for name, c := range map[string]struct{ before, after, want string }{
		"nothing":         {list(a + b), list(a + b), ""},
		"at first":        {"", list(a), "[u " + list(a) + "]"},
		"one row":         {list(a + b), list(a + `<li id="b">3</li>`), `[b <li id="b">3</li>]`},
		"a row leaves":    {list(a + b), list(b), "[u " + list(`<li id="b" data-same></li>`) + "]"},
		"a row comes":     {list(a), list(a + b), "[u " + list(`<li id="a" data-same></li>`+b) + "]"},
		"to another list": {list(a) + `<ol id="o"></ol>`, list("") + `<ol id="o">` + a + `</ol>`, `[u <ul id="u"></ul>][o <ol id="o">` + a + `</ol>]`},
		"no end tag":      {list(`<input id="i">`), list(`<input id="i" hidden>`), "[u " + list(`<input id="i" hidden>`) + "]"},
		"an id twice":     {list(a + a), list(a + a + a), "[u " + list(a+a+a) + "]"},
		"in a picture":    {list(`<svg><g id="g">1</g></svg>`), list(`<svg><g id="g">2</g></svg>`), "[u " + list(`<svg><g id="g">2</g></svg>`) + "]"},
		"like an id":      {list(`<b title="x id=" data-id="y">1</b>`), list(`<b title="x id=" data-id="y">2</b>`), "[u " + list(`<b title="x id=" data-id="y">2</b>`) + "]"},
	} {
		_, has := shown(nil).update([]byte(c.before))
		if got, _ := has.update([]byte(c.after)); short.Replace(string(got)) != c.want {
			t.Errorf("%s: sent %s, want %s", name, got, c.want)
		}
	}
}

func FuzzUpdate(f *testing.F) {
	f.Add(`<ul id="u"><li id="a">1</ul></li><`, `<ul id="u"></><p id="">`+"\revent: moved\r\r</ul>")
	f.Fuzz(func(t *testing.T, before, after string) {
		_, has := shown(nil).update([]byte(before))
		partials, has := has.update([]byte(after))
		for line := range strings.FieldsFuncSeq(string(Event{Data: partials}.Bytes()), func(r rune) bool { return r == '\r' || r == '\n' }) {
			if !strings.HasPrefix(line, "data: ") {
				t.Errorf("the page wrote the line %q", line)
			}
		}
		if again, _ := has.update([]byte(after)); len(again) > 0 {
			t.Errorf("sent again: %s", again)
		}
	})
}
