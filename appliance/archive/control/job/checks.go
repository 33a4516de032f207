package job

import (
	"cmp"
	"context"
	"fmt"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// runChecks reserves what the job needs and has its preflight run, or has it wait for the job that is in the way.
func (jt *jobTx) runChecks() error {
	missing, holder, err := jt.claim()
	if err != nil {
		return err
	}
	words := ""
	if holder != nil {
		words = fmt.Sprintf("job %s holds the same content or destination", holder.Job)
	} else if words, err = jt.full(); err != nil {
		return err
	}
	if words != "" {
		detail := failure(pb.ErrorCode_ERROR_CODE_BUSY, words)
		return jt.advance(decide.ChecksFailed{Code: detail.Code, Wait: waitReserved}, cause{what: words, detail: detail})
	}
	for _, r := range missing {
		if err := jt.takeName(r); err != nil {
			return err
		}
	}
	if err := jt.joinAll(); err != nil {
		return err
	}
	e, no := jt.e, jt.row.No
	jt.tx.Hint(func() { e.ask(task{jobNo: no, kind: taskCheck}) })
	return nil
}

// full tells, when a daemon that is to take part has as many jobs as it can list at a registration, which (archive 3.3 check 4).
func (jt *jobTx) full() (string, error) {
	for _, role := range archive.Roles(jt.row.Operation) {
		no := jt.daemonOf(role)
		if jt.at(no) != nil {
			continue
		}
		if err := jt.know(no); err != nil {
			return "", err
		}
		peer := jt.peers[no]
		n, err := countJobsAt(jt.tx, no)
		if err != nil {
			return "", err
		}
		if most := int64(peer.Limits.GetMaxActiveCursors()); most > 0 && int64(n) >= most {
			return fmt.Sprintf("daemon %s takes part in %d jobs, which is its limit (archive.max_active_jobs)", peer.Name, n), nil
		}
	}
	return "", nil
}

func (jt *jobTx) daemonOf(role pb.ParticipantRole) int64 {
	if role == roleSource {
		return jt.row.SourceNo
	}
	return jt.row.TargetNo
}

// joinAll makes the daemons participants. A daemon knows nothing of a new job: it is decided.
func (jt *jobTx) joinAll() error {
	for _, role := range archive.Roles(jt.row.Operation) {
		if jt.part(role) != nil {
			continue
		}
		p, err := jt.join(jt.daemonOf(role), role)
		if err != nil {
			return err
		}
		p.Decided = jt.peers[p.DaemonNo].Generation
		if err := updateParticipant(jt.tx, p); err != nil {
			return err
		}
	}
	return jt.refresh()
}

// check runs the preflight of a job in PREFLIGHT and moves the job by its outcome. Nothing happens to a job that has moved
// meanwhile.
func (e *Engine) check(ctx context.Context, jobNo int64) error {
	var c Check
	ready := false
	err := e.o.Store.View(ctx, func(tx store.Reader) error {
		row, err := ByNo(tx, jobNo)
		if err != nil || row.State != statePreflight {
			return err
		}
		ready = true
		preview, _, err := previewOfJob(tx, row.No)
		c = Check{JobNo: row.No, Request: row.Request, PreviewNo: preview.No}
		if err == nil && row.ParentNo != 0 {
			c.Parent, c.Commit, err = ParentOf(tx, row.ParentNo)
		}
		return err
	})
	if err != nil || !ready {
		return err
	}
	out, err := e.o.Preflight.Check(ctx, c)
	if err != nil || ctx.Err() != nil { // if the process ends, the next one checks again
		return err
	}
	return e.checked(ctx, jobNo, out)
}

// checked moves a job by the outcome of its preflight.
func (e *Engine) checked(ctx context.Context, jobNo int64, out Outcome) error {
	return e.change(ctx, "job_checked", jobNo, func(jt *jobTx) error {
		if jt.row.State != statePreflight {
			return nil
		}
		if d := out.Error; d != nil {
			wait := waitNone
			if d.GetRetryable() {
				wait = cmp.Or(out.Wait, waitBackoff)
			}
			jt.view.Failures++ // only for the growing delay: a preflight is tried again as long as it takes
			return jt.advance(decide.ChecksFailed{Code: d.GetCode(), Wait: wait}, cause{what: "the preflight failed: " + d.GetMessage(), detail: d})
		}
		if words := jt.mismatch(out.Definition); words != "" {
			return fault.New(fault.Internal, "the definition of job %s: %s", jt.row.ID, words)
		}
		def := withIdentity(out.Definition, jt.row.ID, jt.tx.Now())
		jt.view.Failures = 0 // they were of the checks: the first step has its own
		return jt.advance(decide.ChecksPassed{Definition: archive.DefinitionDigest(def)}, cause{what: "the preflight passed", def: def})
	})
}

// mismatch tells what of a definition is not of this job.
func (jt *jobTx) mismatch(def *pb.JobDefinition) string {
	source, target := jt.peers[jt.row.SourceNo].ID.String(), jt.peers[jt.row.TargetNo].ID.String()
	switch {
	case def.GetOperation() != jt.row.Operation:
		return "it is of another operation"
	case def.GetSource().GetClientId() != source:
		return "its source is another daemon"
	case def.GetTargetClientId() != target:
		return "its target is another daemon"
	case def.GetPolicies() == nil:
		return "it has no policies"
	}
	return ""
}
