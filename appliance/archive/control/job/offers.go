package job

import (
	"signalbox/appliance/archive/control/decide"
)

// Offer is something that a person can decide about a job now.
type Offer struct {
	Name   string     // retry, restore, cancel, or a Decision
	Barred decide.Bar // of the way out of a hold that is closed
	Daemon string     // that bars it; may be empty
}

// offers asks the state machine what it would take, so that no client has to know its rules.
func (jt *jobTx) offers(d Detail) (all []Offer) {
	takes := func(e decide.Event) bool {
		_, _, err := decide.Advance(jt.view, e)
		return err == nil
	}
	held := jt.row.State == stateManual
	if takes(decide.OperatorGrant{Attempts: 1}) && d.PurgeHold.Code == "" {
		all = append(all, Offer{Name: "retry"})
	}
	if jt.view.MayRestore() == nil && (held || jt.row.Restore == decide.NoRestore) || jt.row.mayUndo(d.UndoJob) == nil {
		all = append(all, Offer{Name: "restore"})
	}
	cancels := takes(decide.OperatorCancel{})
	if jt.row.EvictNo != 0 {
		_, err := jt.stoppableEvict()
		cancels = err == nil
	}
	if cancels {
		all = append(all, Offer{Name: "cancel"})
	}
	if !held {
		return all
	}
	resume := Offer{Name: string(Resume)}
	if jt.row.Restore == decide.NoRestore || jt.view.MayRestore() != nil { // else it goes on restoring, whatever the target has done
		resume.Barred, resume.Daemon = jt.resumeBar(d)
	}
	return append(all, resume, Offer{Name: string(Complete)}, Offer{Name: string(Abandon)})
}

// resumeBar adds to what the state machine refuses a daemon that says it cancels: it would refuse in its turn.
func (jt *jobTx) resumeBar(d Detail) (bar decide.Bar, daemon string) {
	bar, role := jt.view.ResumeBar()
	for _, s := range d.Participants {
		at := s.Reported.GetState()
		if s.Role == role || bar == "" && (at == stateCancelling || at == stateCancelled) {
			return decide.EndedAtDaemon, s.Peer.Name
		}
	}
	return bar, ""
}
