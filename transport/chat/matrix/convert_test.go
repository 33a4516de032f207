package matrix

import (
	"encoding/json"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
)

var ann = []chat.Mention{{Text: "@ann", UserID: "@ann:x"}}

func TestMessagesAsClientsSendThem(t *testing.T) {
	const reply = `"m.relates_to":{"m.in_reply_to":{"event_id":"$q"}}`
	const formatted = `"format":"org.matrix.custom.html","formatted_body":`
	photo := []chat.File{{Handle: "mxc://x/1", Name: "a.jpg"}}
	for content, want := range map[string]chat.Event{
		`"body":"yes",` + reply:                              {Text: "yes", ThreadID: "$q"},
		`"body":"> <@b:x> @triage go\n> on\n\nyes",` + reply: {Text: "yes", ThreadID: "$q"},
		`"body":"> mine\n\nyes",` + reply:                    {Text: "\\> mine\n\nyes", ThreadID: "$q"},
		formatted + `"<mx-reply><blockquote><a href='https://matrix.to/#/@b:x'>b</a><br>@triage</blockquote></mx-reply>yes",` + reply: {Text: "yes", ThreadID: "$q"},

		`"body":"yes","m.relates_to":{"rel_type":"m.thread","event_id":"$r","m.in_reply_to":{"event_id":"$q"}}`:                        {Text: "yes", ThreadID: "$r"},
		`"body":"yes","m.relates_to":{"rel_type":"m.thread","event_id":"$r","is_falling_back":true,"m.in_reply_to":{"event_id":"$q"}}`: {Text: "yes", ThreadID: "$r"},

		formatted + `"<a href='https://matrix.to/#/%40ann%3Ax'>ann</a>: hi"`:   {Text: "@ann: hi", Mentions: ann},
		formatted + `"<a href='https://matrix.to/#/@ann:x'>@ann:x</a> hi"`:     {Text: "@ann hi", Mentions: ann},
		`"body":"@a:x hi","m.mentions":{"user_ids":["@a:x","@b:x",""]}`:        {Text: "@a:x hi", Mentions: []chat.Mention{{Text: "@a:x", UserID: "@a:x"}}},
		`"body":"a.jpg","url":"mxc://x/1"`:                                     {Files: photo},
		`"body":"a.jpg","filename":"a.jpg","url":"mxc://x/1"`:                  {Files: photo},
		`"body":"look","filename":"a.jpg","url":"mxc://x/1"`:                   {Text: "look", Files: photo},
		`"body":"deployed","msgtype":"m.notice"`:                               {Text: "deployed", Sender: chat.User{Bot: true}},
		`"info":"odd","m.mentions":7,"m.relates_to":[],"body":"still read"`:    {Text: "still read"},
		`"body":"* x","m.relates_to":{"rel_type":"m.replace","event_id":"$q"}`: {},
		`"body":7`: {Unreadable: "it has no text or file that the bridge can read"},
	} {
		var e event
		testkit.NoError(t, json.Unmarshal([]byte(`{"type":"m.room.message","content":{`+content+`}}`), &e))
		got, ok := e.convert()
		got.Kind, got.At, got.Age = "", time.Time{}, 0
		if !reflect.DeepEqual(got, want) || ok != (want.Text+want.Unreadable != "" || want.Files != nil) {
			t.Errorf("%s: got %+v, %v", content, got, ok)
		}
	}
}

func TestMarkdownSurvivesBothWays(t *testing.T) {
	for _, markdown := range []string{
		"**a** *b* ~~c~~ `d_*`\nnext\n\n## Head", "``` a``b ```", "````go\n```\n  <x>\n````", "> a\n> b\n\nc", "- a\n- b", "3. a\n   \n   - b\n4. c",
		"[a **b**](https://x.test/a_b?c&d)", "https://x.test/_a_/b", "@ann, ask @my_agent", `\*a\* <b>x</b> Vec<std::string>`,
	} {
		got, _ := fromHTML(toHTML(markdown, ann))
		if got != markdown {
			t.Errorf("%q came back as %q", markdown, got)
		}
	}
}

func TestToHTML(t *testing.T) {
	for markdown, want := range map[string]string{
		"<img src=x>":              "<p>&lt;img src=x&gt;</p>",
		"d[k](arg)":                "<p>d[k](arg)</p>",
		"[a]: b":                   "<p>[a]: b</p>",
		"![a](https://x.test)":     `<p><a href="https://x.test">a</a></p>`,
		"@ann. @anna x@ann `@ann`": `<p><a href="https://matrix.to/#/@ann:x">@ann</a>. @anna x@ann <code>@ann</code></p>`,
		"a|b\n-|-\n1|2":            "<pre><code>a|b\n-|-\n1|2\n</code></pre>",
	} {
		got := toHTML(markdown, ann)
		if got != want {
			t.Errorf("%q: got %q", markdown, got)
		}
	}
}

func TestFromHTML(t *testing.T) {
	for source, want := range map[string]string{
		"<b>a </b>b<!-- c -->":                "**a** b",
		`<a href="javascript:x">a</a>`:        "a",
		"<table><tr><th>a|b<tr><td>1</table>": "| a\\|b |\n|---|\n| 1 |",
		strings.Repeat("<span>", 100) + "a":   "a",
	} {
		got, _ := fromHTML(source)
		if got != want {
			t.Errorf("%q: got %q", source, got)
		}
	}
}

func TestPlainTextStaysText(t *testing.T) {
	for text, verbatim := range map[string]bool{
		"@my_agent order_id": true, "mail.*": true, "2 * 3 * 4": true, `C:\temp`: true, "#12 in ~5 min": true, "https://x.test/_a_/b": true,
		"__init__.py": false, "2*3*4": false, "# a\n> b": false, "`a`": false, `\\host\*`: false, "&amp;": false, "[a](https://x.test)": false, "+": false,
	} {
		markdown := fromPlain(text)
		shown := textOf(testkit.Must(html.Parse(strings.NewReader(toHTML(markdown, nil)))))
		if shown != text || verbatim != (markdown == text) {
			t.Errorf("%q became %q, and is shown as %q", text, markdown, shown)
		}
	}
}

func TestEscapesCanBeUndone(t *testing.T) {
	for _, text := range []string{"~/logs/*.gz *.log", "__init__.py", "# a", "> b", "`a\\*`", `\\host\* a\ b C:\temp\`, `a\.b`, "&amp;", "[a](b)"} {
		formatted, _ := fromHTML(html.EscapeString(text) + " <code>a\\*`</code>")
		if got := room.Unescape(formatted); got != text+" `` a\\*` ``" {
			t.Errorf("formatted, %q became %q", text, got)
		}
		if got := room.Unescape(fromPlain(text)); got != text {
			t.Errorf("%q became %q", text, got)
		}
	}
}

func FuzzText(f *testing.F) {
	f.Add("@ROOM @ann [![a](b)](https://x.test) <a@b.c>\n\n- a|b\n  -|-\n> ```\n<script>")
	f.Add(`<ol start=2><li><pre><code class="language-go">x</code></pre><table><td><a href="https://matrix.to/#/@a:b">_</a>`)
	tags := regexp.MustCompile(`</?(p|br|strong|em|del|code|pre|blockquote|[uo]l|li|h\d|a)\b`)
	f.Fuzz(func(t *testing.T, text string) {
		fromHTML(text)
		fromPlain(text)
		parseAddress(text, "x")
		c := textContent(chat.Outgoing{SenderName: "<i>@room", Text: text, Mentions: ann})
		if strings.Contains(tags.ReplaceAllString(c.HTML, ""), "<") || roomMention.MatchString(c.Body) || len(encode(c)) > maxContent {
			t.Errorf("got %+v", c)
		}
	})
}
