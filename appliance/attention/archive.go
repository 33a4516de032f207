package attention

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/condition"
	"signalbox/appliance/notify"
)

// Archive are the services of the archive plane.
type Archive struct {
	Daemons   *registry.Registry
	Routes    *route.Routes
	Jobs      *job.Engine
	Copies    *copies.Service
	Batches   *batch.Queue
	Policies  *policy.Service
	Backups   *backups.Service
	Inventory *inventory.Inventory
}

// archiveFacts are read once for all finders and enders of a check.
type archiveFacts struct {
	daemons  []*daemonFacts
	policies []*policy.Policy
	alerts   []registry.Alert // open, newest first

	// These are read by the first who needs them.
	routes     []route.View
	shortfalls map[int64]map[string]policy.Shortfall
}

// daemonFacts are zero for a daemon that is forgotten.
type daemonFacts struct {
	registry.Daemon
	away      copies.Away
	storage   registry.Alert  // about its torrent client or roots; zero without one
	hasFailed bool            // it has said so when it left
	outages   []notify.CaseID // of rootOutages, which reads them
	// directory is what it serves for a backup, and then also its Name, since its owner knows no other. It is zero otherwise.
	directory archive.Directory
}

func (v survey) archiveFacts(ctx context.Context) (*archiveFacts, error) {
	if v.found.archive != nil {
		return v.found.archive, nil
	}
	src, f := v.src.Archive, &archiveFacts{}
	// The alerts come first, or one that a heartbeat ends meanwhile would look dismissed beside the daemon's earlier state.
	alerts, err := src.Daemons.Alerts(ctx, registry.AlertFilter{Limit: math.MaxInt32})
	if err != nil {
		return nil, err
	}
	f.alerts = alerts
	daemons, err := src.Daemons.Daemons(ctx)
	if err != nil {
		return nil, err
	}
	f.policies, err = src.Policies.All(ctx)
	if err != nil {
		return nil, err
	}
	absentees, err := src.Policies.Absentees(ctx)
	if err != nil {
		return nil, err
	}
	for _, d := range daemons {
		f.daemons = append(f.daemons, &daemonFacts{Daemon: d, away: absentees[d.No]})
	}
	for _, p := range f.policies {
		if b := p.Rule.Backup; b != nil {
			f.daemonByID(p.Rule.Source).serves(b.From)
			f.daemonByID(p.Rule.On[0].Daemon).serves(b.To)
		}
	}
	for _, a := range f.alerts {
		if a.Kind == archive.AlertTorrentClient || a.Kind == archive.AlertContentRoot {
			f.daemon(a.DaemonNo).storage = a
		} else if a.Kind == archive.AlertDaemonFailed {
			f.daemon(a.DaemonNo).hasFailed = true
		}
	}
	v.found.archive = f
	return f, nil
}

func (d *daemonFacts) serves(dir archive.Directory) { d.directory, d.Name = dir, dir.String() }

// machine names where a daemon runs, as far as that is known.
func (d *daemonFacts) machine() string { return cmp.Or(d.directory.Machine, d.Name) }

// withArchive gives a finder the facts.
func withArchive(find func(survey, context.Context, *archiveFacts) error) func(survey, context.Context) error {
	return func(v survey, ctx context.Context) error {
		f, err := v.archiveFacts(ctx)
		if err != nil {
			return err
		}
		return find(v, ctx, f)
	}
}

func (f *archiveFacts) daemon(no int64) *daemonFacts {
	return firstOrZero(f.daemons, func(d *daemonFacts) bool { return d.No == no })
}

func (f *archiveFacts) daemonByID(id uuid.UUID) *daemonFacts {
	return firstOrZero(f.daemons, func(d *daemonFacts) bool { return d.ID == id })
}

func (f *archiveFacts) policy(id uuid.UUID) *policy.Policy {
	return firstOrZero(f.policies, func(p *policy.Policy) bool { return p.ID == id })
}

func firstOrZero[T any](list []*T, fits func(*T) bool) *T {
	if i := slices.IndexFunc(list, fits); i >= 0 {
		return list[i]
	}
	return new(T)
}

func (v survey) allRoutes(ctx context.Context, f *archiveFacts) (_ []route.View, err error) {
	if f.routes == nil {
		f.routes, err = v.src.Archive.Routes.List(ctx, false)
	}
	return f.routes, err
}

func (v survey) shortfalls(ctx context.Context, f *archiveFacts, p *policy.Policy) (_ map[string]policy.Shortfall, err error) {
	if f.shortfalls == nil {
		f.shortfalls, err = v.src.Archive.Policies.Shortfalls(ctx)
	}
	return f.shortfalls[p.No], err
}

// outagesAt names the cases that keep these daemons from working.
func (f *archiveFacts) outagesAt(numbers ...int64) (causes []notify.CaseID) {
	for _, no := range numbers {
		if d := f.daemon(no); d.No != 0 {
			causes = append(causes, caseOf(condition.DaemonOffline, d.ID), caseOf(condition.DaemonPaused, d.ID), caseOf(condition.DaemonVersion, d.ID))
			causes = append(causes, d.storageOutages()...)
		}
	}
	return causes
}

// labelledAs keeps the name that rules for one trigger have always had in front of the title.
func labelledAs(label string) func(*notify.Occurrence) {
	return func(o *notify.Occurrence) { o.Label = label }
}
