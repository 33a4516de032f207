package job

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/term"
)

// telling is an explanation in the making. Each state has one function, which says what is the matter and what to do about it.
type telling struct {
	*jobTx
	Marked
	d       Detail
	now     time.Time
	awaited string
}

// is sets who or what must act, and the summary.
func (x *telling) is(waitsFor, format string, args ...any) {
	x.Summary, x.awaited = term.Say(format, args...), waitsFor
}

// next sets the one next action.
func (x *telling) next(sentence, command string, about ...string) {
	if x.NextAction = x.does(sentence, command, about...); strings.HasPrefix(sentence, "Nothing") {
		x.NextAction.Code = term.CodeNothing
	}
}

func (x *telling) say(format string, args ...any) { x.sayAs("", format, args...) }

func (x *telling) sayAs(code, format string, args ...any) {
	x.Sentences = append(x.Sentences, term.Say(format, args...).As(code))
}

// does puts a command line into a sentence: of the job, unless something else is named.
func (jt *jobTx) does(sentence, command string, about ...string) term.Sentence {
	if len(about) == 0 {
		about = []string{jt.row.ID.String()}
	}
	line := "`signalbox " + command + " " + strings.Join(about, " ") + "`"
	return term.Say(sentence, term.Part{Text: line, Kind: term.KindCommandLine, Value: command, ID: about[0]})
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
	x := telling{jobTx: jt, Marked: Marked{Sentences: []term.Sentence{}}, d: d, now: jt.rtx.Now()}
	lastCopy, err := jobAlerted(jt.rtx, archive.AlertLastCopy, d.TargetNo, d.No)
	if err := cmp.Or(err, x.state(lastCopy), x.circumstances(lastCopy)); err != nil {
		return Explanation{}, err
	}
	if x.Summary.Code = stateText(d.State); d.State == stateWaiting {
		x.Summary.Code = cmp.Or(d.PurgeHold.Code, waitReason(d.Wait))
	}
	out := Explanation{Summary: x.Summary.String(), WaitsFor: x.awaited, NextAction: x.NextAction.String(), Marked: x.Marked}
	for _, s := range x.Sentences {
		out.Sentences = append(out.Sentences, s.String())
	}
	return out, nil
}

func (x *telling) state(lastCopy bool) (err error) {
	x.next("Nothing: it continues automatically; %s follows it.", "jobs watch")
	switch j := &x.row; j.State {
	case statePending:
		var hold Hold
		x.is("a person", "The job was created but not started.")
		if hold, err = x.heldByOrigin(); hold.Why != "" {
			x.Summary = term.Say("The evict of this move has not started: %s.", hold.Why)
		}
		x.next("Resume its batch or the queue. To keep the source instead: %s.", "jobs cancel")
	case statePreflight:
		x.is("the preflight", "The preflight is checking the content and the daemons again.")
	case stateAssigning:
		x.is(x.waitsFor(stateAssigning), "The job is being assigned to its daemons.")
	case stateRunning, stateStalled:
		return x.running()
	case stateWaiting:
		if x.d.PurgeHold.Code != "" {
			x.purgeHeld(x.d.PurgeHold)
		} else {
			err = x.waiting()
		}
		if j.Restore == decide.NoRestore && x.view.MayRestore() == nil {
			x.NextAction = x.NextAction.Then(x.does(" To restore the content instead: %s.", "jobs restore"))
		}
	case stateCancelling:
		x.is(x.waitsFor(stateCancelling), "The job is being stopped, one daemon at a time; it ends as %s.", stateText(j.Outcome))
	case stateManual:
		x.manual(lastCopy)
	default:
		return x.ended()
	}
	return err
}

// circumstances adds what is said in any state.
func (x *telling) circumstances(lastCopy bool) error {
	j, d, now := &x.row, &x.d, x.now
	rollbacks, err := selectEvents(x.rtx, j.No, pb.JobEventKind_JOB_EVENT_KIND_STEP_CANCELLED)
	for _, e := range rollbacks {
		if left := e.Message.GetError(); left != nil {
			x.say("The rollback at daemon %s left files that were %s. Remove them by hand if you do not need them.", x.peers[e.DaemonNo].Name, left.GetMessage())
		}
	}
	if d.CancelEffect != "" {
		x.say("%s", d.CancelEffect)
	}
	if ended := x.endedAtSource(); ended != "" {
		x.say("%s", ended)
	} else if x.view.PurgeDue() && d.PurgeHold.Code == "" && (j.State == stateWaiting || j.State == stateManual && lastCopy) {
		x.say("The purge waits: nothing is deleted from the trash of daemon %s before the copy at daemon %s is verified again.",
			d.Source.Name, d.Target.Name)
	}
	if d.Error != nil {
		code := ""
		if d.Error.GetMessage() == j.WaitDetail {
			code = term.CodeWaitDetail
		}
		x.sayAs(code, "%s (%s).", strings.TrimSuffix(d.Error.GetMessage(), "."), codeText(d.Error.GetCode()))
	}
	for _, c := range d.Commands {
		x.command(c)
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
	if why := j.Request.Origin.Reason; why != "" {
		x.say("Why it was created: %s.", why)
	}
	return err
}

// command tells of a command that wants an answer, or whose work is under way.
func (x *telling) command(c Sent) {
	name := x.peers[c.Daemon.No].Name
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
			archive.TimePart(c.LastSentAt, x.now))
	case c.State == command.Parked:
		x.say("Command %s (%s) was sent to daemon %s %s, as often as allowed, last %s, without a response.", what, c.ID, name,
			times(c.Attempts), archive.TimePart(c.LastSentAt, x.now))
	case c.State == command.Accepted && c.Lease == pb.LeaseState_LEASE_STATE_OPEN:
		x.say("Daemon %s accepted %s %s and has not finished it.", name, what, archive.TimePart(c.AckedAt, x.now))
	}
}

func times(n uint32) string {
	if n == 1 {
		return "once"
	}
	return fmt.Sprintf("%d times", n)
}
