package task

import (
	"slices"
	"time"

	"signalbox/appliance/agent"
	"signalbox/store"
)

// A solo pool announces a task, and acknowledges its message, only when the task has ended. If it is killed before that, the only
// trace is a message that stays reserved. The moment at which the message was taken tells which process may have it: one that
// fell silent just then.

// unannouncedFor is how long a message must have been reserved before the lack of a receipt means anything.
const unannouncedFor = time.Minute

// endedProcesses has when each process that ended without a shutdown was last heard.
type endedProcesses []time.Time

func (e *endedProcesses) add(w *streamWorker) {
	*e = slices.DeleteFunc(*e, func(heardAt time.Time) bool { return w.heardAt.Sub(heardAt) > forgetWorkerAfter })
	if !e.has(w) {
		*e = append(*e, w.heardAt)
	}
}

func (e *endedProcesses) has(w *streamWorker) bool { return slices.ContainsFunc(*e, w.heardAt.Equal) }

// followsSilence reports whether the message was taken just after a process was last heard.
func (r *reservation) followsSilence(heardAt time.Time) bool {
	return !r.seenAt.Before(heardAt) && r.seenAt.Sub(heardAt) <= takenWithin
}

// weighUnannounced returns the reserved tasks without a receipt whose process has ended. isUnexplained is set if there are others,
// which no online worker seems to be running either.
func (s *Stream) weighUnannounced(tx store.Reader) (abandoned []heldTask, isUnexplained bool, err error) {
	var ids []string
	for id, r := range s.reservations {
		if tx.Now().Sub(later(r.seenAt, s.peer.SessionStartedAt)) >= unannouncedFor {
			ids = append(ids, id)
		}
	}
	tasks, err := selectUnannounced(tx, s.peer.ProjectNo, ids)
	for _, t := range tasks {
		r := s.reservations[t.taskID]
		mayRun, isOnline := s.silentTakers(&r)
		isStored := t.no != 0 // Only a task-sent event can have told of it.
		switch {
		case isOnline:
		case isStored && !mayRun && s.takerHasEnded(&r):
			abandoned = append(abandoned, t.heldTask)
		default:
			isUnexplained = true
		}
	}
	return abandoned, isUnexplained, err
}

// silentTakers reports whether a process that is not known to have ended may be running the task, and whether one counts as online.
func (s *Stream) silentTakers(r *reservation) (exist, isOnline bool) {
	for _, w := range s.workers {
		if !w.isConcurrent && w.gone != agent.EndShutdown && r.followsSilence(w.heardAt) && !s.ended.has(w) {
			exist = true
			isOnline = isOnline || w.gone == ""
		}
	}
	return exist, isOnline
}

// takerHasEnded asks the broker too, because in a rolling restart a process finishes its task beside its successor.
func (s *Stream) takerHasEnded(r *reservation) bool {
	hasEnded := false
	for _, heardAt := range s.ended {
		if !r.followsSilence(heardAt) {
			continue
		}
		if s.consumers.showLifeOf(heardAt) {
			return false
		}
		hasEnded = true
	}
	return hasEnded
}

// HasUnexplainedReservation reports whether Redis keeps a task reserved of which it is not known whether a worker has it.
func (r *Router) HasUnexplainedReservation(projectNo int64) bool {
	return r.audienceOf(projectNo).hasUnexplainedReservation
}
