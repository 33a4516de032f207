package browser

import (
	"slices"
	"strings"

	"golang.org/x/net/html"
)

// Markup remembers how the pages shown to a browser were built. Most pages are put together from the same few parts, and what
// axe or a narrow window finds in a part, it finds on the first page that has it.
type Markup map[string]bool

// Novel returns a few of the pages that together have all the markup of them that is not yet known, and learns it.
func (known Markup) Novel(pages []*Page) (novel []*Page) {
	pages = slices.DeleteFunc(slices.Clone(pages), func(p *Page) bool { return p.source == "" })
	parts := map[*Page][]string{}
	for _, p := range pages {
		parts[p] = p.parts()
	}
	for len(pages) > 0 {
		for _, p := range pages {
			parts[p] = slices.DeleteFunc(parts[p], func(part string) bool { return known[part] })
		}
		best := slices.MaxFunc(pages, func(a, b *Page) int { return len(parts[a]) - len(parts[b]) })
		if len(parts[best]) == 0 {
			break
		}
		novel = append(novel, best)
		for _, part := range parts[best] {
			known[part] = true
		}
	}
	return novel
}

// parts are the page's kinds of element, and its classes.
func (p *Page) parts() (parts []string) {
	for _, n := range find(p.root, func(n *html.Node) bool { return closest(n, "svg", "head") == nil }) {
		parts = append(parts, n.Data+" "+attribute(n, "type"))
		parts = append(parts, strings.Fields(attribute(n, "class"))...)
	}
	slices.Sort(parts)
	return slices.Compact(parts)
}
