package server

import (
	"github.com/google/uuid"
	"github.com/rs/zerolog"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/notify"
	"signalbox/store"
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

func (p *archiveControl) clientLost(tx *store.Tx, d archive.DaemonRef, kind archive.AlertKind) error {
	if kind == archive.AlertContentRoot {
		return p.notify.Began(tx, notify.ContentRootConcern(d.ID, ""))
	}
	return p.notify.Began(tx, notify.TorrentClientConcern(d.ID, ""))
}

func (p *archiveControl) routeBroke(tx *store.Tx, r *route.Route) error {
	return p.notify.Began(tx, notify.RouteConcern(r.ID, r.Name))
}

func (p *archiveControl) routeFellBack(tx *store.Tx, r *route.Route) error {
	return p.notify.Began(tx, notify.FallBackConcern(r.ID, r.Name))
}
