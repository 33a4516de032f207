package console

import (
	"slices"

	"signalbox/transport/api/shape"
)

func daemonRouteRoutes() []route {
	return []route{
		show("/routes", daemonRoutesPage),
		archiveDialog("/routes/new", newRouteForm),
		showOne("/routes/{id}", inArchive("route"), daemonRoutePage),
		act("/routes/{id}/test", testRoute),
		archiveDialog("/routes/{id}/limits", aboutStored("/routes", routeLimitsForm)),
		archiveDialog("/routes/{id}/remove", aboutStored("/routes", removeRouteForm)),
	}
}

type daemonRouteRow struct{ shape.RouteDetail }

// Status is "ready" only if a job could use the route now.
func (r daemonRouteRow) Status() string {
	if r.State == "ready" && !r.Ready {
		return "waiting"
	}
	return r.State
}

func daemonRoutesPage(v *visit) (*page, error) {
	var rows []daemonRouteRow
	var q shape.RoutesQuery
	if err := v.readQuery(&q, "include_removed"); err != nil {
		return nil, err
	}
	if err := v.get(apiQuery("/routes", q), &rows); err != nil {
		return nil, err
	}
	ready := 0
	for _, r := range rows {
		if r.Ready {
			ready++
		}
	}
	p := &page{View: "routes", Data: pageOfAll(v, rows), Title: "Routes", Live: true, Tabs: v.activeOrAll("include_removed"),
		Actions: v.ifOperates(action{Label: "New route…", Icon: "plus", URL: v.url("routes", "new"), Tone: "primary"}),
		CLI:     cli(withFlags("routes list", "removed?", v.value("include_removed"))...)}
	if len(rows) > 0 {
		p.Lead = number(ready) + " of " + count(len(rows), "route") + " ready."
	}
	return p, nil
}

func daemonRoutePage(v *visit, id string) (*page, error) {
	var r daemonRouteRow
	if err := v.get(path("routes", id), &r); err != nil {
		return nil, err
	}
	slices.SortStableFunc(r.Updates, func(a, b shape.RouteUpdate) int { return b.At.Std().Compare(a.At.Std()) })
	lead := "Files cannot be transferred from "
	if r.Ready {
		lead = "Files can be transferred from "
	}
	var actions []action
	if here := v.url("routes", id); r.RemovedAt == nil {
		actions = v.ifOperates(action{Label: "Test", Icon: "rotate-cw", URL: here + "/test", Post: true},
			action{Label: "Change limits…", Icon: "pencil", URL: here + "/limits"}, action{Label: "Remove…", Icon: "trash-2", URL: here + "/remove"})
	}
	return &page{View: "route", Data: r, Actions: actions, Title: r.Name, State: r.Status(), Lead: lead + r.Source.Daemon + " to " + r.Target.Daemon + ".",
		Live: true, Crumbs: []link{{Label: "Routes", URL: v.url("routes")}}, CLI: cli("routes", "show", id)}, nil
}
