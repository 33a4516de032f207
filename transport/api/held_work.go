package api

import (
	"math"
	"net/http"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/attention"
	"signalbox/appliance/audit"
	"signalbox/appliance/held"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func heldRoutes() []route {
	decide := func(path, resource string, at where, run bool, more string) route {
		return route{method: "POST", path: path, where: at, resource: resource, write: true, role: access.Operator, archived: at == inProject,
			handle: func(a *API, w http.ResponseWriter, c *call) error { return a.decideHeld(w, c, run) },
			doc: doc{group: groupSystem, body: "`ids`, at most 1000, or `all: true`" + more,
				answer: "200 `{decided, refused: [{id, name, reason}]}`; 404, and nothing is decided, if an id is not held there"}}
	}
	const needs = ". A scheduled run also needs `schedules:write`, and a command the role of its action"
	return []route{
		{method: "GET", path: "/held", where: anywhere, role: access.Viewer, handle: (*API).listHeld,
			doc: doc{group: groupSystem, query: "`limit`: without it, all", answer: "200 `{items: [{id, kind, project, name, detail, due_at}], total, " +
				"restored_at, backup_at}`: [work held after a restore](backups.md#held-work), earliest first, as far as the caller may read it"}},
		decide("/projects/{slug}/held/run", "commands", inProject, true, needs),
		decide("/projects/{slug}/held/skip", "commands", inProject, false, needs),
		decide("/archive/held/run", "archive", everywhere, true, ""),
		decide("/archive/held/skip", "archive", everywhere, false, ""),
	}
}

func (a *API) listHeld(w http.ResponseWriter, c *call) error {
	q := c.query()
	limit := q.number("limit", math.MaxInt32, math.MaxInt32)
	if err := q.err(); err != nil {
		return err
	}
	items, restoredAt, err := a.Held.List(c.Context())
	if err != nil {
		return err
	}
	projects, err := a.Access.ListProjects(c.Context(), true)
	if err != nil {
		return err
	}
	backupAt, err := a.Held.BackupAt(c.Context())
	if err != nil {
		return err
	}
	out := shape.Held{Items: []shape.HeldItem{}, RestoredAt: maybe(optional.Of(restoredAt)), BackupAt: maybe(optional.Of(backupAt))}
	for _, it := range items {
		var p access.Project // none for the archive
		if i := slices.IndexFunc(projects, func(p access.Project) bool { return p.No == it.ProjectNo }); i >= 0 {
			p = projects[i]
		}
		if access.Authorize(c.who, attention.HeldResource(it), false, access.Viewer, optional.Of(p.ID)) != nil {
			continue
		}
		if out.Total++; out.Total <= limit {
			out.Items = append(out.Items, shape.HeldItem{ID: it.ID.String(), Kind: string(it.Kind), Project: optional.Of(p.Slug),
				Name: it.Name, Detail: it.Detail, DueAt: shape.Time(it.DueAt)})
		}
	}
	return reply(w, c, http.StatusOK, out)
}

// heldIDs reads which items a request is about; nil means all.
func (c *call) heldIDs() (map[uuid.UUID]bool, error) {
	b, err := c.body()
	if err != nil {
		return nil, err
	}
	defer b.release()
	texts, all := b.texts("ids", shape.MaxHeldIDs), isTrue(b.flag("all"))
	b.only("ids", "all")
	if all == (len(texts) > 0) {
		b.bad("ids", "give either ids or all: true")
	}
	if all {
		return nil, b.err()
	}
	ids := map[uuid.UUID]bool{}
	for _, text := range texts {
		id, err := uuid.Parse(text)
		if err != nil {
			b.bad("ids", "each must be a UUID")
			break
		}
		ids[id] = true
	}
	return ids, b.err()
}

// decideHeld runs or skips held work of the route's project, or without one of the archive.
func (a *API) decideHeld(w http.ResponseWriter, c *call, run bool) error {
	ids, err := c.heldIDs()
	if err != nil {
		return err
	}
	items, _, err := a.Held.List(c.Context())
	if err != nil {
		return err
	}
	items = slices.DeleteFunc(items, func(it held.Item) bool { return it.ProjectNo != c.project.No || ids != nil && !ids[it.ID] })
	for _, it := range items {
		role := access.Operator
		if spec, ok := command.LookupAction(it.Action); ok {
			role = spec.Role
		}
		if err := access.Authorize(c.who, attention.HeldResource(it), true, role, optional.Of(c.project.ID)); err != nil {
			return err
		}
		delete(ids, it.ID)
	}
	for id := range ids {
		return fault.New(fault.NotFound, "%s is not held; nothing was changed", id)
	}
	refused, err := a.Held.Decide(c.Context(), items, held.Decision{Run: run, By: c.who.Did(audit.Entry{})})
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.HeldDecided{Decided: len(items) - len(refused), Refused: each(refused, func(r *held.Refusal) shape.HeldRefusal {
		return shape.HeldRefusal{ID: r.Item.ID.String(), Name: r.Item.Name, Reason: r.Why}
	})})
}
