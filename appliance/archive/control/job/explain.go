package job

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/term"
)

// telling is an explanation in the making.
type telling struct {
	Marked
	waitsFor string
}

func (x *telling) say(format string, args ...any) { x.sayAs("", format, args...) }

func (x *telling) sayAs(code, format string, args ...any) {
	x.Sentences = append(x.Sentences, term.Say(format, args...).As(code))
}

// The server, within a sentence and at its start.
var (
	server      = term.Part{Text: "the server", Kind: term.KindServer}
	serverFirst = term.Part{Text: "The server", Kind: term.KindServer}
)

func stepPart(step pb.JobStep) term.Part {
	if step == 0 {
		return term.Part{}
	}
	return term.Part{Text: strings.ToUpper(stepText(step)), Kind: term.KindStep, Value: stepText(step)}
}

// explain says what a job waits for.
func (jt *jobTx) explain(d Detail) (Explanation, error) {
	x := telling{Marked: Marked{Sentences: []term.Sentence{}}}
	if err := jt.tellOf(&x, d); err != nil {
		return Explanation{}, err
	}
	if x.Summary.Code = stateText(jt.row.State); jt.row.State == stateWaiting {
		x.Summary.Code = cmp.Or(d.PurgeHold.Code, waitReason(jt.row.Wait))
	}
	out := Explanation{Summary: x.Summary.String(), WaitsFor: x.waitsFor, NextAction: x.NextAction.String(), Marked: x.Marked}
	for _, s := range x.Sentences {
		out.Sentences = append(out.Sentences, s.String())
	}
	return out, nil
}

func (jt *jobTx) tellOf(x *telling, d Detail) (err error) {
	j, now, step := &jt.row, jt.rtx.Now(), stepPart(d.Step)
	lastCopy := false
	switch j.State {
	case statePending:
		x.Summary, x.waitsFor = term.Say("The job was created but not started."), "a person"
		if hold, err := jt.heldByOrigin(); err != nil {
			return err
		} else if hold.Why != "" {
			x.Summary = term.Say("The evict of this move has not started: %s.", hold.Why)
		}
	case statePreflight:
		x.Summary, x.waitsFor = term.Say("The preflight is checking the content and the daemons again."), "the preflight"
	case stateAssigning:
		x.Summary, x.waitsFor = term.Say("The job is being assigned to its daemons."), jt.waitsFor(stateAssigning)
	case stateRunning, stateStalled:
		x.Summary = term.Say("Step %s runs (%d of %d).", step, j.Position+1, max(len(d.Steps), 1))
		x.waitsFor = jt.waitsFor(stateRunning)
		if c := heldBack(d); c != nil {
			x.Summary = term.Say("Step %s is to begin (%d of %d), and its command is held back.", step, j.Position+1, max(len(d.Steps), 1))
		}
		if jt.view.PurgeDue() && slices.Contains(jt.actors(stateRunning), roleTarget) {
			x.Summary = term.Say("The retention is over: the target verifies its copy again before the trash is purged.")
		}
		if jt.view.StartsCopy && jt.view.Restore == decide.NoRestore {
			x.Summary = term.Say("The source is in the trash: the target verifies its copy again, and then starts the private torrent.")
		}
		if behind, until, ok := jt.awaitsSourceClock(d); ok {
			x.Summary, x.waitsFor = term.Say("Step %s waits for the clock of daemon %s.", step, jt.peers[j.SourceNo].Name), "time"
			x.say("That clock is %s behind the server's, or the server's is ahead. By the daemon's the retention ends %s.",
				human.RoundedSpan(behind), archive.TimePart(until, now))
		} else if j.State == stateStalled {
			x.Summary = term.Say("Step %s makes no progress.", step)
			if !j.MovedAt.IsZero() {
				x.say("No byte or file counter has moved %s.", archive.SincePart(j.MovedAt, now))
			}
		}
	case stateWaiting:
		jt.explainWait(x, d, now)
	case stateCancelling:
		x.Summary = term.Say("The job is being stopped, one daemon at a time; it ends as %s.", stateText(j.Outcome))
		x.waitsFor = jt.waitsFor(stateCancelling)
	case stateManual:
		if lastCopy, err = jobAlerted(jt.rtx, archive.AlertLastCopy, j.TargetNo, j.No); err != nil {
			return err
		}
		jt.explainManual(x, d, lastCopy)
	case stateCompleted, stateFailed, stateCancelled:
		x.Summary, x.waitsFor = term.Say("The job is %s.", stateText(j.State)), "nothing"
		if j.State == stateFailed {
			x.Summary = term.Say("The job has failed.")
		}
		jt.explainLinks(x, d)
		jt.explainUndo(x, d)
		if j.Restore == decide.Restored {
			x.say("The content was restored at daemon %s.", jt.peers[j.SourceNo].Name)
			for _, s := range d.Steps {
				if s.Evidence != nil && s.Evidence.Message.GetRestore().GetWarning() != "" {
					x.say("Warning: %s.", s.Evidence.Message.GetRestore().GetWarning())
				}
			}
		}
		if j.Placeholder {
			x.say("%s does not know this job: only a daemon had it. It was abandoned there, and its files were left.", serverFirst)
		}
	}
	if err := jt.explainLeft(x); err != nil {
		return err
	}
	if d.CancelEffect != "" {
		x.say("%s", d.CancelEffect)
	}
	if ended := jt.endedAtSource(); ended != "" {
		x.say("%s", ended)
	} else if jt.view.PurgeDue() && d.PurgeHold.Code == "" && (j.State == stateWaiting || lastCopy) {
		x.say("The purge waits: nothing is deleted from the trash of daemon %s before the copy at daemon %s is verified again.",
			jt.peers[j.SourceNo].Name, jt.peers[j.TargetNo].Name)
	}
	if x.NextAction, err = jt.advice(d); err != nil {
		return err
	}
	if err := jt.explainRoute(x, d); err != nil {
		return err
	}
	if d.Error != nil {
		code := ""
		if d.Error.GetMessage() == j.WaitDetail {
			code = term.CodeWaitDetail
		}
		x.sayAs(code, "%s (%s).", strings.TrimSuffix(d.Error.GetMessage(), "."), codeText(d.Error.GetCode()))
	}
	for _, c := range d.Commands {
		jt.explainCommand(x, c, now)
	}
	for _, s := range d.Participants {
		switch {
		case isTerminal(j.State) && (s.Closed || !s.Assigned):
		case isTerminal(j.State) && !s.Peer.Online:
			x.say("Daemon %s does not know yet that the job has ended: it is notified when it registers.", s.Peer.Name)
		case !s.Peer.Online && s.Peer.mismatch() != "":
			x.sayAs(term.CodeOffline, "Daemon%s.", strings.TrimPrefix(s.Peer.mismatch(), "daemon"))
		case !s.Peer.Online && !isTerminal(j.State):
			x.sayAs(term.CodeOffline, "Daemon %s is offline, last seen %s.", s.Peer.Name, archive.TimePart(s.Peer.LastSeenAt, now))
		}
	}
	if why := j.Asked().Origin.Reason; why != "" {
		x.say("Why it was created: %s.", why)
	}
	return nil
}

// awaitsSourceClock reports whether the source has a PURGE and, since its clock is behind, still a minute or more to wait:
// how far that clock is behind, and when by control's the wait ends (archive 3.2).
func (jt *jobTx) awaitsSourceClock(d Detail) (behind time.Duration, until time.Time, ok bool) {
	j := &jt.row
	behind = -time.Duration(jt.peers[j.SourceNo].ClockSkewMS) * time.Millisecond
	until = j.RetainUntil.Add(behind)
	return behind, until, min(behind, until.Sub(jt.rtx.Now())) >= time.Minute && slices.ContainsFunc(d.Commands, func(c Sent) bool {
		return c.Step == pb.JobStep_JOB_STEP_PURGE && c.State == command.Accepted && c.Lease == pb.LeaseState_LEASE_STATE_OPEN
	})
}

// heldBack finds the command of a step that is not sent now.
func heldBack(d Detail) *Sent {
	for i := range d.Commands {
		if c := &d.Commands[i]; c.Kind == archive.ExecuteStep && c.State == command.Pending && c.Held != "" {
			return c
		}
	}
	return nil
}

func (jt *jobTx) explainWait(x *telling, d Detail, now time.Time) {
	if h := d.PurgeHold; h.Code != "" {
		x.Summary, x.waitsFor = term.Say("The retention is over, but the trash is not purged while %s.", h.Why), "a person"
		return
	}
	j := &jt.row
	switch j.Wait {
	case waitOffline:
		x.Summary, x.waitsFor = term.Say("The job waits for a daemon that is offline."), jt.waitsFor(j.Kept)
		if jt.view.PurgeDue() { // it needs both
			x.waitsFor = jt.waitsFor(stateUnknown)
		}
	case waitUnacked:
		x.Summary, x.waitsFor = term.Say("A command was never acknowledged and has no attempts left."), jt.waitsFor(j.Kept)
	case waitRoute:
		x.Summary, x.waitsFor = term.Say("The job waits for its route."), "the route"
	case waitSpace:
		x.Summary, x.waitsFor = term.Say("The job waits for free space."), "free space"
	case waitBackend:
		x.Summary, x.waitsFor = term.Say("The job waits for the torrent client of a daemon."), "time"
	case waitBackoff:
		x.Summary, x.waitsFor = term.Say("The job will retry after a delay."), "time"
	case waitReconcile:
		x.Summary, x.waitsFor = term.Say("%s and a daemon are reconciling the job's state.", serverFirst), jt.waitsFor(j.Kept)
	case waitReserved:
		x.Summary, x.waitsFor = term.Say("The job waits for another job."), "another job"
	case waitOperator:
		x.Summary, x.waitsFor = term.Say("The job waits for a user."), "a person"
	case waitRetention:
		x.Summary, x.waitsFor = term.Say("The evicted copy stays in the trash until the retention is over."), "time"
		if date.Behind(jt.e.clock) {
			x.say("No retention ends while the server's clock is behind.")
		}
	}
	if j.WaitDetail != "" && (d.Error == nil || d.Error.GetMessage() != j.WaitDetail) {
		x.sayAs(term.CodeWaitDetail, "%s.", strings.TrimSuffix(j.WaitDetail, "."))
	}
	if !j.RetryAt.IsZero() {
		x.say("The next check is %s.", archive.TimePart(j.RetryAt, now))
	}
	if j.Failures > 0 && j.Kept != statePreflight && d.Step != 0 {
		step := d.Step
		for _, c := range jt.view.Commands { // before a PURGE it may be the target's VERIFY
			if c.Kind == archive.ExecuteStep && d.Step == pb.JobStep_JOB_STEP_PURGE {
				step = c.Step
			}
		}
		x.say("Step %s has failed %d of %d times.", stepPart(step), j.Failures, j.Allowance)
	}
	x.sayAs(term.CodeReturnsTo, "After the wait, its state returns to %s.", stateText(j.Kept))
}

func (jt *jobTx) explainManual(x *telling, d Detail, lastCopy bool) {
	x.Summary, x.waitsFor = term.Say("The job is held: %s cannot resolve it, and neither side cleans anything up.", server), "a person"
	switch {
	case jt.row.Restore == decide.Restoring:
		x.Summary = term.Say("The job is held: the content could not be restored. Nothing is purged.")
		return
	case jt.view.Code == pb.ErrorCode_ERROR_CODE_CANCELLED && jt.view.Step() == pb.JobStep_JOB_STEP_PURGE:
		x.Summary = term.Say("The job is held: its purge was cancelled. Restore the content, or resume the job to purge it.")
		return
	case lastCopy:
		x.Summary = term.Say("The job is held: the copy at the target is missing or changed, so the trash may hold the last one.")
		return
	case jt.row.Operation == pb.JobOperation_JOB_OPERATION_EVICT && blamesChangedFile(d.Error):
		x.Summary = term.Say("The job is held: a file at the source differs from the copy, and purging it would lose the changes.")
		return
	}
	for _, s := range d.Participants {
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

// explainCommand tells of a command that wants an answer, or whose work is under way.
func (jt *jobTx) explainCommand(x *telling, c Sent, now time.Time) {
	name := jt.peers[c.Daemon.No].Name
	what := term.Part{Text: c.Kind.String(), Kind: term.KindDaemonCommand, Value: c.Kind.String()}
	if c.Step != 0 {
		what = stepPart(c.Step)
		what.Text = c.Kind.String() + " " + what.Text
	}
	switch {
	case c.State == command.Pending && c.Held != "":
		x.say("Command %s for daemon %s is not sent: %s", what, name, c.Held)
	case c.State == command.Pending:
		x.say("Command %s waits to be sent to daemon %s.", what, name)
	case c.State == command.Sent:
		x.say("Command %s (%s) was sent to daemon %s %s without a response, last %s.", what, c.ID, name, times(c.Attempts),
			archive.TimePart(c.LastSentAt, now))
	case c.State == command.Parked:
		x.say("Command %s (%s) was sent to daemon %s %s, as often as allowed, last %s, without a response.", what, c.ID, name,
			times(c.Attempts), archive.TimePart(c.LastSentAt, now))
	case c.State == command.Accepted && c.Lease == pb.LeaseState_LEASE_STATE_OPEN:
		x.say("Daemon %s accepted %s %s and has not finished it.", name, what, archive.TimePart(c.AckedAt, now))
	}
}

// stateUnknown asks actors for the daemons that are offline.
const stateUnknown = pb.JobState_JOB_STATE_UNSPECIFIED

// actors are the participants that must act next in a state; in states where nobody has to, those that are offline.
func (jt *jobTx) actors(state pb.JobState) []pb.ParticipantRole {
	var out []pb.ParticipantRole
	switch state {
	case stateAssigning:
		for _, p := range jt.parts {
			if !p.Assigned {
				out = append(out, p.Role)
			}
		}
	case stateRunning, stateStalled:
		role := jt.executor(jt.view.Step())
		if jt.view.AwaitsTargetCheck() {
			role = roleTarget
		}
		for _, c := range jt.view.Commands {
			if c.Kind == archive.ExecuteStep && (command.State(c.Status).Unanswered() || c.Status == decide.Accepted && c.Lease == pb.LeaseState_LEASE_STATE_OPEN) {
				role = c.Role
			}
		}
		out = append(out, role)
	case stateCancelling:
		if role, ok := decide.NextWindDown(&jt.view); ok {
			out = append(out, role)
		}
	default:
		for _, p := range jt.parts {
			if !jt.peers[p.DaemonNo].Online {
				out = append(out, p.Role)
			}
		}
	}
	return out
}

// waitsFor names the daemons that must act next in a state.
func (jt *jobTx) waitsFor(state pb.JobState) string {
	var names []string
	for _, r := range jt.actors(state) {
		if no := jt.daemonOf(r); no != 0 {
			names = append(names, "daemon "+jt.peers[no].Name)
		}
	}
	if len(names) == 0 {
		return "nothing"
	}
	return strings.Join(names, " and ")
}

func times(n uint32) string {
	if n == 1 {
		return "once"
	}
	return fmt.Sprintf("%d times", n)
}
