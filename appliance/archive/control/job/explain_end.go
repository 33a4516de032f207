package job

import (
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/term"
)

func (x *telling) manual(lastCopy bool) {
	x.NextAction = x.adviceManual(x.d)
	x.Summary, x.awaited = term.Say("The job is held: %s cannot resolve it, and neither side cleans anything up.", server), "a person"
	switch {
	case x.row.Restore == decide.Restoring:
		x.Summary = term.Say("The job is held: the content could not be restored. Nothing is purged.")
		return
	case x.view.Code == pb.ErrorCode_ERROR_CODE_CANCELLED && x.view.Step() == pb.JobStep_JOB_STEP_PURGE:
		x.Summary = term.Say("The job is held: its purge was cancelled. Restore the content, or resume the job to purge it.")
		return
	case lastCopy:
		x.Summary = term.Say("The job is held: the copy at the target is missing or changed, so the trash may hold the last one.")
		return
	case x.row.Operation == pb.JobOperation_JOB_OPERATION_EVICT && blamesChangedFile(x.d.Error):
		x.Summary = term.Say("The job is held: a file at the source differs from the copy, and purging it would lose the changes.")
		return
	}
	for _, s := range x.d.Participants {
		words := "not committed"
		if s.Committed {
			words = "committed"
		}
		if s.Reported == nil {
			x.sayAs(term.CodeSide, "Daemon %s (%s): %s has recorded it as %s; it has reported no cursor.",
				s.Peer.Name, roleText(s.Role), server, words)
			continue
		}
		x.sayAs(term.CodeSide, "Daemon %s (%s): %s has recorded it as %s; it reported %s at revision %d, event %d, %s.",
			s.Peer.Name, roleText(s.Role), server, words,
			stateText(s.Reported.GetState()), s.Reported.GetRevision(), s.Reported.GetLastEventSequence(),
			map[bool]string{true: "committed", false: "not committed"}[s.Reported.GetCommitted()])
	}
}

// adviceManual is for a held job. What would be refused is not offered.
func (jt *jobTx) adviceManual(d Detail) term.Sentence {
	bar, _ := jt.resumeBar(d)
	resumes, id := bar == "", jt.row.ID.String()
	switch restores := jt.view.MayRestore() == nil; {
	case restores && jt.row.Restore != decide.NoRestore && jt.view.Code == pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE:
		return jt.does("The missing files are not in the trash. End the job: %s. Then transfer the content back from the target.",
			"jobs resolve", id,
			"--abandon --reason 'WHY'").Then(jt.does(" Or put the files in their place yourself, then: %s.", "jobs restore"))
	case restores && jt.row.Restore != decide.NoRestore:
		return jt.does("Fix what blocks the restore, then: %s.", "jobs restore").
			Then(jt.does(" Or end the job and leave every file where it is: %s.", "jobs resolve", id, "--abandon --reason 'WHY'"))
	case restores && resumes:
		return jt.does("Restore the content at the source: %s.", "jobs restore").Then(jt.does(" Or fix the cause, then resume the "+
			"eviction: %s; --complete or --abandon instead of --resume end it and leave the trash to you.", "jobs resolve", id, "--resume --reason 'WHY'"))
	}
	if !resumes {
		return jt.does("Check the content on both sides, then decide: %s, or --complete instead of --abandon if the job's work is done.",
			"jobs resolve", id, "--abandon --reason 'WHY'")
	}
	return jt.does("Check the content on both sides, then decide: %s, or --complete or --abandon instead of --resume.",
		"jobs resolve", id, "--resume --reason 'WHY'")
}

// adviceFailed is how a job is made anew. policy is the enabled one that has made it, or "".
func (jt *jobTx) adviceFailed(d Detail, policy string) term.Sentence {
	if jt.row.Placeholder {
		return term.Say("Check the daemon's own directories for files of the job.")
	}
	asked := d.Request
	if len(asked.Undoes) > 0 {
		return jt.does("Fix the cause, then undo the refresh again: %s.", "jobs restore", asked.Undoes[0].String())
	}
	if policy != "" && !jt.view.EndedByPerson && !foundSourceEdited(d) {
		return jt.does("Fix the cause, then have its policy try again: %s. Otherwise it does so after a pause, which grows up to a day.",
			"policies retry", policy)
	}
	again := "Fix the cause, then preview it again: %s. A retry is a new job."
	if jt.view.EndedByPerson {
		again = "Check the files that the abandoned job left in place. Only if you still want its work done, preview a new job: %s."
	}
	source, target, resource := asked.Source.String(), asked.Target.String(), copies.ShellWord(asked.ResourceID)
	switch jt.row.Operation {
	case pb.JobOperation_JOB_OPERATION_ADOPT:
		return jt.does(again, "jobs preview adopt", target, resource)
	case pb.JobOperation_JOB_OPERATION_EVICT:
		if foundSourceEdited(d) {
			return jt.does("If the file was edited, save the edited file elsewhere. Put the original back and evict again; a preview does not "+
				"read the source, but a scrub is queued, and %s has its result.", "copies show", copies.ShellWord(jt.row.Title))
		}
		return jt.does(again, "jobs preview evict", source, resource, "--job", asked.Parent.String())
	}
	return jt.does(again, "jobs preview transfer", source, resource, target)
}

// foundSourceEdited reports an evict of a torrent that failed on a file of its source. Only reading finds that, so a new preview
// would pass.
func foundSourceEdited(d Detail) bool {
	id := d.Definition.GetSource().GetIdentity()
	return id.GetInfohashV1()+id.GetInfohashV2() != "" && blamesChangedFile(d.Error)
}

func blamesChangedFile(e *pb.ErrorDetail) bool {
	return e.GetCode() == pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT && e.GetDetails()["path"] != ""
}

func (x *telling) ended() error {
	j := &x.row
	x.is("nothing", "The job is %s.", stateText(j.State))
	x.NextAction = term.Say("Nothing.").As(term.CodeNothing)
	if n := x.d.storedTwice(); n > 0 && j.State == stateCompleted {
		x.say("Warning: daemon %s stores at least %s twice: it could not create hard links to another "+
			"torrent's copy. On mergerfs, the mount option ignorepponrename=true allows them.", x.d.Target.Name, human.Count(n, "shared file"))
	}
	x.explainUndo(x, x.d)
	if j.Restore == decide.Restored {
		x.say("The content was restored at daemon %s.", x.d.Source.Name)
		for _, s := range x.d.Steps {
			if s.Evidence != nil && s.Evidence.Message.GetRestore().GetWarning() != "" {
				x.say("Warning: %s.", s.Evidence.Message.GetRestore().GetWarning())
			}
		}
	}
	if j.Placeholder {
		x.say("%s does not know this job: only a daemon had it. It was abandoned there, and its files were left.", serverFirst)
	}
	if j.State != stateFailed {
		return nil
	}
	policy, err := selectEnabledPolicy(x.rtx, j.Request.Origin.Policy)
	x.Summary, x.NextAction = term.Say("The job has failed."), x.adviceFailed(x.d, policy)
	return err
}

// storedTwice counts the files that the target was to link to those of another torrent, and copied instead. It is a lower bound,
// because the evidence counts methods over all files of the job.
func (d *Detail) storedTwice() (n int) {
	var indices []uint32
	for _, member := range d.Definition.GetBaseline().GetHeldBy() {
		for index := range archive.Shared(member) {
			indices = append(indices, index)
		}
	}
	shared := int(archive.Indices(indices...).Count())
	for _, s := range d.Steps {
		if s.Evidence != nil && s.Evidence.Message.GetMaterialize() != nil {
			made := s.Evidence.Message.GetMaterialize().GetMethods()
			n = max(0, shared-int(made["HARDLINK"]+made["REFLINK"]+made["ALREADY_PRESENT"]))
		}
	}
	return n
}
