package job

import (
	"fmt"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/decide"
	"signalbox/store"
)

// MaySend implements command.Handler: a command of a job goes out once the job is decided at the daemon and nothing of
// archive 4.5 or 4.6 holds it back.
func (e *Engine) MaySend(tx store.Reader, link archive.Link, row command.Row) (bool, error) {
	jt, err := e.readByNo(tx, row.JobNo)
	if err != nil {
		return false, err
	}
	if why, err := jt.held(row); err != nil || why != "" {
		return false, err
	}
	// The row was decided under a generation; the connection must own that one.
	return decides(row.Kind) || jt.at(row.Daemon.No).Decided == link.Generation, nil
}

func (e *Engine) readByNo(tx store.Reader, jobNo int64) (*jobTx, error) {
	j, err := ByNo(tx, jobNo)
	if err != nil {
		return nil, err
	}
	return e.read(tx, j)
}

// decides tells the kinds that a decision is made with: they go before everything else.
func decides(k command.Kind) bool {
	return k == archive.ReconcileJob || k == archive.RequestJobSnapshot
}

// HeldBecause implements command.Explainer.
func (e *Engine) HeldBecause(rtx store.Reader, row command.Row) (string, error) {
	jt, err := e.readByNo(rtx, row.JobNo)
	if err != nil {
		return "", err
	}
	return jt.held(row)
}

// held tells in one sentence why a command that wants sending must not go now, "" when it may.
func (jt *jobTx) held(row command.Row) (string, error) {
	p, v := jt.at(row.Daemon.No), jt.view.Command(row.ID)
	if p == nil || v == nil {
		return "The daemon has no part in the job.", nil
	}
	if v.Status == decide.Parked { // asked by a person; the queue does not ask for these
		return "", nil
	}
	if !decide.MaySend(&jt.view, v) {
		return jt.heldWords(p), nil
	}
	if decides(row.Kind) {
		return "", nil
	}
	peer := jt.peers[p.DaemonNo]
	if row.Kind == archive.AssignJob && peer.Paused {
		return fmt.Sprintf("Two databases use the id of daemon %s: it gets no new jobs until one of them has been stable.",
			peer.Name), nil
	}
	undecided, err := jobUndecidedAt(jt.rtx, p.DaemonNo)
	if err != nil {
		return "", err
	}
	if undecided {
		return fmt.Sprintf("Not every job of daemon %s is reconciled since it registered.", peer.Name), nil
	}
	return jt.heldStep(row)
}

// heldStep is held for what a step needs beside.
func (jt *jobTx) heldStep(row command.Row) (string, error) {
	if row.Kind != archive.ExecuteStep {
		return "", nil
	}
	if why, err := jt.heldRemoval(row); err != nil || why != "" {
		return why, err
	}
	if jt.expired(row) {
		jt.e.ask(task{jobNo: jt.row.No, kind: taskExpire})
		return "The verification at the target is too old: it is repeated before the source is evicted.", nil
	}
	if jt.row.RouteNo == 0 {
		return "", nil
	}
	reconciled, err := jt.e.o.Routes.Reconciled(jt.rtx, jt.row.RouteNo)
	if err != nil {
		return "", err
	}
	if reconciled && (row.Step != pb.JobStep_JOB_STEP_TRANSFER || row.EverSent()) {
		return "", nil
	}
	ready, why, err := jt.e.o.Routes.Ready(jt.rtx, jt.row.RouteNo)
	switch {
	case err != nil:
		return "", err
	case !reconciled && why != "":
		return "The route of the job is not reconciled with the daemon: " + why + ".", nil
	case !reconciled:
		return "The route of the job is not reconciled with the daemon yet.", nil
	case ready:
		return "", nil
	}
	return "The route is not ready: " + why + ".", nil
}

// heldWords tells why decide.MaySend refuses.
func (jt *jobTx) heldWords(p *Participant) string {
	peer := jt.peers[p.DaemonNo]
	switch {
	case p.Decided == 0 || p.Decided != peer.Generation:
		return fmt.Sprintf("The job is not reconciled with daemon %s.", peer.Name)
	case jt.view.OldCopy && !jt.allRegistered():
		return "The server runs an older copy of its database: nothing is sent until every daemon of the job has registered."
	}
	return fmt.Sprintf("The job is %s.", stateText(jt.row.State))
}

func (jt *jobTx) allRegistered() bool {
	for _, role := range roles {
		if p := jt.view.Party(role); p != nil && !p.Registered {
			return false
		}
	}
	return true
}
