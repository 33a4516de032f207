package job

import (
	"strings"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/term"
)

// advice names the one next action of a person for a job, with a command line that works as it stands, but
// for what only the person knows.
func (jt *jobTx) advice(d Detail) (term.Sentence, error) {
	j := &jt.row
	if _, _, ok := jt.awaitsSourceClock(d); ok && (j.State == stateRunning || j.State == stateStalled) {
		return jt.does("Correct the clock of the daemon's machine or of the server: %s. Until then the trash stays.",
			"daemons show", jt.daemonIn(stateRunning)), nil
	}
	switch j.State {
	case statePending:
		return jt.does("Resume its batch or the queue. To keep the source instead: %s.", "jobs cancel"), nil
	case stateRunning:
		if c := heldBack(d); c != nil {
			return jt.adviceHeld(d, c)
		}
	case stateStalled:
		return jt.does("Check the daemon, its disk and its mounts: %s. The job continues when data flows again.", "daemons show",
			jt.daemonIn(stateRunning)), nil
	case stateWaiting:
		advice, err := jt.adviceWait(d)
		if j.Restore == decide.NoRestore && jt.view.MayRestore() == nil {
			advice = advice.Then(jt.does(" To restore the content instead: %s.", "jobs restore"))
		}
		return advice, err
	case stateManual:
		return jt.adviceManual(d), nil
	case stateCompleted, stateCancelled:
		return term.Say("Nothing.").As(term.CodeNothing), nil
	case stateFailed:
		policy, err := selectEnabledPolicy(jt.rtx, d.Asked().Origin.Policy)
		return jt.adviceFailed(d, policy), err
	}
	return jt.does("Nothing: it continues automatically; %s follows it.", "jobs watch").As(term.CodeNothing), nil
}

// does puts a command line into a sentence: of the job, unless something else is named.
func (jt *jobTx) does(sentence, command string, about ...string) term.Sentence {
	if len(about) == 0 {
		about = []string{jt.row.ID.String()}
	}
	line := "`signalbox " + command + " " + strings.Join(about, " ") + "`"
	return term.Say(sentence, term.Part{Text: line, Kind: term.KindCommandLine, Value: command, ID: about[0]})
}

// adviceHeld is for a step whose command is not sent.
func (jt *jobTx) adviceHeld(d Detail, c *Sent) (term.Sentence, error) {
	if j := &jt.row; j.RouteNo != 0 {
		ready, _, err := jt.e.routes.Ready(jt.rtx, j.RouteNo)
		if err != nil {
			return term.Sentence{}, err
		}
		if !ready {
			return jt.adviceRoute(d)
		}
	}
	if p := jt.peers[c.Daemon.No]; p.Paused {
		return jt.does("Give one of the two daemons another configuration: %s.", "daemons show", p.ID.String()), nil
	}
	return jt.does("Nothing: the command is only delayed; %s follows it.", "jobs watch").As(term.CodeNothing), nil
}

// adviceRoute is for a job whose route is not ready.
func (jt *jobTx) adviceRoute(d Detail) (term.Sentence, error) {
	broken, err := jt.e.routes.Broken(jt.rtx, jt.row.RouteNo)
	if err != nil {
		return term.Sentence{}, err
	}
	if broken {
		return jt.does("Cancel it: %s. Then remove the route, create it again and start a new job: the route will not be ready again.",
			"jobs cancel"), nil
	}
	return jt.does("Test the route: %s. That shows what is wrong, and the job continues when the route is ready.",
		"routes test", jt.routeID(d)), nil
}

func (jt *jobTx) routeID(d Detail) string {
	if id := jt.def.GetRouteId(); id != "" {
		return id
	}
	return d.Asked().Route.String()
}

func (jt *jobTx) adviceWait(d Detail) (term.Sentence, error) {
	if d.PurgeHold.Code != "" {
		return jt.advicePurgeHold(d.PurgeHold), nil
	}
	j := &jt.row
	switch j.Wait {
	case waitOffline:
		for _, s := range d.Participants {
			if !s.Peer.Online && s.Peer.mismatch() != "" {
				return jt.does("Upgrade the older side: %s. The job then continues.", "daemons show", s.Peer.ID.String()), nil
			}
		}
		if who := jt.daemonIn(stateUnknown); who != "" {
			return jt.does("Start the daemon or repair its connection: %s. The job continues when it has registered.", "daemons show", who), nil
		}
	case waitUnacked:
		return jt.does("Check the daemon, then allow more attempts: %s. A late response is still accepted.", "jobs retry"), nil
	case waitRoute:
		if j.RouteNo != 0 {
			return jt.adviceRoute(d)
		}
	case waitSpace:
		return jt.does("Free some space, then retry: %s. The job also retries automatically, and finished files are not copied again.", "jobs retry"), nil
	case waitBackend:
		return jt.does("Start or fix that torrent client (signalbox daemon check on its machine shows what is wrong), then retry: %s. The job also retries automatically.",
			"jobs retry"), nil
	case waitBackoff:
		return jt.does("Nothing: it retries automatically; %s retries it now.", "jobs retry").As(term.CodeNothing), nil
	case waitReserved:
		holder, err := jt.holder()
		if err != nil {
			return term.Sentence{}, err
		}
		if holder != uuid.Nil {
			return jt.does("Wait for the other job, or end it: %s shows its status.", "jobs explain", holder.String()), nil
		}
	case waitOperator:
		return jt.does("Fix the cause, then allow more attempts: %s.", "jobs retry"), nil
	case waitRetention:
		return jt.does("Nothing until the retention is over; %s shows when.", "jobs show").As(term.CodeNothing), nil
	}
	return jt.does("Nothing: it continues automatically; %s follows it.", "jobs watch").As(term.CodeNothing), nil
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
	asked := d.Asked()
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

// daemonIn is the id of the first daemon that must act in a state, "" when there is none.
func (jt *jobTx) daemonIn(state pb.JobState) string {
	for _, role := range jt.actors(state) {
		if no := jt.daemonOf(role); no != 0 {
			return jt.peers[no].ID.String()
		}
	}
	return ""
}

// holder finds the job that holds a name that this one waits for.
func (jt *jobTx) holder() (uuid.UUID, error) {
	names, err := jt.wanted()
	if err != nil {
		return uuid.Nil, err
	}
	for _, r := range names {
		no, err := selectHolder(jt.rtx, r)
		if err != nil {
			return uuid.Nil, err
		}
		if no == 0 || no == jt.row.No {
			continue
		}
		borrows, err := jt.borrows(r, no)
		if err != nil {
			return uuid.Nil, err
		}
		if !borrows {
			row, err := jobByNo(jt.rtx, no)
			return row.ID, err
		}
	}
	return uuid.Nil, nil
}
