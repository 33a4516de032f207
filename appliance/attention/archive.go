package attention

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

// Archive are the services of the archive plane.
type Archive struct {
	Daemons  *registry.Registry
	Routes   *route.Routes
	Jobs     *job.Engine
	Copies   *copies.Service
	Batches  *batch.Queue
	Policies *policy.Service
}

// ofArchive tells a caller who may read the status but not the archive no more than a notification would.
func (s *Service) ofArchive(ctx context.Context, q Query, l *List) error {
	a, named := s.src.Archive, q.reads("archive", nil)
	if a == nil || !named && !q.reads("home", nil) {
		return nil
	}
	add := func(c Concern) {
		if !named {
			c.Name, c.Detail = "", ""
		}
		l.add(c)
	}
	for _, kind := range []archive.AlertKind{archive.AlertLastCopy, archive.AlertPurgeWaits} {
		alerts, err := a.Daemons.Alerts(ctx, registry.AlertFilter{Kind: kind, Limit: maxConcerns + 1})
		if err != nil {
			return err
		}
		for _, alert := range alerts {
			c := told(notify.AlertConcern(alert.JobID, alert.JobTitle, kind.Alarm()), AtRisk, alert.RaisedAt, alert.Detail)
			c.Key = string(kind) + "-" + alert.JobID.String()
			if kind == archive.AlertPurgeWaits {
				c.Level = Held
			}
			add(c)
		}
	}
	if err := a.rot(ctx, named, add); err != nil {
		return err
	}
	if err := a.absences(ctx, named, add); err != nil {
		return err
	}
	if err := a.machines(ctx, add); err != nil {
		return err
	}
	if err := a.queue(ctx, s.src.Clock.Now().Add(-overFor), add); err != nil {
		return err
	}
	stops, err := a.Jobs.Stops(ctx, s.src.Clock.Now().Add(-overFor), maxConcerns+1)
	for _, stop := range stops {
		c := told(notify.JobConcern(stop.ID, stop.Title, stop.Operation, stop.Held), Failing, stop.Since, stop.Why)
		if stop.Held {
			c.Level = Held
		}
		add(c)
	}
	return err
}

// queue finds the policies that cannot be met, and the batches that have finished with failures since the time.
func (a *Archive) queue(ctx context.Context, since time.Time, add func(Concern)) error {
	unmet, err := a.Policies.Unmet(ctx)
	if err != nil {
		return err
	}
	for _, p := range unmet {
		c := told(notify.PolicyConcern(p.ID, p.Name), Held, p.UnmetSince, p.UnmetWhy)
		c.Count = int64(p.Unmet)
		add(c)
	}
	setbacks, err := a.Batches.Setbacks(ctx, since, maxConcerns+1)
	for _, s := range setbacks {
		c := told(notify.BatchConcern(s.ID, s.Title), Failing, s.At, human.Plural(int64(s.Failed), "item has failed", "items have failed"))
		c.Count = int64(s.Failed)
		add(c)
	}
	return err
}

// machines finds the daemons and routes that do not work.
func (a *Archive) machines(ctx context.Context, add func(Concern)) error {
	daemons, err := a.Daemons.Daemons(ctx)
	if err != nil {
		return err
	}
	clients, err := a.Daemons.Alerts(ctx, registry.AlertFilter{Kind: archive.AlertTorrentClient, Limit: maxConcerns + 1})
	if err != nil {
		return err
	}
	roots, err := a.Daemons.Alerts(ctx, registry.AlertFilter{Kind: archive.AlertContentRoot, Limit: maxConcerns + 1})
	if err != nil {
		return err
	}
	for _, d := range daemons {
		if i := slices.IndexFunc(roots, func(a registry.Alert) bool { return a.DaemonNo == d.No }); i >= 0 && d.Online {
			c := told(notify.ContentRootConcern(d.ID, d.Name), Failing, roots[i].RaisedAt, roots[i].Detail)
			c.Key = "root-" + d.ID.String()
			add(c)
		}
		if i := slices.IndexFunc(clients, func(a registry.Alert) bool { return a.DaemonNo == d.No }); i >= 0 && d.Online {
			c := told(notify.TorrentClientConcern(d.ID, d.Name), Failing, clients[i].RaisedAt, clients[i].Detail)
			c.Key = "client-" + d.ID.String()
			add(c)
		}
		c := told(notify.DaemonConcern(d.ID, d.Name), Waiting, d.OfflineAt, "")
		switch {
		case !d.Online:
			add(c)
		case d.Paused:
			c.Kind, c.Level, c.Since = DaemonPaused, Held, d.EpochSince
			c.Title, c.Detail = "archive daemon "+d.ID.String()[:8]+" gets no new jobs", "two databases use its id"
			add(c)
		}
	}
	routes, err := a.Routes.List(ctx, false)
	for _, r := range routes {
		if r.OutOfOrder() {
			add(told(notify.RouteConcern(r.ID, r.Name), Failing, r.UpdatedAt, r.Error.GetMessage()))
		} else if how := r.FallenBack(); how != "" {
			add(told(notify.FallBackConcern(r.ID, r.Name), Waiting, r.TargetSide.UpdatedAt, how))
		}
	}
	return err
}

// rot finds the copies with rotten files.
func (a *Archive) rot(ctx context.Context, named bool, add func(Concern)) error {
	list, err := a.Copies.Rotten(ctx, maxConcerns+1)
	for _, content := range list {
		for _, x := range content.Copies {
			if x.Damaged == 0 {
				continue
			}
			label := content.Name
			if files := archive.RottenFiles(x.Report); len(files) > 0 {
				label = copies.FileName(files[0])
			}
			c := told(notify.RotConcern(x.DaemonID, label+" at "+x.Daemon), AtRisk, x.DamagedSince, x.RotText())
			c.Key, c.Count = "rot-"+uuid.NewSHA1(x.DaemonID, []byte(x.ResourceID)).String(), int64(x.Damaged)
			if named {
				c.Next = "signalbox copies show " + content.ShortKey()
			}
			add(c)
		}
	}
	return err
}

// absences finds lost content and missing files. They are summed up by daemon, because one accident can take thousands.
func (a *Archive) absences(ctx context.Context, named bool, add func(Concern)) error {
	sums, err := a.Copies.Alerts(ctx)
	for _, s := range sums {
		if s.Repeated {
			continue
		}
		label := inventory.NameOf(s.First)
		if s.Count > 1 {
			label += fmt.Sprintf(" and %d more", s.Count-1)
		}
		label += " at " + s.Daemon
		concern := notify.AbsenceConcern(s.DaemonID, label, s.Alert == copies.AlertLost, s.Restore != uuid.Nil)
		c := told(concern, AtRisk, s.Since, label)
		c.Key, c.Count = concern.Group+s.DaemonID.String(), s.Count
		if named && s.Count == 1 && s.Restore != uuid.Nil {
			c.Next = "signalbox jobs restore " + s.Restore.String()
		}
		add(c)
	}
	return err
}
