package attention

import (
	"cmp"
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
	"signalbox/store"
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
	daemons    []*daemonFacts
	policies   []*policy.Policy
	alerts     []registry.Alert // open, newest first
	routes     []route.View
	ownNames   []string // of the server's machine
	shortfalls map[int64]map[string]policy.Shortfall
}

// daemonFacts are zero for a daemon that is forgotten.
type daemonFacts struct {
	registry.Daemon
	away      copies.Away
	storage   registry.Alert // about its torrent client or roots; zero without one
	hasFailed bool           // it has said so when it left
	// directory is what it serves for a backup, and then also its Name, since its owner knows no other. It is zero otherwise.
	directory archive.Directory
}

func (v survey) readArchive() (*archiveFacts, error) {
	src, f := v.src.Archive, &archiveFacts{}
	// The alerts come first, or one that a heartbeat ends meanwhile would look dismissed beside the daemon's earlier state.
	var daemons []registry.Daemon
	var absentees map[int64]copies.Away
	var errs [7]error
	f.alerts, errs[0] = src.Daemons.Alerts(v.ctx, registry.AlertFilter{Limit: math.MaxInt32})
	daemons, errs[1] = src.Daemons.Daemons(v.ctx)
	f.policies, errs[2] = src.Policies.All(v.ctx)
	absentees, errs[3] = src.Policies.Absentees(v.ctx)
	f.routes, errs[4] = src.Routes.List(v.ctx, false)
	f.shortfalls, errs[5] = src.Policies.Shortfalls(v.ctx)
	f.ownNames, errs[6] = store.Get(v.ctx, v.src.Store, src.Backups.OwnNames)
	if err := cmp.Or(errs[:]...); err != nil {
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
	return f, nil
}

func (d *daemonFacts) serves(dir archive.Directory) { d.directory, d.Name = dir, dir.String() }

// machine names where a daemon runs, as far as that is known.
func (d *daemonFacts) machine() string { return cmp.Or(d.directory.Machine, d.Name) }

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
