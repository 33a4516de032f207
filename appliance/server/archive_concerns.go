package server

import (
	"github.com/google/uuid"
	"github.com/rs/zerolog"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/condition"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// jobPeople are told of jobs by notifications, and by the log where no rule is set.
type jobPeople struct {
	notify *notify.Service
	log    zerolog.Logger
}

// Tell implements job.People. The alerts that it gets have rows of the same name.
func (p jobPeople) Tell(tx *store.Tx, id uuid.UUID, alert archive.AlertKind, text string) error {
	row := condition.Named(string(alert))
	tx.AfterCommit(func() { p.log.Warn().Stringer("job", id).Str("next", text).Msg(row.Title) })
	o := notify.ServerTrouble(row, text)
	o.Links["alert"], o.Links["job_id"] = row.Name, id.String()
	return p.notify.Began(tx, o)
}

// Stopped implements job.People.
func (p jobPeople) Stopped(tx *store.Tx, s job.Stop) error {
	row := condition.JobFailed
	if s.Held {
		row = condition.JobHeld
	}
	o := labelled(row, s.ID, s.Title)
	o.Name = s.Operation
	return p.notify.Began(tx, o)
}

// labelled is the occurrence of a condition, with the name that only readers of the archive get.
func labelled(row *condition.Condition, id uuid.UUID, label string) notify.Occurrence {
	o := notify.About(row, id)
	o.Label = label
	return o
}

// daemonWentOffline needs no grace of its own: the registry has waited for the offline threshold, also after a start.
func (p *archiveControl) daemonWentOffline(tx *store.Tx, no int64) error {
	d, err := registry.SelectDaemon(tx, no)
	if err != nil {
		return err
	}
	if away, err := copies.Absentees(tx); err != nil || away[no].Allowed > 0 && away[no].InUse {
		return err
	}
	return p.notify.Began(tx, labelled(condition.DaemonOffline, d.ID, d.Name))
}
