package console

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// visit is one request of a browser.
type visit struct {
	*http.Request
	c *Console
	w http.ResponseWriter

	pin      string // of the list that the browser shows: see pin.go
	scripted bool   // asked by an open page, which stays
	// namesFolders is set by the pages that may have folderNames.
	namesFolders bool

	who      access.Principal
	session  string          // its id, no secret; "" for a stranger
	projects []shape.Project // that the visitor can see
	project  shape.Project   // of the path, else the one last visited; zero for a visitor without any
}

// run admits the visitor and makes the answer.
func (v *visit) run(rt route, serve handler) (*page, error) {
	if err := v.c.checkOrigin(v.Request); err != nil {
		return nil, err
	}
	v.dropAnonymousForm(rt)
	if err := v.readForm(); err != nil { // before the session is proved, which may end while a slow body arrives
		return nil, err
	}
	who, session, err := v.c.identify(v.Context(), v.Request)
	stranger := fault.Is(err, fault.Unauthenticated)
	if stranger {
		if p := v.renewedSession(); p != nil {
			return p, nil
		}
	}
	switch {
	case stranger && rt.open:
		return serve(v)
	case stranger && v.scripted:
		v.w.Header().Set("Console-Signed-Out", "true")
		return nil, err
	case stranger:
		return v.signInFirst(err), nil
	case err != nil:
		return nil, err
	}
	v.who, v.session = who, session
	if err := v.findProject(); err != nil {
		return nil, err
	}
	return serve(v)
}

func (v *visit) readForm() error {
	if err := v.ParseForm(); fault.Is(err, fault.TooLarge) {
		return err
	} else if err != nil {
		return fault.Wrap(fault.Invalid, err, "the address or the form is not correctly encoded")
	}
	for name, values := range v.Form {
		for _, value := range values {
			if err := input.Check(value); err != nil {
				return fault.Field(input.Escape(name), "must be UTF-8 text")
			}
		}
	}
	return nil
}

func (v *visit) findProject() error {
	if err := v.get("/projects", &v.projects); err != nil && !fault.Is(err, fault.Forbidden) {
		return err
	}
	slug := v.PathValue("slug")
	if len(v.projects) > 0 {
		v.project = v.projects[0]
	}
	if last, ok := v.projectNamed(v.c.recent.project(v.session)); ok {
		v.project = last
	}
	if slug == "" {
		return nil
	}
	p, ok := v.projectNamed(slug)
	if !ok { // the API says why
		if err := v.get(path("projects", slug), &p); err != nil {
			return err
		}
	}
	v.project = p
	return nil
}

func (v *visit) projectNamed(slug string) (shape.Project, bool) {
	i := slices.IndexFunc(v.projects, func(p shape.Project) bool { return p.Slug == slug })
	if i < 0 {
		return shape.Project{}, false
	}
	return v.projects[i], true
}

// call calls a route of the REST API as the visitor. body and out may be nil. A route that issues a credential needs the
// visitor's password in the form: see askAgain.
func (v *visit) call(method, path string, body, out any) error {
	call := func() error { return v.c.client().Call(v.Context(), v.prove, method, path, body, out) }
	if method != http.MethodGet && v.c.client().IssuesCredential(method, path) {
		return v.confirmed(call)
	}
	return call()
}

// pass lets a route of the REST API answer the visit itself.
func (v *visit) pass(path string) (*page, error) {
	return nil, v.c.client().Pass(v.w, v.Request, v.prove, path)
}

func (v *visit) prove(ctx context.Context) (access.Principal, error) {
	who, _, err := v.c.identify(ctx, v.Request)
	return who, err
}

func (v *visit) get(path string, out any) error { return v.call(http.MethodGet, path, nil, out) }

// getIfAllowed is get for a part that the page can do without: out stays as it is if the visitor may not read it, or it is gone.
func (v *visit) getIfAllowed(path string, out any) error {
	if err := v.get(path, out); !fault.Is(err, fault.Forbidden) && !fault.Is(err, fault.NotFound) {
		return err
	}
	return nil
}

// may reports whether the visitor may use a route of the API. It does not read the database.
func (v *visit) may(method, path string) bool {
	var project uuid.UUID
	if rest, ok := strings.CutPrefix(path, "/projects/"); ok {
		slug, _, _ := strings.Cut(rest, "/")
		p, ok := v.projectNamed(slug)
		if !ok {
			return false
		}
		project, _ = uuid.Parse(p.ID)
	}
	return v.session != "" && v.c.client().Admits(v.who, method, path, project)
}

// need is may as an error, for a dialog that should not be filled in in vain.
func (v *visit) need(method, path string) error {
	if !v.may(method, path) {
		return fault.New(fault.Forbidden, "your role does not allow this")
	}
	return nil
}

// resolver gives one of the API's resolve routes, with the query that looks up a text.
type resolver func(v *visit, text string) string

// inProject resolves an agent, command, failure, schedule or fire.
func inProject(kind string) resolver {
	return func(v *visit, text string) string {
		return apiQuery(v.api("resolve"), shape.ResolveQuery{Kind: kind, Prefix: text})
	}
}

// inRooms resolves a room, room_agent or person.
func inRooms(kind string) resolver {
	return func(_ *visit, text string) string {
		return apiQuery("/resolve", shape.ResolveNameQuery{Kind: kind, Text: text})
	}
}

// wholeID reads the path's {id}. For a name or the beginning of an id it returns a redirect to the page's one URL.
func (v *visit) wholeID(resolve resolver) (id string, redirect *page, err error) {
	id = v.PathValue("id")
	if parsed, err := uuid.Parse(id); err == nil {
		return parsed.String(), nil, nil
	}
	var found struct {
		shape.Resolved
		shape.Matches
	}
	if err := v.get(resolve(v, id), &found); err != nil && !fault.Is(err, fault.Invalid) {
		return "", nil, err
	}
	if len(found.IDs) == 0 {
		for _, m := range found.Matches.Matches {
			found.IDs = append(found.IDs, m.ID)
		}
	}
	switch len(found.IDs) {
	case 0:
		return "", nil, fault.New(fault.NotFound, "nothing here has the name or id %q", id)
	case 1:
		here := v.here()
		return "", goTo(withQuery(here[:strings.LastIndex(here, "/")]+path(found.IDs[0]), v.URL.Query())), nil
	}
	return "", nil, fault.New(fault.Conflict, "%q has several matches: use more of the id", id)
}

// value is a field of the form or the query, without spaces around it and with a browser's CRLF as LF.
func (v *visit) value(name string) string { return strings.TrimSpace(v.lines(name)) }

// lines is value with its spaces, which may be the indentation of code.
func (v *visit) lines(name string) string { return strings.ReplaceAll(v.Form.Get(name), "\r\n", "\n") }

// readQuery copies parameters of the page into a query struct of the API. Empty ones count as absent.
func (v *visit) readQuery(into any, names ...string) error {
	values := url.Values{}
	for _, name := range names {
		if value := v.value(name); value != "" {
			values.Set(name, value)
		}
	}
	if problems := bind.Query(values, into).Problems; len(problems) > 0 {
		return fault.Field(problems[0].Field, "%s", problems[0].Rule)
	}
	return nil
}
