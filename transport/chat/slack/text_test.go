package slack

import (
	"net/url"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"signalbox/appliance/room/bridge/chat"
)

var onlyAnn = []chat.Mention{{Text: "@ann_b", UserID: "U1"}, {Text: "@all", UserID: "x><!channel"}}

var outbound = map[string]string{
	"**a** *b* ~~c~~ `d<`":                   "*a* _b_ ~c~ `d&lt;`",
	"# A **b**\none\ntwo":                    "*A b*\n\none\ntwo",
	"- a\n  - b\n\n3. c\n4. d":               "• a\n    • b\n\n3. c\n4. d",
	"> a\n> b":                               "> a\n> b",
	"```go\na < b\n```":                      "```\na &lt; b\n```",
	"|a|b|\n|-|-|\n|1|2|":                    "a | b\n1 | 2",
	"[a](https://x.test/?a=1&b=|)":           "<https://x.test/?a=1&amp;b=%7C|a>",
	"see https://x.test/a_b.":                "see <https://x.test/a_b>.",
	"see http://10.0.0.1:7700/a_b.":          "see <http://10.0.0.1:7700/a_b>.",
	"see http://box:7700/a":                  "see <http://box:7700/a>",
	"[a](!channel) ![](@U2)":                 "a (!channel) @U2",
	"<!here> &lt;!subteam^S1&gt; @all":       "&lt;!here&gt; &lt;!subteam^S1&gt; @all",
	"@ann_b, @ann_bc @ann_b-2 `@ann_b`":      "<@U1>, @ann_bc @ann_b-2 `@ann_b`",
	`send\_mail in <module>`:                 "send_mail in &lt;module&gt;",
	"[@ann_b <https://y.test>](http://x.io)": "<http://x.io|@ann_b https://y.test>",
}

var inbound = map[string]string{
	"*a* _b_ ~c~ *_d_*":                              "**a** _b_ ~~c~~ **_d_**",
	"send_mail_now, 2 * 3, 2*3*4":                    `send_mail_now, 2 * 3, 2\*3*4`,
	"__init__":                                       `\_\_init__`,
	"`*a* &lt;` &amp;lt;":                            "`*a* <` &lt;",
	"run ```a *b*\n<http://x.test>``` now":           "run\n```\na *b*\nhttp://x.test\n```\nnow",
	"&gt; a\nb":                                      "> a\n\nb",
	"• a\n    ◦ b":                                   "- a\n    - b",
	"# of tasks":                                     `\# of tasks`,
	"<https://x.test/(a)?b&amp;c|d]>":                `[d\]](https://x.test/%28a%29?b&c)`,
	"<http://tasks.py|tasks.py> <javascript:a|b>":    "tasks.py b",
	"*<@U1>* <#C1|ops> <!here> <!subteam^S1|@admin>": "**@ann bot** #ops @here @admin",
	"!status ```":                                    "!status ```",
}

func lookUpAnn(id string) chat.User { return chat.User{ID: id, Name: "ann @bot"} }

func TestConversions(t *testing.T) {
	for source, want := range outbound {
		got := toMrkdwn(source, onlyAnn)
		if got != want {
			t.Errorf("toMrkdwn(%q) = %q, want %q", source, got, want)
		}
	}
	for source, want := range inbound {
		got, _ := toMarkdown(source, lookUpAnn)
		if got != want {
			t.Errorf("toMarkdown(%q) = %q, want %q", source, got, want)
		}
	}
}

func TestCutClosesCodeAndKeepsTheLastLink(t *testing.T) {
	got := toMrkdwn("```\n"+strings.Repeat("a<b\n", 5000)+"```\n[Approve](https://x.test/1)", nil)
	if len(got) > maxText || !strings.HasSuffix(got, fence+cutNotice+"\n<https://x.test/1|Approve>") {
		t.Errorf("got %d bytes: %q", len(got), got)
	}
}

func FuzzToMrkdwn(f *testing.F) {
	for source := range outbound {
		f.Add(source)
	}
	allowed := regexp.MustCompile(`<@U1>|<(?i:https?://|mailto:)[^<>]+>`)
	f.Fuzz(func(t *testing.T, source string) {
		got := toMrkdwn(source, onlyAnn)
		if len(got) > maxText || !utf8.ValidString(got) || strings.Contains(allowed.ReplaceAllString(got, ""), "<") {
			t.Errorf("got %q", got)
		}
	})
}

func FuzzToMarkdown(f *testing.F) {
	for source := range inbound {
		f.Add(source)
	}
	f.Fuzz(func(t *testing.T, source string) {
		got, mentions := toMarkdown(source, lookUpAnn)
		if utf8.ValidString(source) && !utf8.ValidString(got) {
			t.Errorf("got %q", got)
		}
		for _, m := range mentions {
			if !strings.Contains(got, m.Text) || !strings.Contains(source, "<@"+m.UserID) {
				t.Errorf("got %q with %v", got, m)
			}
		}
	})
}

func TestHostsThatMaySeeTheToken(t *testing.T) {
	s := Service{base: &url.URL{Scheme: "https", Host: "slack.test"}}
	for address, want := range map[string]bool{
		"https://slack.test/a": true, "https://files.slack.test/a": true,
		"http://files.slack.test": false, "https://notslack.test": false, "https://slack.test.other.test": false,
		"https://slack.test@other.test": false, "https://slack.test:8443": false,
	} {
		u, err := url.Parse(address)
		if err != nil || s.isSlack(u) != want {
			t.Errorf("%s: want %v (%v)", address, want, err)
		}
	}
}
