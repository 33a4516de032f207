package browser

import (
	"fmt"
	"net/http"
	"strings"

	"golang.org/x/net/html"
)

// The budgets of a page.
const (
	mostElements = 3000
	mostBytes    = 20_000 // compressed
)

// debris is what a template or a format leaves when it is given the wrong thing, and the characters that a page must replace.
var debris = []string{"ZgotmplZ", "&lt;nil&gt;", "&lt;no value&gt;", "%!", ">0x", " 0x", ">NaN", " NaN", "0001-01-01", "\a", "\x1b", "\u202e"}

// Faults returns what is wrong with the pages, each fault once for a route.
func Faults(pages []*Page) (faults []string) {
	told := map[string]bool{}
	for _, p := range pages {
		p.check(func(format string, args ...any) {
			if !told[p.Route+format] {
				told[p.Route+format] = true
				faults = append(faults, fmt.Sprintf("%.200s as %s: ", p.Path, p.visitor.role)+fmt.Sprintf(format, args...))
			}
		})
	}
	return faults
}

type complaint func(format string, args ...any)

func (p *Page) check(fault complaint) {
	if p.Status != http.StatusOK {
		fault("status %d, linked from %.200s: %.200s", p.Status, p.from, text(find(p.root, class("lead"))...))
	}
	if p.source == "" {
		return
	}
	if policy := p.header.Get("Content-Security-Policy"); !strings.Contains(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
		fault("the content security policy is %q", policy)
	}
	if p.sent > mostBytes {
		fault("%d bytes, the budget is %d", p.sent, mostBytes)
	}
	for _, piece := range debris {
		if at := strings.Index(p.source, piece); at >= 0 {
			fault("shows %q", p.source[max(0, at-60):at+len(piece)])
		}
	}
	p.checkElements(fault)
	for _, ref := range p.references {
		switch {
		case ref.path == "":
			fault("%s is outside the console", ref.url)
		case ref.route == "" || ref.route == "/":
			fault("there is no route for %s %s", ref.method, ref.url)
		}
	}
}

func (p *Page) checkElements(fault complaint) {
	elements := find(p.root, func(*html.Node) bool { return true })
	if len(elements) > mostElements {
		fault("%d elements, the budget is %d", len(elements), mostElements)
	}
	ids := map[string]bool{}
	for _, n := range elements {
		if n.Data == "hostile" || n.Data == "style" || n.Data == "script" && n.FirstChild != nil {
			fault("has an element <%s>", n.Data)
		}
		for _, a := range n.Attr {
			switch {
			case a.Key == "hostile" || a.Key == "style" || strings.HasPrefix(a.Key, "on"):
				fault("<%s> has the attribute %s", n.Data, a.Key)
			case a.Key == "id" && ids[a.Val]:
				fault("has the id %q twice", a.Val)
			case a.Key == "id":
				ids[a.Val] = true
			}
		}
	}
}

// IsLive reports whether a stream keeps the page up to date.
func (p *Page) IsLive() bool { return strings.Contains(p.source, ` data-has="`) }

// Commands are the command lines of signalbox that the page offers to copy.
func (p *Page) Commands() (lines []string) {
	for _, n := range find(p.root, class("copy")) {
		for line := range strings.Lines(text(n)) {
			if rest, ok := strings.CutPrefix(line, "signalbox "); ok {
				lines = append(lines, strings.TrimSpace(rest))
			}
		}
	}
	return lines
}

// Equivalent is the command line at the page's end, as printed; "" if it has none.
func (p *Page) Equivalent() string { return strings.TrimSpace(text(find(p.root, class("cli"))...)) }

// Title is the page's heading without its badge.
func (p *Page) Title() string {
	titles := find(p.root, tag("h1"))
	if len(titles) == 0 {
		return ""
	}
	return strings.TrimSpace(strings.TrimSuffix(text(titles[0]), state(titles[0])))
}

// RowNames are the main links of the page's rows.
func (p *Page) RowNames() (names []string) {
	for _, n := range find(p.root, class("name")) {
		names = append(names, strings.TrimSpace(text(n)))
	}
	return names
}
