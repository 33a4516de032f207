package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"sort"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// Scope is a client bound to one project.
type Scope struct {
	*Client
	Slug string
}

// unknownProjectError is a "not found" whose reason is the project itself.
type unknownProjectError struct {
	slug string
	err  error
}

func (e *unknownProjectError) Error() string { return fmt.Sprintf("no project %q", e.slug) }
func (e *unknownProjectError) Unwrap() error { return e.err }

// IsUnknownProject reports whether it was the project itself that was not found.
func IsUnknownProject(err error) bool {
	var unknown *unknownProjectError
	return errors.As(err, &unknown)
}

// Do is Client.Do, and tells a missing project from a missing record in it.
func (s *Scope) Do(ctx context.Context, method, path string, query url.Values, body, out any) error {
	return s.blameProject(ctx, s.Client.Do(ctx, method, path, query, body, out))
}

// Get is Do for a GET.
func (s *Scope) Get(ctx context.Context, path string, query url.Values, out any) error {
	return s.Do(ctx, http.MethodGet, path, query, nil, out)
}

// Post is Do for a POST.
func (s *Scope) Post(ctx context.Context, path string, body, out any) error {
	return s.Do(ctx, http.MethodPost, path, nil, body, out)
}

// blameProject asks for the project after a "not found": the answer does not say which part of the path was not.
func (s *Scope) blameProject(ctx context.Context, err error) error {
	if s.err == nil && fault.Is(err, fault.NotFound) && fault.Is(s.Client.Get(ctx, s.Path(), nil, nil), fault.NotFound) {
		return &unknownProjectError{slug: s.Slug, err: err}
	}
	return err
}

// Path joins segments below the project, each escaped.
func (s *Scope) Path(segments ...string) string {
	return APIPath("projects", s.Slug) + APIPath(segments...)
}

// Scope is Client for the routes of a project. A failure to choose the project is reported in the same way.
func (o *Options) Scope(ctx context.Context) *Scope {
	s := &Scope{Client: o.Client()}
	if s.err == nil {
		s.Slug, s.err = o.chooseProject(ctx, s.Client)
	}
	return s
}

// chooseProject returns the slug from the flag or SIGNALBOX_PROJECT, else that of the only or oldest project.
func (o *Options) chooseProject(ctx context.Context, c *Client) (string, error) {
	slug := o.Project
	if slug == "" {
		slug = o.Stdio.Getenv("SIGNALBOX_PROJECT")
		if err := input.Bare(slug); err != nil {
			return "", Usagef("SIGNALBOX_PROJECT: %w, got %q", err, slug)
		}
	}
	if slug != "" {
		return slug, nil
	}
	projects, err := ListProjects(ctx, c, false)
	if err != nil {
		return "", err
	}
	if len(projects) == 0 {
		return "", NotFound("there is no project yet; create one with `signalbox projects create SLUG`")
	}
	sort.SliceStable(projects, func(i, j int) bool { return projects[i].V.CreatedAt.Std().Before(projects[j].V.CreatedAt.Std()) })
	if len(projects) > 1 && o.Stdio.IsTerminal {
		o.Out.Say("using project %s, the oldest of %d; choose with --project", projects[0].V.Slug, len(projects))
	}
	return projects[0].V.Slug, nil
}

// ListProjects fetches the projects that the caller can see.
func ListProjects(ctx context.Context, c *Client, archived bool) ([]Record[shape.Project], error) {
	var projects []Record[shape.Project]
	if err := c.Get(ctx, "/projects", bind.Values(shape.ProjectsQuery{IncludeArchived: archived}), &projects); err != nil {
		return nil, err
	}
	return projects, nil
}

// HexPrefix matches the beginning of an id without its hyphens.
var HexPrefix = regexp.MustCompile(`^[0-9a-fA-F]{4,32}$`)

// FullID returns the canonical text of a complete UUID, with or without hyphens.
func FullID(arg string) (string, bool) {
	bare := strings.ReplaceAll(arg, "-", "")
	if len(bare) != 32 || !HexPrefix.MatchString(bare) {
		return "", false
	}
	id, err := uuid.Parse(bare)
	if err != nil {
		return "", false
	}
	return id.String(), true
}

// hasName are the kinds of things that have a name beside their id.
var hasName = map[string]bool{"agent": true, "schedule": true}

// kindWord is what people call a kind: what the API calls a failure is a group of them.
func kindWord(kind string) string {
	if kind == "failure" {
		return "group of failures"
	}
	return kind
}

// Resolve turns a unique id prefix into the full id. Kind is agent, command, failure, schedule or apikey; agents and schedules
// may also be named.
func (s *Scope) Resolve(ctx context.Context, kind, arg string) (string, error) {
	return s.ResolveAs(ctx, kind, kindWord(kind), arg)
}

// ResolveAs is Resolve with the word that people call the kind.
func (s *Scope) ResolveAs(ctx context.Context, kind, word, arg string) (string, error) {
	if s.err != nil {
		return "", s.err
	}
	if id, ok := FullID(arg); ok {
		return id, nil
	}
	if !hasName[kind] && !HexPrefix.MatchString(strings.ReplaceAll(arg, "-", "")) {
		return "", Usagef("%q is not an id: give a UUID or at least its first four hex digits", arg)
	}
	if arg == "" {
		return "", Usagef("%s: name or id is empty", kind)
	}
	var answer shape.Resolved
	if err := s.Get(ctx, s.Path("resolve"), bind.Values(shape.ResolveQuery{Kind: kind, Prefix: arg}), &answer); err != nil {
		return "", err
	}
	switch len(answer.IDs) {
	case 0:
		return "", NotFound("no %s %q in project %s", word, arg, s.Slug)
	case 1:
		return answer.IDs[0], nil
	}
	if kind == "agent" {
		return s.pickAgent(ctx, arg, answer.IDs)
	}
	return "", Ambiguous(word, arg, answer.IDs)
}

// pickAgent settles an argument that is a prefix of several ids, or a prefix of one and the name of another: the exact
// name wins.
func (s *Scope) pickAgent(ctx context.Context, arg string, ids []string) (string, error) {
	var agents []Record[shape.Agent]
	if err := s.Get(ctx, s.Path("agents"), nil, &agents); err != nil {
		return "", err
	}
	names := make(map[string]string, len(agents))
	for _, a := range agents {
		names[a.V.ID] = a.V.Name
	}
	candidates := make([]string, 0, len(ids))
	for _, id := range ids {
		if names[id] == arg {
			return id, nil
		}
		candidates = append(candidates, strings.TrimSpace(id+" "+names[id]))
	}
	return "", Ambiguous("agent", arg, candidates)
}

// Ambiguous is the usage error for an argument that matches several things.
func Ambiguous(kind, arg string, candidates []string) error {
	if len(candidates) == access.MaxResolved { // where the server stops looking
		candidates = append(candidates, "and possibly more")
	}
	return Usagef("%s %q is ambiguous; it could be\n  %s", kind, arg, strings.Join(candidates, "\n  "))
}

// NotFound returns an error that is reported like a "not found" of the server.
func NotFound(format string, args ...any) error {
	return &APIError{Fault: fault.New(fault.NotFound, format, args...), WireCode: string(fault.NotFound)}
}

// Pick finds one of a list by its name, its id or a unique beginning of its id.
func Pick[T any](what, arg string, rows []Record[T], of func(T) (id, name string)) (Record[T], error) {
	for _, r := range rows {
		if id, name := of(r.V); name == arg || id == strings.ToLower(arg) {
			return r, nil
		}
	}
	return Only(what, arg, rows, NotFound("no %s %q", what, arg), func(r Record[T]) (string, bool) {
		id, name := of(r.V)
		return id + " " + name, BeginsID(id, arg)
	})
}

// Only returns the one row that arg means, or else none or the list of the candidates as an error.
func Only[T any](what, arg string, rows []T, none error, meant func(T) (candidate string, ok bool)) (found T, err error) {
	var candidates []string
	for _, row := range rows {
		if candidate, ok := meant(row); ok {
			found, candidates = row, append(candidates, candidate)
		}
	}
	switch len(candidates) {
	case 0:
		return found, none
	case 1:
		return found, nil
	}
	return *new(T), Ambiguous(what, arg, candidates)
}

// BeginsID reports whether arg is the first four or more digits of the id.
func BeginsID(id, arg string) bool {
	digits := strings.ToLower(strings.ReplaceAll(arg, "-", ""))
	return HexPrefix.MatchString(digits) && strings.HasPrefix(strings.ReplaceAll(id, "-", ""), digits)
}

// What can be named by name, id or a beginning of its id, as the server calls it.
const (
	KindRoom            = "room"
	KindRoomAgent       = "room_agent"
	KindPerson          = "person"
	KindRegistrationKey = "registration_key"
	KindConnection      = "connection"
)

// kindWords are the kinds as people call them.
var kindWords = map[string]string{KindRoom: "room", KindRoomAgent: "room agent", KindPerson: "user",
	KindRegistrationKey: "registration key", KindConnection: "connection"}

// kindHints are the next steps when there is no such thing.
var kindHints = map[string]string{
	KindRoom:      "`signalbox rooms list` shows the rooms, and `signalbox rooms create NAME` adds one",
	KindRoomAgent: "`signalbox roomagents list` shows the agents, and `signalbox roomagents register NAME` adds one",
	KindPerson:    "`signalbox users list` shows the users, and `signalbox invitations create EMAIL` invites a new one",
}

// APIPath joins segments below the API, each escaped.
func APIPath(segments ...string) string {
	var b strings.Builder
	for _, s := range segments {
		b.WriteByte('/')
		b.WriteString(url.PathEscape(s))
	}
	return b.String()
}

// Find resolves a name, an id or a unique beginning of an id. An exact name wins over beginnings of ids.
func (c *Client) Find(ctx context.Context, kind, arg string) (string, error) {
	if c.err != nil {
		return "", c.err
	}
	if id, ok := FullID(arg); ok && kind != KindConnection {
		return id, nil
	}
	if arg == "" {
		return "", Usagef("%s: name or id is empty", kindWords[kind])
	}
	var answer shape.Matches
	if err := c.Get(ctx, "/resolve", bind.Values(shape.ResolveNameQuery{Kind: kind, Text: arg}), &answer); err != nil {
		return "", err
	}
	if len(answer.Matches) == 0 {
		return "", WithHint(NotFound("no %s %q", kindWords[kind], arg), kindHints[kind])
	}
	var named []shape.Named
	for _, m := range answer.Matches {
		if m.Name == arg || m.ID == arg {
			named = append(named, m)
		}
	}
	if len(named) == 0 {
		named = answer.Matches
	}
	if len(named) == 1 {
		return named[0].ID, nil
	}
	candidates := make([]string, 0, len(named))
	for _, m := range named {
		candidates = append(candidates, strings.TrimSpace(m.ID+" "+OneLine(m.Name)))
	}
	return "", Ambiguous(kindWords[kind], arg, candidates)
}

// FindOptional resolves the value of a flag, or returns "" if it is empty.
func (c *Client) FindOptional(ctx context.Context, kind, arg string) (shape.UUID, error) {
	if arg == "" {
		return "", c.Err()
	}
	id, err := c.Find(ctx, kind, arg)
	return shape.UUID(id), err
}

// FindAll resolves several arguments of a kind.
func (c *Client) FindAll(ctx context.Context, kind string, args []string) ([]string, error) {
	ids := make([]string, 0, len(args))
	for _, arg := range args {
		id, err := c.Find(ctx, kind, arg)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// Find makes the client and resolves one argument.
func (o *Options) Find(ctx context.Context, kind, arg string) (*Client, string, error) {
	c := o.Client()
	id, err := c.Find(ctx, kind, arg)
	return c, id, err
}

// DeleteListed deletes the item of a list that has the email, or whose id begins with arg.
func (o *Options) DeleteListed(ctx context.Context, list, kind, arg, did string) error {
	c := o.Client()
	id, whole := FullID(arg)
	if !whole {
		type item struct{ ID, Email string }
		var all []item
		if err := c.Get(ctx, APIPath(list), nil, &all); err != nil {
			return err
		}
		one, err := Only(kind, arg, all, NotFound("no %s %q", kind, arg), func(it item) (string, bool) {
			return it.ID, arg != "" && it.Email == strings.ToLower(arg) || BeginsID(it.ID, arg)
		})
		if err != nil {
			return err
		}
		id = one.ID
	}
	if err := c.Do(ctx, http.MethodDelete, APIPath(list, id), nil, nil, nil); err != nil {
		return err
	}
	return o.Print(Doc(kind+"_id", id).With(did, true), o.Out.Line("%s %s %s", kind, id, did))
}
