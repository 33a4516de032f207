package console

import (
	"strings"
	"testing"

	"github.com/yuin/goldmark/text"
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

// Agents read all of a message, so people must see all of it.
func TestMarkdownHidesNothing(t *testing.T) {
	t.Parallel()
	for _, said := range []string{"```a\tunseen\nb\n```", "```a&#32;unseen\nb\n```", "``` a and more\nb\n```", `[a](https://b "more")`,
		`![a](https://b "more")`, "|a|\n|-|\n|b|more|"} {
		if got := markdown(said); got != asTyped(said) {
			t.Errorf("%q makes %s", said, got)
		}
	}
	for said, want := range map[string]string{"```c++ \r\nb\n```": "<pre>", "|a|b|\n|-|-|\n|c|d|\n|e|\nf | `g\\|h` \r\n|i| |": "<table>",
		"> |a|\n> |-|\n> |b|\n> |c|": "<table>"} {
		if got := markdown(said); !strings.Contains(string(got), want) {
			t.Errorf("%q makes %s", said, got)
		}
	}
}

func TestMarkdownCostsLittle(t *testing.T) {
	t.Parallel()
	if n := possibleCells("a\n" + strings.Repeat("|-", 1500) + strings.Repeat("\nx", 1490)); n < 1500*1490 {
		t.Errorf("%d cells", n)
	}
	said, depth := strings.Repeat("- ", 1500)+"x"+strings.Repeat("\n", 3000)+"x", 0
	for n := chatMarkdown().Parser().Parse(text.NewReader([]byte(said))); n != nil; n = n.FirstChild() {
		depth++
	}
	if depth > 3*deepestMarkup || markdown(said) != asTyped(said) {
		t.Errorf("lists are parsed %d deep", depth)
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
