package job

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/decide"
)

// explain says what a job waits for.
func (jt *jobTx) explain(d Detail) (x Explanation, err error) {
	say := func(format string, args ...any) { x.Sentences = append(x.Sentences, fmt.Sprintf(format, args...)) }
	j, now := &jt.row, jt.rtx.Now()
	step := ""
	if d.Step != 0 {
		step = strings.ToUpper(stepText(d.Step))
	}
	switch j.State {
	case statePending:
		x.Summary, x.WaitsFor = "The job was made and not started.", "a person"
	case statePreflight:
		x.Summary, x.WaitsFor = "The preflight checks the content and the daemons afresh.", "the preflight"
	case stateAssigning:
		x.Summary, x.WaitsFor = "The daemons are being told about the job.", jt.waitsFor(stateAssigning)
	case stateRunning, stateStalled:
		x.Summary = fmt.Sprintf("Step %s runs (%d of %d).", step, j.Position+1, max(len(d.Steps), 1))
		x.WaitsFor = jt.waitsFor(stateRunning)
		if c := heldBack(d); c != nil {
			x.Summary = fmt.Sprintf("Step %s is to begin (%d of %d), and its command is held back.", step, j.Position+1, max(len(d.Steps), 1))
		}
		if jt.view.PurgeDue() && slices.Contains(jt.actors(stateRunning), roleTarget) {
			x.Summary = "The retention is over: the target proves its copy again before the trash is emptied."
		}
		if j.State == stateStalled {
			x.Summary = fmt.Sprintf("Step %s makes no progress.", step)
			if !j.MovedAt.IsZero() {
				say("No byte or file counter has moved since %s.", archive.TimeText(j.MovedAt, now))
			}
		}
	case stateWaiting:
		jt.explainWait(&x, say, d, now)
	case stateCancelling:
		x.Summary = fmt.Sprintf("The job is being wound down, one daemon at a time; it ends as %s.", stateText(j.Outcome))
		x.WaitsFor = jt.waitsFor(stateCancelling)
	case stateManual:
		lastCopy, err := jobAlerted(jt.rtx, archive.AlertLastCopy, j.TargetNo, j.No)
		if err != nil {
			return x, err
		}
		jt.explainManual(&x, say, d, lastCopy)
	case stateCompleted, stateFailed, stateCancelled:
		x.Summary, x.WaitsFor = fmt.Sprintf("The job is %s.", stateText(j.State)), "nothing"
		if j.Restore == decide.Restored {
			say("The content is back in its place at daemon %s.", jt.peers[j.SourceNo].Name)
		}
		if j.Placeholder {
			say("Control does not know this job: only a daemon had it. It was abandoned there, and its files were left.")
		}
	}
	if jt.view.PurgeDue() && (j.State == stateWaiting || j.State == stateManual) {
		say("The purge waits: nothing is deleted from the trash of daemon %s before the copy at daemon %s is proven again.",
			jt.peers[j.SourceNo].Name, jt.peers[j.TargetNo].Name)
	}
	if x.NextAction, err = jt.advice(d); err != nil {
		return x, err
	}
	if err := jt.explainRoute(&x, say, d); err != nil {
		return x, err
	}
	if d.Error != nil {
		say("%s (%s).", strings.TrimSuffix(d.Error.GetMessage(), "."), codeText(d.Error.GetCode()))
	}
	for _, c := range d.Commands {
		jt.explainCommand(say, c, now)
	}
	for _, s := range d.Participants {
		switch {
		case isTerminal(j.State) && (s.Closed || !s.Assigned):
		case isTerminal(j.State) && !s.Peer.Online:
			say("Daemon %s does not know yet that the job is over: it is told when it registers.", s.Peer.Name)
		case !s.Peer.Online && !isTerminal(j.State):
			say("Daemon %s is offline, last seen %s.", s.Peer.Name, archive.TimeText(s.Peer.LastSeenAt, now))
		}
	}
	if why := j.Asked().Origin.Reason; why != "" {
		say("Why it was made: %s.", why)
	}
	return x, nil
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

func (jt *jobTx) explainWait(x *Explanation, say func(string, ...any), d Detail, now time.Time) {
	j := &jt.row
	switch j.Wait {
	case waitOffline:
		x.Summary, x.WaitsFor = "The job waits for a daemon that is offline.", jt.waitsFor(j.Kept)
		if jt.view.PurgeDue() { // it needs both
			x.WaitsFor = jt.waitsFor(stateUnknown)
		}
	case waitUnacked:
		x.Summary, x.WaitsFor = "A command was sent as often as allowed and never acknowledged.", jt.waitsFor(j.Kept)
	case waitRoute:
		x.Summary, x.WaitsFor = "The job waits for its route.", "the route"
	case waitSpace:
		x.Summary, x.WaitsFor = "The job waits for free space.", "free space"
	case waitBackend:
		x.Summary, x.WaitsFor = "The job waits for the torrent client of a daemon.", "time"
	case waitBackoff:
		x.Summary, x.WaitsFor = "The job is tried again after a pause.", "time"
	case waitReconcile:
		x.Summary, x.WaitsFor = "Control and a daemon are agreeing on where the job stands.", jt.waitsFor(j.Kept)
	case waitReserved:
		x.Summary, x.WaitsFor = "The job waits for another job.", "another job"
	case waitOperator:
		x.Summary, x.WaitsFor = "The job waits for a person.", "a person"
	case waitRetention:
		x.Summary, x.WaitsFor = "The released copy is kept in the trash until its time is over.", "time"
	}
	if j.WaitDetail != "" && (d.Error == nil || d.Error.GetMessage() != j.WaitDetail) {
		say("%s.", strings.TrimSuffix(j.WaitDetail, "."))
	}
	if !j.RetryAt.IsZero() {
		say("The next look is %s.", archive.TimeText(j.RetryAt, now))
	}
	if j.Failures > 0 && j.Kept != statePreflight && d.Step != 0 {
		step := d.Step
		for _, c := range jt.view.Commands { // before a PURGE it may be the target's VERIFY
			if c.Kind == archive.ExecuteStep && jt.view.PurgeDue() {
				step = c.Step
			}
		}
		say("Step %s has failed %d of %d times.", strings.ToUpper(stepText(step)), j.Failures, j.Allowance)
	}
	say("It goes on as %s.", stateText(j.Kept))
}

func (jt *jobTx) explainManual(x *Explanation, say func(string, ...any), d Detail, lastCopy bool) {
	x.Summary, x.WaitsFor = "The job is held: control cannot decide it, and neither side cleans anything up.", "a person"
	switch {
	case jt.row.Restore == decide.Restoring:
		x.Summary = "The job is held: the content could not be put back. Nothing is purged."
		return
	case lastCopy:
		x.Summary = "The job is held: the copy at the target is missing or changed, so the trash may hold the last one."
		return
	}
	for _, s := range d.Participants {
		words := "control holds it as not committed"
		if s.Committed {
			words = "control holds it as committed"
		}
		if s.Reported == nil {
			say("Daemon %s (%s): %s; it has reported no cursor.", s.Peer.Name, roleText(s.Role), words)
			continue
		}
		say("Daemon %s (%s): %s; it reported %s at revision %d, event %d, %s.", s.Peer.Name, roleText(s.Role), words,
			stateText(s.Reported.GetState()), s.Reported.GetRevision(), s.Reported.GetLastEventSequence(),
			map[bool]string{true: "committed", false: "not committed"}[s.Reported.GetCommitted()])
	}
}

// explainCommand tells of a command that wants an answer, or whose work is under way.
func (jt *jobTx) explainCommand(say func(string, ...any), c Sent, now time.Time) {
	name := jt.peers[c.Daemon.No].Name
	what := c.Kind.String()
	if c.Step != 0 {
		what += " " + strings.ToUpper(stepText(c.Step))
	}
	switch {
	case c.State == command.Pending && c.Held != "":
		say("Command %s for daemon %s is not sent: %s", what, name, c.Held)
	case c.State == command.Pending:
		say("Command %s waits to be sent to daemon %s.", what, name)
	case c.State == command.Sent:
		say("Command %s (%s) was sent to daemon %s %s without an answer, last %s.", what, c.ID, name, times(c.Attempts),
			archive.TimeText(c.LastSentAt, now))
	case c.State == command.Parked:
		say("Command %s (%s) was sent to daemon %s %s, as often as allowed, last %s, without an answer.", what, c.ID, name,
			times(c.Attempts), archive.TimeText(c.LastSentAt, now))
	case c.State == command.Accepted && c.Lease == pb.LeaseState_LEASE_STATE_OPEN:
		say("Daemon %s accepted %s %s and has not ended it.", name, what, archive.TimeText(c.AckedAt, now))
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
