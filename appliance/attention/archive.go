package attention

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/attention/condition"
	"signalbox/appliance/kit/human"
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

func (v survey) purges(ctx context.Context) error {
	for _, c := range []*condition.Condition{condition.LastCopy, condition.PurgeWaits} {
		alerts, err := v.alerts(ctx, c)
		if err != nil {
			return err
		}
		for _, a := range alerts {
			v.add(c, Concern{Key: c.Name + "-" + a.JobID.String(), ID: a.JobID, Name: a.JobTitle, Detail: a.Detail, Since: a.RaisedAt})
		}
	}
	return nil
}

// alerts reads a condition that the registry stores under the same name.
func (v survey) alerts(ctx context.Context, c *condition.Condition) ([]registry.Alert, error) {
	return v.src.Archive.Daemons.Alerts(ctx, registry.AlertFilter{Kind: archive.AlertKind(c.Name), Limit: maxConcerns + 1})
}

func (v survey) jobs(ctx context.Context) error {
	stops, err := v.src.Archive.Jobs.Stops(ctx, v.src.Clock.Now().Add(-overFor), maxConcerns+1)
	for _, stop := range stops {
		c := condition.JobFailed
		if stop.Held {
			c = condition.JobHeld
		}
		v.add(c, Concern{ID: stop.ID, Name: stop.Title, Detail: stop.Why, Since: stop.Since})
	}
	return err
}

func (v survey) policies(ctx context.Context) error {
	unmet, err := v.src.Archive.Policies.Unmet(ctx)
	for _, p := range unmet {
		row, open := condition.PolicyUnmet, p.OpenTroubles()
		for _, kind := range slices.Sorted(maps.Keys(open)) {
			t := open[kind]
			v.add(row, Concern{Key: strings.TrimSuffix(row.Kind+"-"+p.ID.String()+"-"+string(kind), "-"), Title: row.TitleOf(p.ID) + kind.Suffix(),
				ID: p.ID, Name: p.Name, Detail: t.Why, Count: int64(t.Count), Since: t.Since})
		}
	}
	return err
}

func (v survey) policiesToReview(ctx context.Context) error {
	list, err := v.src.Archive.Policies.ToReview(ctx)
	for _, p := range list {
		switch {
		case !p.InterruptedAt.IsZero():
			v.add(condition.PolicyInterrupted, Concern{Key: "interrupted-" + p.ID.String(), ID: p.ID, Name: p.Name, Since: p.InterruptedAt,
				Detail: "enable it again, or disable it to confirm that it stays off"})
		case p.Enabled:
			v.add(condition.PolicyIgnoresIcon, Concern{Key: "icon-" + p.ID.String(), ID: p.ID, Name: p.Name, Detail: policy.IconAdvice})
		}
	}
	return err
}

func (v survey) backlogs(ctx context.Context) error {
	list, err := v.src.Archive.Policies.Behind(ctx)
	for _, b := range list {
		v.add(condition.PolicyBehind, Concern{Key: "behind-" + b.ID.String(), ID: b.ID, Name: b.Name, Count: int64(b.Count), Since: b.Since,
			Detail: human.Plural(b.Count, "piece of content waits for a copy", "pieces of content wait for a copy")})
	}
	return err
}

func (v survey) unkeptCopies(ctx context.Context) error {
	list, err := v.src.Archive.Policies.Unkept(ctx)
	for _, u := range list {
		v.add(condition.PolicyMissing, Concern{Key: "unkept-" + u.Daemon.String(), ID: u.Daemon, Name: u.Name, Count: u.Copies, Since: u.Since,
			Detail: "if the server's database was lost, restore its backup, or create the policies again: they adopt the copies"})
	}
	return err
}

func (v survey) batches(ctx context.Context) error {
	setbacks, err := v.src.Archive.Batches.Setbacks(ctx, v.src.Clock.Now().Add(-overFor), maxConcerns+1)
	for _, s := range setbacks {
		n := int64(s.Failed)
		v.add(condition.BatchFailed, Concern{ID: s.ID, Name: s.Title, Detail: human.Plural(n, "item has failed", "items have failed"),
			Count: n, Since: s.At})
	}
	return err
}

func (v survey) daemons(ctx context.Context) error {
	daemons, err := v.src.Archive.Daemons.Daemons(ctx)
	if err != nil {
		return err
	}
	absentees, err := v.src.Archive.Policies.Absentees(ctx)
	for _, d := range daemons {
		switch away := absentees[d.No]; {
		case away.Allowed == 0 && !d.Online:
			v.add(condition.DaemonOffline, Concern{ID: d.ID, Name: d.Name, Since: d.OfflineAt})
		case away.Allowed > 0 && !away.Since.IsZero() && !away.Excused(v.src.Clock.Now()):
			v.add(condition.AwayTooLong, Concern{Key: "away-" + d.ID.String(), ID: d.ID, Name: d.Name, Since: away.Since,
				Detail: "it may be away for " + human.FlooredSpan(away.Allowed)})
		}
		if d.Paused { // also while it is offline, or each return would notify again
			v.add(condition.DaemonPaused, Concern{ID: d.ID, Name: d.Name, Detail: "two databases use its id", Since: d.EpochSince})
		}
	}
	return err
}

// torrentClients leaves out the daemons that are offline, whose last report may no longer be true.
func (v survey) torrentClients(ctx context.Context) error {
	daemons, err := v.src.Archive.Daemons.Daemons(ctx)
	if err != nil {
		return err
	}
	absentees, err := v.src.Archive.Policies.Absentees(ctx)
	if err != nil {
		return err
	}
	for c, prefix := range map[*condition.Condition]string{condition.TorrentClient: "client-", condition.ContentRoot: "root-"} {
		alerts, err := v.alerts(ctx, c)
		if err != nil {
			return err
		}
		for _, d := range daemons {
			i := slices.IndexFunc(alerts, func(a registry.Alert) bool { return a.DaemonNo == d.No })
			if i >= 0 && d.Online && (c != condition.ContentRoot || absentees[d.No].Allowed == 0) {
				v.add(c, Concern{Key: prefix + d.ID.String(), ID: d.ID, Name: d.Name, Detail: alerts[i].Detail, Since: alerts[i].RaisedAt})
			}
		}
	}
	return nil
}

func (v survey) routes(ctx context.Context) error {
	routes, err := v.src.Archive.Routes.List(ctx, false)
	if err != nil {
		return err
	}
	away, err := v.src.Archive.Policies.Absentees(ctx)
	for _, r := range routes {
		quarantined := quarantinedSide(&r)
		switch {
		case away[r.Source.Ref.No].Disk && !r.Failed():
		case r.OutOfOrder():
			v.add(condition.RouteBroken, Concern{ID: r.ID, Name: r.Name, Detail: r.Error.GetMessage(), Since: r.UpdatedAt})
		case quarantined != nil:
			v.add(condition.RouteQuarantined, Concern{ID: r.ID, Name: r.Name, Detail: quarantined.Quarantine, Since: quarantined.UpdatedAt})
		case r.FallenBack() != "":
			v.add(condition.RouteFallback, Concern{ID: r.ID, Name: r.Name, Detail: r.FallenBack(), Since: r.TargetSide.UpdatedAt})
		}
	}
	return err
}

// quarantinedSide leaves out a daemon that is offline, which cannot send the history that would end the quarantine.
func quarantinedSide(r *route.View) *route.Side {
	switch {
	case r.SourceSide != nil && r.SourceSide.Quarantined && r.Source.Online:
		return r.SourceSide
	case r.TargetSide != nil && r.TargetSide.Quarantined && r.Target.Online:
		return r.TargetSide
	}
	return nil
}

func (v survey) corruptCopies(ctx context.Context) error {
	list, err := v.src.Archive.Copies.Rotten(ctx, maxConcerns+1)
	for _, content := range list {
		for _, x := range content.Copies {
			if x.Damaged == 0 {
				continue
			}
			label := content.Name
			files := archive.RottenFiles(x.Report)
			if len(files) > 0 {
				label = copies.FileName(files[0])
			}
			v.add(condition.CopyCorrupt, Concern{Key: "rot-" + uuid.NewSHA1(x.DaemonID, []byte(x.ResourceID)).String(), ID: x.DaemonID,
				Name: label + " at " + x.Daemon, Detail: x.RotText(), Next: "signalbox copies show " + content.ShortKey(),
				Count: int64(x.Damaged), Since: x.DamagedSince})
		}
	}
	return err
}

// absences finds lost content and missing files. They are summed up by daemon, because one accident can take thousands.
func (v survey) absences(ctx context.Context) error {
	sums, err := v.src.Archive.Copies.Alerts(ctx)
	for _, s := range sums {
		if s.Repeated {
			continue
		}
		label := inventory.NameOf(s.First)
		if s.Count > 1 {
			label += fmt.Sprintf(" and %d more", s.Count-1)
		}
		label += " at " + s.Daemon
		row, title, prefix := condition.Absence(s.Alert == copies.AlertLost, s.Restore != uuid.Nil)
		c := Concern{Key: prefix + s.DaemonID.String(), ID: s.DaemonID, Name: label, Title: title, Detail: label, Count: s.Count, Since: s.Since}
		if s.Count == 1 && s.Restore != uuid.Nil {
			c.Next = "signalbox jobs restore " + s.Restore.String()
		}
		v.add(row, c)
	}
	return err
}
