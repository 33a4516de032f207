package browser

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/html"

	"signalbox/appliance/appliancetest"
)

// Page is the answer at the end of all redirects.
type Page struct {
	Path   string // below the console's base, with its query
	Route  string // the pattern that matches it
	Status int

	visitor *Visitor
	asked   string // the route before redirects
	from    string // the page that links to it
	url     *url.URL
	header  http.Header
	sent    int    // bytes, compressed
	source  string // "" unless it is HTML
	root    *html.Node

	references []reference
}

// Name is the page's route and state as words, such as "tasks-one-failure".
func (p *Page) Name() string {
	var words []string
	if slug := projectOf(p.Path); slug != appliancetest.Project {
		words = append(words, slug)
	}
	for segment := range strings.SplitSeq(strings.TrimPrefix(p.Route, "/p/{slug}"), "/") {
		switch {
		case segment == "{$}":
			segment = "now"
		case segment == "audit" && projectOf(p.Path) != "":
			segment = "project-audit"
		case strings.HasPrefix(segment, "{"):
			segment = "one"
		}
		words = append(words, segment)
	}
	for _, title := range find(p.root, tag("h1")) {
		words = append(words, state(title))
	}
	return cmp.Or(strings.Join(slices.Compact(strings.Fields(strings.Join(words, " "))), "-"), "not-found")
}

// Distinct returns, by kind, the path of the first page of each kind. Assets and downloads are left out.
func Distinct(pages []*Page, kind func(*Page) string) map[string]string {
	paths := map[string]string{}
	for _, p := range slices.Backward(pages) {
		if p.source != "" {
			paths[kind(p)] = p.Path
		}
	}
	return paths
}

// reference is an address in a page.
type reference struct {
	node   *html.Node
	method string
	target
}

type target struct {
	url         *url.URL
	path, route string // "" outside the console
}

func (p *Page) resolve(method, address string) target {
	v := p.visitor
	t, known := v.targets[method+address]
	if known && strings.HasPrefix(address, "/") {
		return t
	}
	u, err := p.url.Parse(address)
	if err != nil {
		u = &url.URL{Opaque: address}
	}
	if t = (target{url: u}); v.inside(u) {
		t.path, t.route = v.below(u), v.routes.match(method, v.below(u))
	}
	v.targets[method+address] = t
	return t
}

func (p *Page) findReferences() {
	for n := range p.root.Descendants() {
		for _, a := range n.Attr {
			method := http.MethodGet
			switch a.Key {
			case "href", "src", "hx-get":
			case "action":
				method = cmp.Or(attribute(n, "method"), method)
			case "formaction", "hx-post":
				method = cmp.Or(attribute(n, "formmethod"), http.MethodPost)
			default:
				continue
			}
			method = strings.ToUpper(method)
			p.references = append(p.references, reference{n, method, p.resolve(method, a.Val)})
		}
	}
}

func attribute(n *html.Node, name string) string {
	for _, a := range n.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}

func tag(name string) func(*html.Node) bool {
	return func(n *html.Node) bool { return n.Data == name }
}

func class(name string) func(*html.Node) bool {
	return func(n *html.Node) bool { return slices.Contains(strings.Fields(attribute(n, "class")), name) }
}

// find returns the elements below n that match.
func find(n *html.Node, matches func(*html.Node) bool) (found []*html.Node) {
	for d := range n.Descendants() {
		if d.Type == html.ElementNode && matches(d) {
			found = append(found, d)
		}
	}
	return found
}

func closest(n *html.Node, tags ...string) *html.Node {
	for a := range n.Ancestors() {
		if slices.Contains(tags, a.Data) {
			return a
		}
	}
	return nil
}

func text(nodes ...*html.Node) string {
	var b strings.Builder
	for _, n := range nodes {
		for d := range n.Descendants() {
			if d.Type == html.TextNode {
				b.WriteString(d.Data)
			}
		}
	}
	return b.String()
}

// state is what the badges in an element say.
func state(n *html.Node) string { return text(find(n, class("badge"))...) }

func rowState(n *html.Node) string {
	if row := closest(n, "tr", "li"); row != nil {
		return state(row)
	}
	return ""
}
