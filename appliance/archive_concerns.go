package appliance

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/rs/zerolog"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/notify"
	"signalbox/store"
)

const (
	// maxConcerns is how many the status lists.
	maxConcerns = 100
	// failedFor is how long the status lists a failed job: unlike the other concerns, a failure never ends.
	failedFor = 24 * time.Hour
)

// jobPeople are told of jobs by notifications, and by the log where no rule is set.
type jobPeople struct {
	notify *notify.Service
	log    zerolog.Logger
}

// Tell implements job.People.
func (p jobPeople) Tell(tx *store.Tx, id uuid.UUID, alert archive.AlertKind, title, text string) error {
	tx.AfterCommit(func() { p.log.Warn().Stringer("job", id).Str("next", text).Msg(title) })
	return p.notify.ArchiveTrouble(tx, id, string(alert), title, text)
}

// Stopped implements job.People.
func (p jobPeople) Stopped(tx *store.Tx, s job.Stop) error {
	return p.notify.Began(tx, notify.JobConcern(s.ID, s.Title, s.Operation, s.Held))
}

// daemonWentOffline needs no grace of its own: the registry has waited for the offline threshold, also after a start.
func (p *archiveControl) daemonWentOffline(tx *store.Tx, no int64) error {
	d, err := registry.SelectDaemon(tx, no)
	if err != nil {
		return err
	}
	return p.notify.Began(tx, notify.DaemonConcern(d.ID, d.Name))
}

func (p *archiveControl) routeBroke(tx *store.Tx, r *route.Route) error {
	return p.notify.Began(tx, notify.RouteConcern(r.ID, r.Name))
}

func (p *archiveControl) concerns(ctx context.Context, now time.Time) (list []notify.Concern, err error) {
	for _, kind := range []archive.AlertKind{archive.AlertLastCopy, archive.AlertPurgeWaits} {
		alerts, err := p.daemons.Alerts(ctx, registry.AlertFilter{Kind: kind, Limit: maxConcerns + 1})
		if err != nil {
			return nil, err
		}
		for _, alert := range alerts {
			list = append(list, notify.AlertConcern(alert.JobID, string(kind), kind.Alarm()))
		}
	}
	daemons, err := p.daemons.Daemons(ctx)
	if err != nil {
		return nil, err
	}
	for _, d := range daemons {
		if !d.Online {
			list = append(list, notify.DaemonConcern(d.ID, d.Name))
		}
	}
	routes, err := p.routes.List(ctx, false)
	if err != nil {
		return nil, err
	}
	for _, r := range routes {
		if r.OutOfOrder() {
			list = append(list, notify.RouteConcern(r.ID, r.Name))
		}
	}
	stops, err := p.jobs.Stops(ctx, now.Add(-failedFor), maxConcerns+1)
	for _, s := range stops {
		list = append(list, notify.JobConcern(s.ID, s.Title, s.Operation, s.Held))
	}
	return list, err
}
