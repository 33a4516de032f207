package console

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

const daemonInviteRoute = "/daemon-invitations"

type daemonSetup struct {
	Name     string
	Daemon   *shape.Daemon // once it has registered
	Online   bool
	Notes    []string
	Content  shape.ResourcePage
	Unlisted string // why the daemon did not answer with its content
	Others   int    // daemons
	MayAsk   bool   // for its content
	MayAdd   bool   // another daemon

	// Only in the answer to the form.
	Reach reach
	Join  string // the command line
}

// connectDaemon is the button for those who may.
func (v *visit) connectDaemon() []action {
	if !v.may(http.MethodPost, daemonInviteRoute) {
		return nil
	}
	return []action{{Label: "Connect a machine…", URL: v.url("connect", "daemon"), Icon: "plus", Tone: "primary"}}
}

func newDaemonForm(v *visit) (*form, error) {
	var daemons []shape.Named
	if err := v.get("/daemons", &daemons); err != nil {
		return nil, err
	}
	if err := v.need(http.MethodPost, daemonInviteRoute); err != nil {
		return nil, err
	}
	address, err := v.address()
	if err != nil {
		return nil, err
	}
	taken := func(name string) bool {
		return slices.ContainsFunc(daemons, func(d shape.Named) bool { return strings.EqualFold(d.Name, name) })
	}
	return &form{Title: "Connect a machine", Verb: "Show the command", Cancel: v.url("daemons"),
		Text: []string{"A small program, the daemon, runs on each Linux machine that holds files, such as a NAS, and connects to Signalbox from there."},
		Fields: []field{
			{Name: "name", Label: "Name of the machine", Value: freeName("nas", "nas", taken), Required: true},
			addressField(address, "that machine")},
		Do: v.inviteDaemon}, nil
}

func (v *visit) inviteDaemon() (*page, error) {
	d := daemonSetup{Name: v.value("name"), MayAsk: true}
	if d.Name == "" { // the page waits for the daemon by its name
		return nil, fault.Field("name", "is required")
	}
	var inv shape.DaemonInvitation
	if err := v.call(http.MethodPost, daemonInviteRoute, shape.NewDaemonInvitation{Name: d.Name, Address: v.value("address")}, &inv); err != nil {
		return nil, err
	}
	d.Reach, d.Join = reach{URL: v.value("address"), Loopback: inv.LocalOnly}, cli("daemon", "join", inv.Link)
	return &page{View: "daemon-setup", Data: &d, Title: "Connect " + d.Name, CLI: cli("daemons", "invite", d.Name),
		Lead: "One command in a terminal of that machine, as a user who may read and write its files."}, nil
}

// Progress is the query of the page that watches this daemon.
func (d *daemonSetup) Progress() string { return "?name=" + url.QueryEscape(d.Name) }

// daemonProgressPage says how far the daemon of a name has come, or without a name only who was refused. A POST also asks it for its
// content while none is listed: a directory appears only after the daemon has read it, and it begins to read when it is first asked.
func daemonProgressPage(v *visit) (*page, error) {
	d := daemonSetup{Name: v.value("name"), MayAdd: v.may(http.MethodPost, daemonInviteRoute)}
	var all []shape.Daemon
	if err := v.get("/daemons", &all); err != nil {
		return nil, err
	}
	d.MayAsk = v.may(http.MethodPost, path("daemons", "any", "inventory"))
	p := &page{View: "daemon-setup", Data: &d, Title: "Connect " + d.Name, CLI: cli("daemons", "list"), Crumbs: []link{{Label: "Daemons", URL: v.url("daemons")}}}
	var told shape.DaemonRefusals // a daemon's own page has the same field
	i := slices.IndexFunc(all, func(x shape.Daemon) bool { return d.Name != "" && x.Name == d.Name })
	if d.Name == "" {
		p.Title = "New daemons that were refused"
	}
	if i < 0 {
		err := v.get("/daemon-refusals", &told)
		d.Notes = told.Notes
		return p, err
	}
	d.Daemon, d.Online, d.Others = &all[i], all[i].Attached, len(all)-1
	if !d.Online {
		err := v.get(path("daemons", d.Daemon.ID), &told)
		d.Notes = told.Notes
		return p, err
	}
	q := shape.ResourcesQuery{Limit: 3}
	list := func() error { return v.get(apiQuery(path("daemons", d.Daemon.ID, "resources"), q), &d.Content) }
	if err := list(); err != nil || len(d.Content.Items) > 0 || v.Method != http.MethodPost {
		return p, err
	}
	var asked shape.InventoryQuery
	err := v.call(http.MethodPost, path("daemons", d.Daemon.ID, "inventory"), shape.InventoryRequest{Scope: "resources", Wait: new(2)}, &asked)
	if d.Unlisted = asked.Error.String(); fault.Is(err, fault.Unavailable) {
		d.Unlisted = fault.Message(err)
	} else if err != nil {
		return nil, err
	}
	return p, list()
}
