package job

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/decide"
	"signalbox/store"
)

// doubted reports whether the target was held, put right, or told to read again since a verification. Somebody may have
// mended its copy meanwhile, so the bytes are read anew however young the evidence is.
func (jt *jobTx) doubted(verified Proof) bool {
	return slices.ContainsFunc(jt.cmds, func(c command.Row) bool {
		return c.No > verified.CommandNo && c.Daemon.No == jt.row.TargetNo && (c.Kind == archive.ReconcileJob || c.Kind == archive.ExecuteStep)
	})
}

// askTarget has the target checked after the commit. The job's own time brings it up again should that be lost.
func (jt *jobTx) askTarget() {
	jt.row.RetryAt = jt.tx.Now().Add(putOff)
	e, no := jt.e, jt.row.No
	jt.tx.Hint(func() { e.ask(task{jobNo: no, kind: taskKept}) })
}

// checkTarget looks at the copy that stays and moves the job by what it finds (archive 10.2).
func (e *Engine) checkTarget(ctx context.Context, jobNo int64) error {
	var asked *jobTx
	var revision string
	var found *pb.ErrorDetail
	err := e.o.Store.View(ctx, func(tx store.Reader) (err error) {
		if asked, err = e.readByNo(tx, jobNo); err != nil {
			return err
		}
		if found, err = asked.lent(); err != nil {
			return err
		}
		proofs, err := asked.proofs()
		revision = proofs[pb.JobStep_JOB_STEP_VERIFY].Message.GetVerify().GetContentRevision()
		return err
	})
	if err != nil || !asked.view.AwaitsTargetCheck() {
		return err
	}
	var objection *pb.ErrorDetail
	if e.o.MayPurge != nil { // first, so that the proof of the last copy is the freshest
		if objection, err = e.o.MayPurge(ctx, jobNo); err != nil {
			return err
		}
	}
	if found == nil {
		if found, err = e.o.Preflight.CheckKept(ctx, asked.peers[asked.row.TargetNo], asked.row.Definition, revision); err != nil {
			return err
		}
	}
	if found == nil {
		found = objection
	}
	return e.change(ctx, "job_target_checked", jobNo, func(jt *jobTx) error {
		// A job that has moved meanwhile has asked for a check of its own, if it needs one.
		if !jt.view.AwaitsTargetCheck() || len(jt.cmds) != len(asked.cmds) {
			return nil
		}
		return jt.targetChecked(found, revision)
	})
}

// targetChecked asks for a hold last of all, since a policy can be disabled while the target is being checked. A copy that is
// lost matters more than a hold.
func (jt *jobTx) targetChecked(found *pb.ErrorDetail, revision string) error {
	hold, err := jt.heldByOrigin()
	if err != nil {
		return err
	}
	proofs, err := jt.proofs()
	if err != nil {
		return err
	}
	var ev decide.TargetChecked
	reread := found.GetDetails()[DetailReread] != ""
	switch lost := found != nil && !archive.Retryable(found.GetCode()) && !reread; {
	case lost:
	case hold.Permanent:
		found, ev.Unwanted = &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_CANCELLED, Message: "the trash is not purged: " + hold.Why}, true
	case hold.Why != "":
		found = &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_UNAVAILABLE, Retryable: true, Message: hold.Why}
	case reread, found == nil && predatesDiskReads(proofs[pb.JobStep_JOB_STEP_VERIFY].Message.GetVerify()):
		ev.Reread = true
	case found == nil:
		if err := jt.entry(EntryKept, jt.row.TargetNo, 0, map[string]any{"content_revision": revision}); err != nil {
			return err
		}
	}
	ev.Code = found.GetCode()
	return jt.advance(ev, cause{what: "the remaining copy was checked", detail: found})
}

// StopPurges stops the purges that rest on the copies of a daemon whose socket has closed.
func (e *Engine) StopPurges(ctx context.Context, link archive.Link) error {
	return e.update(ctx, "job_target_disconnected", func(tx *store.Tx) error {
		return e.withEach(tx, jobsAt, link.Daemon.No, func(jt *jobTx) error {
			if j := &jt.row; j.TargetNo != link.Daemon.No || j.RetainUntil.IsZero() || j.State != stateRunning && j.State != stateStalled {
				return nil
			}
			return jt.move(decide.TargetDisconnected{}, "the connection to the target has ended")
		})
	})
}

// alertPurge keeps the alert about a purge that is due and cannot begin: it is raised by a wait that needs a person or has
// lasted, and closed when the job gets on.
func (jt *jobTx) alertPurge(out decide.Outcome) error {
	j := &jt.row
	if !out.Job.RetentionOver {
		return nil
	}
	if !out.Job.PurgeDue() || j.State == stateManual || has[decide.Execute](out.Actions) {
		return jt.e.o.Daemons.ClearAlert(jt.tx, archive.AlertPurgeWaits, j.SourceNo, j.No)
	}
	why := j.WaitDetail
	switch j.Wait {
	case waitNone, waitRetention, waitReconcile:
		return nil
	case waitOffline:
		why = "there is no connection to " + jt.waitsFor(stateUnknown)
	case waitUnacked:
		why = "a command was never acknowledged"
	case waitOperator:
	default:
		if hold, err := jt.heldByOrigin(); err != nil {
			return err
		} else if hold.Code != "" {
			return jt.alarm(archive.AlertPurgeWaits, j.SourceNo,
				fmt.Sprintf("%s stays in the trash of daemon %s while %s", j.Title, jt.peers[j.SourceNo].Name, hold.Why))
		}
		if jt.tx.Now().Sub(j.RetainUntil) < retryPause.Cap || jt.purgeCameLate(out) {
			return nil
		}
	}
	return jt.alarm(archive.AlertPurgeWaits, j.SourceNo, fmt.Sprintf(
		"%s stays in the trash of daemon %s until the copy at daemon %s is verified again: %s", j.Title, jt.peers[j.SourceNo].Name,
		jt.peers[j.TargetNo].Name, strings.TrimSuffix(why, ".")))
}

// alertLastCopy raises the alert about a target that has lost its copy.
func (jt *jobTx) alertLastCopy(why string) error {
	j := &jt.row
	return jt.alarm(archive.AlertLastCopy, j.TargetNo, fmt.Sprintf(
		"the trash of daemon %s may hold the last copy of %s: %s. `signalbox jobs restore %s` restores it", jt.peers[j.SourceNo].Name, j.Title,
		strings.TrimSuffix(why, "."), j.ID))
}

// alarm raises an alert, and reports it if it is new.
func (jt *jobTx) alarm(kind archive.AlertKind, daemonNo int64, detail string) error {
	open, err := jobAlerted(jt.tx, kind, daemonNo, jt.row.No)
	if err != nil {
		return err
	}
	if err := jt.e.o.Daemons.RaiseAlert(jt.tx, kind, daemonNo, jt.row.No, detail); err != nil || open {
		return err
	}
	onAlert, id := jt.e.o.OnAlert, jt.row.ID
	jt.tx.AfterCommit(func() { onAlert(id, kind) })
	return nil
}

// purgeCameLate reports that a PURGE has just stopped to have the copy proven again. It does so after every long reading of the
// trash, and the next one goes on from there: nobody needs to be notified.
func (jt *jobTx) purgeCameLate(out decide.Outcome) bool {
	return out.Job.Code == pb.ErrorCode_ERROR_CODE_TIMEOUT && out.Job.Failures > jt.view.Failures
}
