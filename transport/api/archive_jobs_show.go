package api

import (
	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func showPeer(p *job.Peer) *shape.JobPeer {
	if p.ID == uuid.Nil {
		return nil
	}
	return &shape.JobPeer{DaemonID: p.ID.String(), Name: p.Name, Online: p.Online}
}

func showProgress(j *job.Job) shape.JobProgress {
	out := shape.JobProgress{OverallFraction: float64(j.Permille) / 1000, MovedAt: instant(j.MovedAt)}
	p := j.Progress
	if p == nil {
		return out
	}
	if int64(archive.OverallPermille(j.Operation, j.Position, p.GetFractionComplete())) != int64(j.Permille) {
		return out // it is the end of the step before: the active one has told nothing yet
	}
	out.Fraction = p.GetFractionComplete()
	out.FilesTotal, out.FilesDone, out.BytesPerSecond = p.GetFilesTotal(), p.GetFilesDone(), p.GetBytesPerSecond()
	if b := p.GetBytes(); b.GetKnown() {
		total, done, allocatedTotal, allocatedDone := b.GetLogicalTotal(), b.GetLogicalDone(), b.GetAllocatedTotal(), b.GetAllocatedDone()
		out.BytesTotal, out.BytesDone, out.AllocatedTotal, out.AllocatedDone = &total, &done, &allocatedTotal, &allocatedDone
	}
	return out
}

func showJob(l *job.Listed) shape.Job {
	j := &l.Job
	out := shape.Job{ID: j.ID.String(), Operation: archive.Word(j.Operation), Title: j.Title, State: archive.Word(j.State), Source: showPeer(&l.Source),
		Target: showPeer(&l.Target), ParentID: idOrNull(l.Parent), Step: optional.Of(archive.Word(l.Step)), StepNumber: min(j.Position+1, l.Steps),
		Steps: l.Steps, Attempt: j.Attempt, Failures: j.Failures, Allowance: j.Allowance, Committed: j.Committed, Progress: showProgress(j),
		Error: showArchiveError(j.Error), Revision: j.Revision, Sequence: j.Sequence, Foreign: j.Placeholder,
		RetainUntil: instant(j.RetainUntil), CreatedBy: j.CreatedBy, CreatedAt: shape.Time(j.CreatedAt), StartedAt: instant(j.StartedAt),
		EndedAt: instant(j.EndedAt), Restore: optional.Of(j.Restore.String())}
	switch j.State {
	case pb.JobState_JOB_STATE_WAITING:
		out.Waiting = &shape.JobWait{Reason: archive.Word(j.Wait), Detail: j.WaitDetail, ReturnsTo: archive.Word(j.Kept), RetryAt: instant(j.RetryAt)}
	case pb.JobState_JOB_STATE_CANCELLING:
		out.Outcome = optional.Of(archive.Word(j.Outcome))
	}
	if h := l.PurgeHold; h.Code != "" {
		out.Waiting, out.Error = &shape.JobWait{Reason: h.Code, Detail: h.Why, ReturnsTo: archive.Word(j.Kept)}, nil
	}
	if s := l.Standstill; s != nil {
		out.Waiting = &shape.JobWait{Reason: s.Reason, Detail: s.Detail, ReturnsTo: out.State, RetryAt: instant(s.Until)}
		out.Progress.BytesPerSecond = 0
	}
	req := j.Request
	out.ResourceID, out.RouteID, out.EvictAfter, out.Refresh = req.ResourceID, idOrNull(req.Route), req.EvictAfter, req.Refresh
	out.Undoes = req.Undoes.Strings()
	out.Mend, out.EvictJobID = req.Mend != "", idOrNull(l.Evict)
	if l.Eviction != nil {
		eviction := showJob(l.Eviction)
		out.Move = new(eviction.AsMove())
	}
	out.Reason, out.BatchID, out.PolicyID = optional.Of(req.Origin.Reason), idOrNull(req.Origin.Batch), idOrNull(req.Origin.Policy)
	return out
}

func showParticipant(s *job.Side) shape.Participant {
	out := shape.Participant{Role: archive.Word(s.Role), DaemonID: s.Peer.ID.String(), Daemon: s.Peer.Name, Online: s.Peer.Online,
		State: archive.Word(s.State), Revision: s.Revision, Sequence: s.Sequence, ConfirmedRevision: s.ConfirmedRevision,
		ConfirmedSequence: s.ConfirmedSequence, Committed: s.Committed, CommitSHA256: s.CommitDigest, Assigned: s.Assigned,
		WoundDown: s.WoundDown, Closed: s.Closed, ReportedAt: instant(s.ReportedAt)}
	if s.Reported != nil {
		out.Reported = shape.Opaque{Value: showMessage(s.Reported)}
	}
	return out
}

func showStep(s *job.Step) shape.JobStep {
	out := shape.JobStep{Step: archive.Word(s.Step), Weight: s.Weight, State: string(s.State), Role: archive.Word(s.Role), Daemon: optional.Of(s.Daemon),
		Attempts: s.Attempts, Warning: s.Warning()}
	if s.Evidence != nil {
		out.Evidence = shape.Opaque{Value: showMessage(s.Evidence.Message)}
		out.EvidenceSHA, out.EvidenceFrom = optional.Of(s.Evidence.SHA256), instant(s.Evidence.At)
	}
	return out
}

func showArchiveDelivery(d *command.Delivery) shape.DaemonDelivery {
	return shape.DaemonDelivery{Attempt: d.Attempt, Generation: d.Generation, ClaimedAt: shape.Time(d.ClaimedAt),
		SentAt: instant(d.SentAt), AckedAt: instant(d.AckedAt), Outcome: string(d.Outcome),
		Reason: optional.Of(d.Reason)}
}

// showCommands shows every command of a job with its attempts, oldest first.
func showCommands(d *job.Detail) []shape.DaemonCommand {
	return each(d.Commands, func(s *job.Sent) shape.DaemonCommand {
		name := ""
		for i := range d.Participants {
			if d.Participants[i].DaemonNo == s.Daemon.No {
				name = d.Participants[i].Peer.Name
			}
		}
		return showDaemonCommand(&s.Row, name, s.Deliveries, s.Held)
	})
}

func showDaemonCommand(r *command.Row, daemon string, deliveries []command.Delivery, held string) shape.DaemonCommand {
	return shape.DaemonCommand{ID: r.ID.String(), Kind: r.Kind.String(), Step: optional.Of(archive.Word(r.Step)), StepAttempt: r.StepAttempt,
		DaemonID: r.Daemon.ID.String(), Daemon: daemon, State: string(r.State), Lease: archive.Word(r.Lease), SHA256: r.SHA256, Attempts: r.Attempts,
		Allowance: r.Allowance, Held: optional.Of(held), Error: showArchiveError(r.Ack.GetError()), IssuedAt: shape.Time(r.IssuedAt),
		FirstSentAt: instant(r.FirstSentAt), LastSentAt: instant(r.LastSentAt), AckedAt: instant(r.AckedAt),
		Deliveries: each(deliveries, showArchiveDelivery)}
}

func showExplained(x *job.Explanation) shape.ArchiveExplanation {
	return shape.ArchiveExplanation{Summary: x.Summary, Sentences: texts(x.Sentences), WaitsFor: x.WaitsFor, NextAction: x.NextAction}
}

// showOldVersions is nil until the job is committed or taken as completed: before that, a failure puts the old versions back.
// So does an undo.
func showOldVersions(d *job.Detail) *shape.OldVersions {
	if !d.Job.Committed && d.Job.State != pb.JobState_JOB_STATE_COMPLETED || d.UndoJob != uuid.Nil {
		return nil
	}
	for _, s := range d.Steps {
		if s.Evidence == nil {
			continue
		}
		if m := s.Evidence.Message.GetMaterialize(); m.GetFilesRetired() > 0 {
			return &shape.OldVersions{Daemon: d.Target.Name, Root: d.Definition.GetDestination().GetContentRootId(),
				Dir:   layout.TrashDir(d.Job.ID.String()),
				Files: m.GetFilesRetired(), Bytes: m.GetRetiredBytes()}
		}
	}
	return nil
}

func showOffer(o *job.Offer) shape.JobDecision {
	return shape.JobDecision{Name: o.Name, Barred: optional.Of(string(o.Barred)), Daemon: optional.Of(o.Daemon)}
}

func showDetail(d *job.Detail) shape.JobDetail {
	out := shape.JobDetail{Job: showJob(&d.Listed), PreviewID: idOrNull(d.Preview), Participants: each(d.Participants, showParticipant),
		StepList: each(d.Steps, showStep), Commands: showCommands(d), Alerts: each(d.Alerts, showAlert),
		Explanation: showExplained(&d.Explanation), Decisions: each(d.Offers, showOffer), OldVersions: showOldVersions(d)}
	out.UndoJobID = idOrNull(d.UndoJob)
	out.KeepsSource, out.CancelEffect = d.Intent == decide.Stopped, optional.Of(d.CancelEffect)
	if d.Definition != nil {
		out.Definition = shape.Opaque{Value: showMessage(d.Definition)}
	}
	out.Reservations = each(d.Reservations, func(r *job.Reservation) shape.Reservation { return shape.Reservation{Kind: r.Kind, Name: r.Name} })
	return out
}

func (a *API) showEntry(e *job.Entry) shape.JobEntry {
	return shape.JobEntry{Cursor: a.streamCursor(e.No), At: shape.Time(e.At), Event: e.Event, State: archive.Word(e.State),
		Daemon: optional.Of(e.Daemon), CommandID: idOrNull(e.CommandID), Detail: raw(e.Detail)}
}

// ended reports whether nothing more happens to a job by itself or by a person.
func ended(s pb.JobState) bool {
	return s == pb.JobState_JOB_STATE_COMPLETED || s == pb.JobState_JOB_STATE_FAILED || s == pb.JobState_JOB_STATE_CANCELLED
}
