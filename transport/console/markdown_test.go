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
		"# Plan":                        "<h3>Plan</h3>",
		"#":                             `<p class="typed">#</p>`,
		"<img src=x onerror=y>":         "<p>&lt;img src=x onerror=y&gt;</p>",
		"[a]: hidden":                   "<p>[a]: hidden</p>",
		"ben@example.com":               "<p>ben@example.com</p>",
		"https://example.com/a":         `<p><a href="https://example.com/a" ` + outside + `>https://example.com/a</a></p>`,
		"![cat](https://example.com/c)": `<p><a href="https://example.com/c" title="https://example.com/c" ` + outside + `>cat</a></p>`,
		"[x](javascript:y)":             `<p>[x](javascript:y)</p>`,
		"[x](/console/out)":             `<p>[x](/console/out)</p>`,
		strings.Repeat(">", 20) + " x":  `<p class="typed">` + strings.Repeat("&gt;", 20) + " x</p>",
	} {
		if got := strings.TrimSpace(string(markdown(said))); got != want {
			t.Errorf("%q\n got %s\nwant %s", said, got, want)
		}
	}
}

// markdownPieces are awkward pieces of a message, each with a part of its HTML.
var markdownPieces = map[string]string{
	"*see* [the *docs*](docs/a.md)":     "<em>see</em> [the *docs*](docs/a.md)</p>",
	"call f[x](y)\nthen":                "call f[x](y)<br>\nthen",
	"[a](<b> '&lt;\\*')":                "[a](&lt;b&gt; '&amp;lt;\\*')",
	"[Ben](mailto:b@c.de?body=more)":    "<p>[Ben](mailto:b@c.de?body=more)</p>",
	"Vec<std::string> ftp://a.de/b":     "<p>Vec&lt;std::string&gt; ftp://a.de/b</p>",
	`[a](https://b "<more>")`:           ">a</a> (&lt;more&gt;)",
	`![a](https://b "more")`:            ">a</a> (more)",
	"[ ](https://b)":                    "<p>[ ](https://b)</p>",
	"[<https://a>](https://b)":          "<p>[&lt;https://a&gt;](https://b)</p>",
	"```go title=<a.go>\n<b>\n```":      "<small>go title=&lt;a.go&gt;</small>\n<pre><code>&lt;b&gt;</code></pre><button",
	"    indented":                      "<code>indented</code></pre><button",
	"|`a|b`|c|\n|-|-|\n|`d || e`|f|":    "<td><code>d || e</code></td>\n<td>f</td>",
	"|a|b|\n|-|-|\n|e|\nf | `g\\|h` \r": "<td><code>g|h</code></td>",
	"> |a|\n> |-|\n> |b|more|\n> |c|":   "<td>b|more</td>",
	"a\n|b|\n|-|\n| |more|\n# c":        "<td>|more</td>",
	"- [x] done\n- [ ] open":            "disabled checked> done</li>\n" + `<li><input type="checkbox" aria-label="Done" disabled> open`,
	"- [x](y)":                          "<li>[x](y)</li>",
	"#\n##":                             "<p class=\"typed\">#\n##</p>",
	strings.Repeat("- ", 20) + "deep":   `<p class="typed">- - `,
}

func TestMarkdownFallsBackPieceByPiece(t *testing.T) {
	t.Parallel()
	check := func(piece, want string) {
		got := string(markdown("**before**\n\n" + piece + "\n\n**after**"))
		if !strings.HasPrefix(got, "<p><strong>before") || !strings.Contains(got, want) || !strings.HasSuffix(got, "after</strong></p>\n") {
			t.Errorf("%.80q\n got %.500s\nwant %s", piece, got, want)
		}
	}
	for piece, want := range markdownPieces {
		check(piece, want)
	}
	check(strings.Repeat("- a\n", mostMarkup), `<p class="typed">- a`)
	check(strings.Repeat("Step with **one** remark in it.\n\n", mostMarkup), "<strong>one")
	check(strings.Repeat("[a](", mostInlineTries)+" [b](https://c)", "[b](")
}

func TestMarkdownCostsLittle(t *testing.T) {
	t.Parallel()
	wide := "a\n" + strings.Repeat("|-", 1500) + strings.Repeat("\nx", 1490)
	if n := chatMarkdown().Parser().Parse(text.NewReader([]byte(wide))).FirstChild(); n.Kind().String() != "Paragraph" {
		t.Errorf("two million cells make a %s", n.Kind())
	}
	said, depth := strings.Repeat("- ", 1500)+"x"+strings.Repeat("\n", 3000)+"x", 0
	for n := chatMarkdown().Parser().Parse(text.NewReader([]byte(said))); n != nil; n = n.FirstChild() {
		depth++
	}
	if depth > 3*deepestMarkup || !strings.HasPrefix(string(markdown(said)), `<p class="typed">- -`) {
		t.Errorf("lists are parsed %d deep", depth)
	}
}

// FuzzMarkdown: whatever is said, only harmless elements come of it, links lead to the web, and no letter is lost.
func FuzzMarkdown(f *testing.F) {
	for _, said := range []string{"[![a](http://b)](https://c \"d\")", "|a|\n|:-|\n|<i>|", "3. x\n   ~~y~~", "```a\"b\nc", "<www.a.b> www.a.b", "~~~a"} {
		f.Add(said)
	}
	for said := range markdownPieces {
		f.Add(said)
	}
	const elements = " div small button input p br a em strong del code pre h3 ul ol li blockquote table thead tbody tr th td "
	f.Fuzz(func(t *testing.T, said string) {
		var shown strings.Builder
		tokens := html.NewTokenizer(strings.NewReader(strings.ReplaceAll(string(markdown(said)), string(icons()["copy"]), "")))
		for tokens.Next() != html.ErrorToken {
			token := tokens.Token()
			if token.Type != html.TextToken && !strings.Contains(elements, " "+token.Data+" ") {
				t.Fatalf("%q makes %s", said, token)
			}
			if token.Type == html.TextToken {
				shown.WriteString(token.Data)
			}
			for _, a := range token.Attr {
				if a.Key == "title" {
					shown.WriteString(a.Val)
				}
				if !strings.Contains(" href title target rel class start type data-copy aria-label disabled checked ", " "+a.Key+" ") ||
					a.Key == "href" && !webAddress.MatchString(a.Val) {
					t.Fatalf("%q makes %s", said, token)
				}
			}
		}
		for _, letter := range "abcdemor" { // an entity or a ticked box rightly loses its letters
			if !strings.Contains(said, "&") && strings.Count(shown.String(), string(letter)) < strings.Count(said, string(letter)) {
				t.Fatalf("%q shows only %q", said, shown.String())
			}
		}
	})
}
