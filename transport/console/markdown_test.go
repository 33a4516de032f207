package console

import (
	"strings"
	"testing"

	"golang.org/x/net/html"
)

func TestMarkdown(t *testing.T) {
	t.Parallel()
	const outside = `target="_blank" rel="noopener noreferrer"`
	for said, want := range map[string]string{
		"one\ntwo":                      "<p>one<br>\ntwo</p>",
		"**red** in `api_tests`":        "<p><strong>red</strong> in <code>api_tests</code></p>",
		"```\n<b>\n```":                 "<pre><code>&lt;b&gt;\n</code></pre>",
		"# Plan":                        "<h3>Plan</h3>",
		"#":                             `<p class="typed">#</p>`,
		"<img src=x onerror=y>":         "<p>&lt;img src=x onerror=y&gt;</p>",
		"[a]: hidden":                   "<p>[a]: hidden</p>",
		"ben@example.com":               "<p>ben@example.com</p>",
		"https://example.com/a":         `<p><a href="https://example.com/a" ` + outside + `>https://example.com/a</a></p>`,
		"![cat](https://example.com/c)": `<p><a href="https://example.com/c" title="https://example.com/c" ` + outside + `>cat</a></p>`,
		"[x](javascript:y)":             `<p class="typed">[x](javascript:y)</p>`,
		"[x](/console/out)":             `<p class="typed">[x](/console/out)</p>`,
		strings.Repeat(">", 20) + " x":  `<p class="typed">` + strings.Repeat("&gt;", 20) + " x</p>",
	} {
		if got := strings.TrimSpace(string(markdown(said))); got != want {
			t.Errorf("%q\n got %s\nwant %s", said, got, want)
		}
	}
}

// FuzzMarkdown: whatever is said, only harmless elements come of it, and links lead to the web.
func FuzzMarkdown(f *testing.F) {
	for _, said := range []string{"[![a](http://b)](https://c \"d\")", "|a|\n|:-|\n|<i>|", "3. x\n   ~~y~~", "```a\"b\nc", "<www.a.b> www.a.b"} {
		f.Add(said)
	}
	const elements = " p br a em strong del code pre h3 ul ol li blockquote table thead tbody tr th td "
	f.Fuzz(func(t *testing.T, said string) {
		tokens := html.NewTokenizer(strings.NewReader(string(markdown(said))))
		for tokens.Next() != html.ErrorToken {
			token := tokens.Token()
			if token.Type != html.TextToken && !strings.Contains(elements, " "+token.Data+" ") {
				t.Fatalf("%q makes %s", said, token)
			}
			for _, a := range token.Attr {
				if !strings.Contains(" href title target rel class start ", " "+a.Key+" ") || a.Key == "href" && !webAddress.MatchString(a.Val) {
					t.Fatalf("%q makes %s", said, token)
				}
			}
		}
	})
}
