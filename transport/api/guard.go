package api

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/transport"
	"signalbox/transport/api/bind"
)

// refusalTimeout bounds the write of a refusal's audit row, which outlives the request.
const refusalTimeout = 5 * time.Second

// errNotLocal answers a route that reads and writes files of the server's machine to anybody who is not on it.
var errNotLocal = fault.New(fault.Forbidden, "this is for the admin socket of the server's own machine only")

// admit lets a request in, or says why not. The call is nil when it is not known who asks.
func (a *API) admit(rt route, r *http.Request) (*call, error) {
	who, err := a.principal(r)
	if err != nil {
		return nil, err
	}
	c := &call{Request: r, route: rt, who: who}
	if rt.local && !transport.IsLocalAdmin(r.Context()) {
		return c, errNotLocal
	}
	return c, a.place(rt, c)
}

// principal finds who asks: a Client's caller, the machine's administrator on the local socket, or else an API key.
func (a *API) principal(r *http.Request) (access.Principal, error) {
	ctx := r.Context()
	if prove, ok := ctx.Value(proofKey{}).(Proof); ok {
		return prove(ctx)
	}
	if transport.IsLocalAdmin(ctx) {
		who := access.LocalPrincipal()
		who.UserAgent = r.UserAgent()
		return who, nil
	}
	addr := transport.ClientAddr(ctx)
	if a.opts.Allow != nil {
		if err := a.opts.Allow.Check(addr); err != nil {
			a.recordDenied(r)
			return access.Principal{}, err
		}
	}
	who, err := a.Access.AuthenticateAPIKey(ctx, r.Header.Get("Authorization"))
	if err != nil {
		return access.Principal{}, err
	}
	who.SourceIP, who.UserAgent = transport.AddrKey(addr), r.UserAgent()
	return who, nil
}

// recordDenied writes the audit row of a refused address (agents I.4), once per address and window.
func (a *API) recordDenied(r *http.Request) {
	if a.opts.Refusals == nil {
		return
	}
	if err := a.opts.Allow.RecordDenied(r, a.opts.Refusals, a.Access.RecordRefusal); err != nil {
		a.opts.Log.Warn().Err(err).Msg("audit row of a refused address not written")
	}
}

// place finds the project a route acts in, and checks the right to act there.
func (a *API) place(rt route, c *call) error {
	if rt.where == inProject {
		p, err := a.Access.GetProject(c.Context(), c.PathValue("slug"), rt.archived)
		if fault.Is(err, fault.NotFound) {
			return a.noProject(rt, c, err)
		}
		if err != nil {
			return err
		}
		c.project, c.who = p, c.who.In(&p.ID)
	}
	return rt.authorize(c.who, c.project.ID)
}

// authorize checks what the table asks of a caller. project counts only for a route inside one.
func (rt route) authorize(who access.Principal, project uuid.UUID) error {
	if who.RoomGuest && rt.createsInRooms() {
		return room.ErrGuest
	}
	if who.Kind == access.KindPerson && rt.personal() {
		return nil
	}
	if rt.forWriters && mayInRooms(who, true, access.Operator) == nil {
		return nil
	}
	var at *uuid.UUID
	switch rt.where {
	case anywhere:
		return nil
	case own:
		return access.AuthorizeSomewhere(who, rt.resource, rt.needsWrite(), rt.role)
	case inProject:
		at = &project
		if rt.resource == "" { // the handler knows the rest
			return access.Reaches(who, at)
		}
	}
	return access.Authorize(who, rt.resource, rt.needsWrite(), rt.role, at)
}

// personal reports whether every person may use the route, whatever their memberships. Its handler holds them to what is theirs:
// their rooms, their API keys, the list of their projects.
func (rt route) personal() bool {
	return rt.inRooms() || strings.HasPrefix(rt.path, "/api-keys") || rt.method == http.MethodGet && rt.path == "/projects"
}

// readmit proves the caller of a write again. Its permissions may have shrunk while the body arrived.
func (a *API) readmit(c *call) error {
	who, err := a.principal(c.Request)
	if err != nil {
		return err
	}
	c.who = who.In(c.projectID())
	return c.route.authorize(who, c.project.ID)
}

// noProject answers for a project that is archived or not there. Whoever would be refused if it were there gets that same
// refusal, so that nobody finds out the slugs of others.
func (a *API) noProject(rt route, c *call, missing error) error {
	p, err := a.Access.GetProject(c.Context(), c.PathValue("slug"), true)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	if rt.resource == "" { // resolve, whose right depends on the query
		c.project = p
		if c.mayHere("projects", false, access.Viewer) == nil {
			return missing
		}
		return cmp.Or(access.Reaches(c.who, &p.ID), c.resolveRefusal(), missing)
	}
	return cmp.Or(access.Authorize(c.who, rt.resource, rt.needsWrite(), rt.role, &p.ID), missing)
}

// mayHere checks a right in the project that depends on the request.
func (c *call) mayHere(resource string, write bool, role access.Role) error {
	return access.Authorize(c.who, resource, write, role, &c.project.ID)
}

// countIn counts an action of the client's address in a bucket, which may be nil. The local admin socket has no address and no limit.
func (c *call) countIn(bucket *transport.RateBucket) error {
	if bucket == nil || transport.IsLocalAdmin(c.Context()) {
		return nil
	}
	return bucket.Allow(c.who.SourceIP)
}

// invalid is a validation error about one input.
func invalid(where, field, rule string) *fault.Error {
	return validation([]transport.ValidationItem{problem(where, field, rule)})
}

func problem(where, field, rule string) transport.ValidationItem {
	return transport.ValidationItem{Type: "value_error", Loc: []any{where, field}, Msg: field + ": " + rule}
}

// problemOf matches the problems of some fields.
func problemOf(fields ...string) func(bind.Problem) bool {
	return func(p bind.Problem) bool { return slices.Contains(fields, p.Field) }
}

// validation is an error about the inputs; the details name the first.
func validation(items []transport.ValidationItem) *fault.Error {
	err := transport.Validation(items...)
	loc := items[0].Loc
	return err.With("field", loc[len(loc)-1])
}
