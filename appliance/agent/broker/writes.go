package broker

import (
	"context"
	"strings"
	"time"
)

// Writes is what a broker's own figures say about new tasks. RabbitMQ tells only those who publish.
type Writes string

// The values. All but the first three are refusals.
const (
	WritesUnknown  Writes = ""
	WritesAccepted Writes = "accepted"
	// WritesNearlyFull neither begins nor ends a refusal for lack of memory, since a full broker hovers around its limit.
	WritesNearlyFull Writes = "nearly_full"
	WritesFull       Writes = "full"
	WritesUnsaved    Writes = "unsaved"
	WritesReadOnly   Writes = "read_only"
	WritesBlocked    Writes = "blocked"
)

var refusals = map[Writes]string{
	WritesFull:     "Redis is out of memory. Free some, or raise its maxmemory.",
	WritesUnsaved:  "Redis cannot save to its disk. Look for a full disk or a wrong permission in its log.",
	WritesReadOnly: "Redis is a read-only replica. Point the application at the master, or promote the replica.",
	WritesBlocked:  "RabbitMQ blocks publishers because it is low on memory or disk space. `rabbitmq-diagnostics alarms` says which.",
}

// Refusal says why the broker refuses new tasks, in sentences; "" if it is not known to.
func (w Writes) Refusal() string { return refusals[w] }

// Intake is whether a broker took new tasks when it was last read.
type Intake struct {
	Writes        Writes    `json:"writes,omitzero"`
	RefusingSince time.Time `json:"refusing_since,omitzero"`
	IsPartial     bool      `json:"partly_checked,omitzero"` // some refusals would not show
}

// after returns the state that follows from a successful read.
func (i Intake) after(w Writes, now time.Time) Intake {
	switch {
	case w == WritesNearlyFull && i.Writes == WritesFull:
		return i
	case w.Refusal() == "":
		return Intake{Writes: w}
	case i.RefusingSince.IsZero():
		return Intake{Writes: w, RefusingSince: now}
	}
	return Intake{Writes: w, RefusingSince: i.RefusingSince}
}

// MayHideRefusal reports whether the broker is read, and could refuse new tasks unnoticed.
func (b *Broker) MayHideRefusal() bool {
	return b.Error == "" && (b.Writes == WritesUnknown || b.IsPartial)
}

const (
	alarmsNeedEvents = "Memory and disk alarms are detected only while Celery's events are turned on."
	alarmsNeedRights = `Memory and disk alarms could not be checked. For that, the user needs configure, write and read on ^celeryev\.signalbox\.`
)

// checkAlarms completes a reading of RabbitMQ. Workers' events show that it takes messages, so the server publishes only without them.
func (s *Service) checkAlarms(ctx context.Context, reader Reader, b *Broker, r *Reading) {
	warning := alarmsNeedEvents
	switch {
	case !b.Events:
	case b.Writes != WritesBlocked && s.o.Router.HearsWorkers(b.ProjectNo):
		r.Writes = WritesAccepted
	default:
		r.Writes, warning = reader.TryPublishing(ctx), alarmsNeedRights
	}
	if r.Writes == WritesUnknown {
		r.Warning = strings.TrimSpace(r.Warning + " " + warning)
	}
}
