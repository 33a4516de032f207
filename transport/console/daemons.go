package console

import (
	"cmp"
	"net/http"
	"slices"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

func daemonRoutes() []route {
	return []route{
		show("/daemons", daemonsPage),
		showOne("/daemons/{id}", inArchive("daemon"), daemonPage),
		act("/inventory", askDaemons),
	}
}

// askDaemon has a daemon report anew. An answer that takes long goes on, and reaches the page when it is there.
func (v *visit) askDaemon(id, scope string) error {
	return v.call(http.MethodPost, path("daemons", id, "inventory"), shape.InventoryRequest{Scope: scope, Wait: new(5)}, nil)
}

// askDaemons asks the daemon of the query, or all that are online, for their storage and content.
func askDaemons(v *visit) (*page, error) {
	var daemons []shape.Daemon
	if err := v.get("/daemons", &daemons); err != nil {
		return nil, err
	}
	daemons = slices.DeleteFunc(daemons, func(d shape.Daemon) bool {
		return daemonState(d) != "online" || d.ID != cmp.Or(v.value("daemon"), d.ID)
	})
	if len(daemons) == 0 {
		return nil, fault.New(fault.Conflict, "no daemon is online")
	}
	var err error // one that fails must not keep the others from being asked
	for _, d := range daemons {
		err = cmp.Or(err, v.askDaemon(d.ID, "storage"), v.askDaemon(d.ID, "resources"))
	}
	return done(v.back(v.url("copies")), "Requested the inventory of "+count(len(daemons), "daemon")+"."), err
}

// daemonState does not call a daemon online while control only waits for it to come back.
func daemonState(d shape.Daemon) string {
	if d.State == "online" && !d.Attached {
		return "offline"
	}
	return d.State
}

type daemonRow struct {
	shape.Daemon
	Status string
}

func daemonsPage(v *visit) (*page, error) {
	var rows []daemonRow
	if err := v.get("/daemons", &rows); err != nil {
		return nil, err
	}
	online := 0
	for i := range rows {
		if rows[i].Status = daemonState(rows[i].Daemon); rows[i].Status == "online" {
			online++
		}
	}
	p := &page{View: "daemons", Data: pageOfAll(v, rows), Title: "Daemons", Live: true, CLI: cli("daemons", "list")}
	if len(rows) > 0 {
		p.Lead = number(online) + " of " + count(len(rows), "daemon") + " online."
	}
	p.Actions = v.connectDaemon()
	return p, nil
}

type resourceRow struct{ shape.Resource }

// Status is what the daemon says of the content, which is no proof that it can be read back.
func (r resourceRow) Status() string {
	switch {
	case r.Placeless():
		return "not found"
	case r.Unread():
		return "not read yet"
	case r.BackendState == "stopped_incomplete" && r.Unfinished:
		return "paused"
	case r.BackendState == "stopped_incomplete":
		return "incomplete"
	case r.BackendState == "stopped_complete" || r.BackendState == "not_managed":
		return "present"
	}
	return r.BackendState
}

func daemonPage(v *visit, id string) (_ *page, err error) {
	var d struct {
		shape.DaemonDetail
		Roots     []storageRow
		Resources list[resourceRow]
		ListedAt  *shape.Time
		Unhashed  int
		Jobs      shape.Page[jobRow]
		Rescan    string
		Operates  bool
	}
	if err := v.get(path("daemons", id), &d.DaemonDetail); err != nil {
		return nil, err
	}
	if d.Resources, err = listOf[resourceRow](v, path("daemons", id, "resources"), nil); err != nil {
		return nil, err
	}
	if err := v.get(apiQuery("/jobs", shape.JobsQuery{Daemon: shape.UUID(id), Limit: 5}), &d.Jobs); err != nil {
		return nil, err
	}
	if err := v.get(apiQuery(path("daemons", id, "storage"), shape.StorageQuery{Days: storageDays}), &d.Roots); err != nil {
		return nil, err
	}
	d.Operates = v.operates()
	if i := slices.IndexFunc(d.Views, func(view shape.InventoryView) bool { return view.Scope == "resources" }); i >= 0 {
		d.ListedAt, d.Unhashed = &d.Views[i].CommittedAt, d.Views[i].Unhashed
	}
	d.Rescan = cli("inventory", "resources", d.Name, "--rescan")
	p := &page{View: "daemon", Data: d, Title: d.Name, State: daemonState(d.Daemon), Live: true, Assets: archiveStyle,
		Crumbs: []link{{Label: "Daemons", URL: v.url("daemons")}}, CLI: cli("daemons", "show", id)}
	switch p.State {
	case "online":
		p.Lead = "Connected from " + d.Remote + "."
		p.Actions = v.ifOperates(action{Label: "Rescan", Icon: "rotate-cw", URL: query(v.url("inventory"), "daemon", id), Post: true})
	case "paused":
		p.Lead = "Paused. Its jobs wait until it resumes."
	default:
		p.Lead = "Not connected. Its jobs wait until it reconnects."
	}
	return p, nil
}
