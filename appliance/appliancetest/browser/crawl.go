package browser

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/html"

	"signalbox/transport/console"
)

// Visitor reads the console over plain HTTP, with cookies.
type Visitor struct {
	// Thorough makes a tour follow about three times as many links.
	Thorough bool

	targets map[string]target // by method and address; most links are on many pages
	t       testing.TB
	base    *url.URL
	client  *http.Client
	routes  *routeTable
	role    string
}

func newVisitor(t testing.TB, base string, transport *http.Transport) *Visitor {
	t.Helper()
	u, err := url.Parse(base)
	if err != nil {
		t.Fatal(err)
	}
	if transport == nil {
		transport = new(http.Transport)
	}
	t.Cleanup(transport.CloseIdleConnections)
	jar, _ := cookiejar.New(nil)
	v := &Visitor{t: t, base: u, routes: newRouteTable(), targets: map[string]target{},
		client: &http.Client{Transport: transport, Jar: jar}}
	v.client.CheckRedirect = func(r *http.Request, via []*http.Request) error {
		if !v.inside(r.URL) || len(via) > 5 {
			return fmt.Errorf("redirect %d leads to %s", len(via), r.URL)
		}
		return nil
	}
	return v
}

func (v *Visitor) inside(u *url.URL) bool {
	return u.Host == v.base.Host && strings.HasPrefix(u.Path, v.base.Path+"/")
}

func (v *Visitor) enter(path string, form url.Values) *Visitor {
	v.t.Helper()
	if p := v.send(http.MethodPost, path, form); p.Status != http.StatusOK {
		v.t.Fatalf("sign in: status %d: %s", p.Status, text(p.root))
	}
	return v
}

// Cookies let a browser go on in the visitor's session.
func (v *Visitor) Cookies() (cookies []map[string]string) {
	for _, c := range v.client.Jar.Cookies(v.base) {
		cookies = append(cookies, map[string]string{"name": c.Name, "value": c.Value, "domain": v.base.Hostname(), "path": "/"})
	}
	return cookies
}

// Get opens a path below the console's base.
func (v *Visitor) Get(path string) *Page {
	v.t.Helper()
	return v.send(http.MethodGet, path, nil)
}

func (v *Visitor) send(method, path string, form url.Values) *Page {
	v.t.Helper()
	must := func(err error) {
		if err != nil {
			v.t.Fatalf("%s %s: %v", method, path, err)
		}
	}
	r, err := http.NewRequestWithContext(v.t.Context(), method, v.base.String()+path, strings.NewReader(form.Encode()))
	must(err)
	r.Header = http.Header{"Accept": {"text/html"}, "Accept-Encoding": {"gzip"}, "Content-Type": {"application/x-www-form-urlencoded"}}
	answer, err := v.client.Do(r)
	must(err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	must(err)
	at := answer.Request.URL
	p := &Page{Path: v.below(at), Route: v.route(at), Status: answer.StatusCode, asked: v.route(r.URL), url: at, header: answer.Header,
		sent: len(body), visitor: v}
	if answer.Header.Get("Content-Encoding") == "gzip" {
		unpacked, err := gzip.NewReader(bytes.NewReader(body))
		must(err)
		body, err = io.ReadAll(unpacked)
		must(err)
	}
	if strings.HasPrefix(answer.Header.Get("Content-Type"), "text/html") {
		p.source = string(body)
	}
	p.root, err = html.Parse(strings.NewReader(p.source))
	must(err)
	p.findReferences()
	return p
}

func (v *Visitor) below(u *url.URL) string { return strings.TrimPrefix(u.RequestURI(), v.base.Path) }

func (v *Visitor) route(u *url.URL) string { return v.routes.match(http.MethodGet, v.below(u)) }

// crawl opens the paths and all that they lead to. Of links that are alike it follows the first.
func (v *Visitor) crawl(paths []string) (pages []*Page) {
	v.t.Helper()
	from, followed := map[string]string{}, map[string]bool{}
	for _, path := range paths {
		from[path] = "the start"
	}
	for i := 0; i < len(paths); i++ {
		p := v.Get(paths[i])
		p.from = from[paths[i]]
		pages = append(pages, p)
		for _, ref := range p.references {
			if ref.method != http.MethodGet || ref.route == "" || from[ref.path] != "" {
				continue
			}
			if kind := v.kindOf(p, ref); !followed[kind] {
				followed[kind], from[ref.path] = true, p.Path
				paths = append(paths, ref.path)
			}
		}
	}
	return pages
}

// kindOf is equal for links that are alike: to one route, from rows in the same state. A thorough visitor also tells them apart
// by their page, their project and their parameters.
func (v *Visitor) kindOf(p *Page, ref reference) string {
	kind := ref.route + " " + rowState(ref.node)
	if !v.Thorough {
		return kind
	}
	query := ref.url.Query()
	if ref.node.Data != "a" && ref.node.Data != "form" || closest(ref.node, "nav") != nil && len(query) == 1 {
		return ref.path // assets and tabs are few
	}
	return fmt.Sprintln(kind, p.Route, projectOf(ref.path), slices.Sorted(maps.Keys(query)), query.Get("kind"))
}

func projectOf(path string) string {
	rest, ok := strings.CutPrefix(path, "/p/")
	if !ok {
		return ""
	}
	slug, _, _ := strings.Cut(rest, "/")
	return slug
}

// routeTable is what the console registers.
type routeTable struct {
	mux  *http.ServeMux
	gets []string
}

func newRouteTable() *routeTable {
	t := &routeTable{mux: http.NewServeMux()}
	new(console.Console).Routes(t)
	return t
}

func (t *routeTable) Handle(pattern string, h http.Handler) {
	t.mux.Handle(pattern, h)
	if route, ok := strings.CutPrefix(pattern, "GET "+console.Prefix); ok {
		t.gets = append(t.gets, route)
	}
}

func (t *routeTable) HandleFunc(pattern string, h func(http.ResponseWriter, *http.Request)) {
	t.Handle(pattern, http.HandlerFunc(h))
}

func (t *routeTable) match(method, path string) string {
	u, err := url.Parse(console.Prefix + path)
	if err != nil {
		return ""
	}
	_, pattern := t.mux.Handler(&http.Request{Method: method, URL: u})
	return strings.TrimPrefix(pattern, method+" "+console.Prefix)
}

// noPages are the GET routes that only scripts call, and the one for unknown paths. Chromium visits them.
var noPages = []string{"/live", "/signed-in", "/unread", "/rooms/{id}/log", "/"}

// Unvisited returns the console's GET routes that made none of the pages.
func Unvisited(pages []*Page) []string {
	return slices.DeleteFunc(newRouteTable().gets, func(route string) bool {
		return slices.Contains(noPages, route) || slices.ContainsFunc(pages, func(p *Page) bool { return p.Route == route || p.asked == route })
	})
}
