package job

import (
	"cmp"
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
	"signalbox/store"
)

// waits has, for each reason to wait, the summary, who or what must act ("": a daemon), and the next action with its command.
var waits = map[pb.WaitReason]struct{ summary, waitsFor, next, command string }{
	waitOffline: {summary: "The job waits for a daemon that is offline."},
	waitUnacked: {"A command was never acknowledged and has no attempts left.", "",
		"Check the daemon, then allow more attempts: %s. A late response is still accepted.", "jobs retry"},
	waitRoute: {summary: "The job waits for its route.", waitsFor: "the route"},
	waitSpace: {"The job waits for free space.", "free space",
		"Free some space, then retry: %s. The job also retries automatically, and finished files are not copied again.", "jobs retry"},
	waitBackend: {"The job waits for the torrent client of a daemon.", "time", "Start or fix that torrent client (signalbox daemon check on its " +
		"machine shows what is wrong), then retry: %s. The job also retries automatically.", "jobs retry"},
	waitBackoff:   {"The job will retry after a delay.", "time", "Nothing: it retries automatically; %s retries it now.", "jobs retry"},
	waitReconcile: {},
	waitReserved:  {summary: "The job waits for another job.", waitsFor: "another job"},
	waitOperator:  {"The job waits for a user.", "a person", "Fix the cause, then allow more attempts: %s.", "jobs retry"},
	waitRetention: {"The evicted copy stays in the trash until the retention is over.", "time",
		"Nothing until the retention is over; %s shows when.", "jobs show"},
}

func (x *telling) waiting() (err error) {
	j, w := &x.row, waits[x.row.Wait]
	x.is(cmp.Or(w.waitsFor, x.waitsFor(j.Kept)), w.summary)
	if w.next != "" {
		x.next(w.next, w.command)
	}
	switch j.Wait {
	case waitOffline:
		x.offline()
	case waitRoute:
		err = x.adviseRoute()
	case waitReconcile:
		x.Summary = term.Say("%s and a daemon are reconciling the job's state.", serverFirst)
	case waitReserved:
		var h *Holder
		if _, h, err = x.claim(); h != nil {
			x.next("Wait for the other job, or end it: %s shows its status.", "jobs explain", h.Job.String())
		}
	case waitRetention:
		if date.Behind(x.e.o.Clock) {
			x.say("No retention ends while the server's clock is behind.")
		}
	}
	if j.WaitDetail != "" && x.d.Error.GetMessage() != j.WaitDetail {
		x.sayAs(term.CodeWaitDetail, "%s.", strings.TrimSuffix(j.WaitDetail, "."))
	}
	if !j.RetryAt.IsZero() {
		x.say("The next check is %s.", archive.TimePart(j.RetryAt, x.now))
	}
	if step := x.d.Step; j.Failures > 0 && j.Kept != statePreflight && step != 0 {
		for _, c := range x.view.Commands { // before a PURGE it may be the target's VERIFY
			if c.Kind == archive.ExecuteStep && x.d.Step == pb.JobStep_JOB_STEP_PURGE {
				step = c.Step
			}
		}
		x.say("Step %s has failed %d of %d times.", stepPart(step), j.Failures, j.Allowance)
	}
	x.sayAs(term.CodeReturnsTo, "After the wait, its state returns to %s.", stateText(j.Kept))
	return err
}

func (x *telling) offline() {
	if x.view.PurgeDue() { // it needs both
		x.awaited = x.waitsFor(stateUnknown)
	}
	for _, s := range x.d.Participants {
		if !s.Peer.Online && s.Peer.mismatch() != "" {
			x.next("Upgrade the older side: %s. The job then continues.", "daemons show", s.Peer.ID.String())
			return
		}
	}
	if who := x.daemonIn(stateUnknown); who != "" {
		x.next("Start the daemon or repair its connection: %s. The job continues when it has registered.", "daemons show", who)
	}
}

// adviseRoute is for a job whose route is not ready.
func (x *telling) adviseRoute() error {
	if x.row.RouteNo == 0 {
		return nil
	}
	x.next("Test the route: %s. That shows what is wrong, and the job continues when the route is ready.", "routes test", x.row.Request.Route.String())
	broken, err := x.e.o.Routes.Broken(x.rtx, x.row.RouteNo)
	if broken {
		x.next("Cancel it: %s. Then remove the route, create it again and start a new job: the route will not be ready again.", "jobs cancel")
	}
	return err
}

// purgeHold is what keeps a due purge waiting for a person. The job itself only checks again at intervals, so its stored reason
// would make the wait look like a retry. The policy or batch is asked as it is now.
func (e *Engine) purgeHold(tx store.Reader, l *Listed) (Hold, error) {
	if e.o.Hold == nil || l.State != stateWaiting || l.Wait != waitBackoff || l.Step != pb.JobStep_JOB_STEP_PURGE {
		return Hold{}, nil
	}
	h, err := e.o.Hold(tx, &l.Job)
	if err != nil || h.Code == "" {
		return Hold{}, err
	}
	return h, nil
}

func (x *telling) purgeHeld(h Hold) {
	x.is("a person", "The retention is over, but the trash is not purged while %s.", h.Why)
	switch origin := x.row.Request.Origin; h.Code {
	case PolicyDisabled:
		x.next("To purge it after another retention period, enable the policy: %s.", "policies enable", origin.Policy.String())
	case BatchPaused:
		x.next("To purge it, resume the batch: %s.", "batches resume", origin.Batch.String())
	default:
		x.next("To purge it, resume the queue: %s.", "batches", "resume --all")
	}
}

// running tells what keeps an open step from moving, if anything does.
func (x *telling) running() (err error) {
	j, d, step := &x.row, &x.d, stepPart(x.d.Step)
	x.is(x.waitsFor(stateRunning), "Step %s runs (%d of %d).", step, j.Position+1, max(len(d.Steps), 1))
	ready, whyNot := true, ""
	if j.RouteNo != 0 {
		if ready, whyNot, err = x.e.o.Routes.Ready(x.rtx, j.RouteNo); err != nil {
			return err
		}
	}
	held := slices.IndexFunc(d.Commands, func(c Sent) bool { return c.Kind == archive.ExecuteStep && c.State == command.Pending && c.Held != "" })
	behind, until, awaitsClock := x.awaitsSourceClock(*d)
	switch s := d.Standstill; {
	case awaitsClock:
		x.is("time", "Step %s waits for the clock of daemon %s.", step, d.Source.Name)
		x.say("That clock is %s behind the server's, or the server's is ahead. By the daemon's the retention ends %s.",
			human.RoundedSpan(behind), archive.TimePart(until, x.now))
		x.next("Correct the clock of the daemon's machine or of the server: %s. Until then the trash stays.", "daemons show", x.daemonIn(stateRunning))
	case held >= 0:
		x.Summary = term.Say("Step %s is to begin (%d of %d), and its command is held back.", step, j.Position+1, max(len(d.Steps), 1))
		x.next("Nothing: the command is only delayed; %s follows it.", "jobs watch")
		if !ready {
			return x.adviseRoute()
		}
		if p := x.peers[d.Commands[held].Daemon.No]; p.Paused {
			x.next("Give one of the two daemons another configuration: %s.", "daemons show", p.ID.String())
		}
	case s != nil && !s.Until.IsZero():
		x.is("time", "The job waits for the hours of its route.")
		x.say("The route transfers %s; it opens %s. What has arrived is kept.", s.hours, archive.TimePart(s.Until, x.now))
		x.next("Nothing: it continues automatically. To continue now: %s.", "routes set", j.Request.Route.String(), "--hours always")
		return nil
	case s != nil:
		x.is("the route", "The job waits until a transport of its route works.")
		x.next("Start the source if it is offline, or fix one of the transports; the job continues automatically. To check now: %s.",
			"routes test", j.Request.Route.String())
	case j.State == stateStalled:
		x.Summary = term.Say("Step %s makes no progress.", step)
		if !j.MovedAt.IsZero() {
			x.say("No byte or file counter has moved %s.", archive.SincePart(j.MovedAt, x.now))
		}
		x.next("Check the daemon, its disk and its mounts: %s. The job continues when data flows again.", "daemons show", x.daemonIn(stateRunning))
	case x.view.StartsCopy && x.view.Restore == decide.NoRestore:
		x.Summary = term.Say("The source is in the trash: the target verifies its copy again, and then starts the private torrent.")
	case x.view.PurgeDue() && slices.Contains(x.actors(stateRunning), roleTarget):
		x.Summary = term.Say("The retention is over: the target verifies its copy again before the trash is purged.")
	}
	if !ready && d.transfers() {
		x.say("Its route is not ready: %s. What has arrived is kept.", whyNot)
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
		role := archive.Executor(jt.view.Step())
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

// daemonIn is the id of the first daemon that must act in a state, "" when there is none.
func (jt *jobTx) daemonIn(state pb.JobState) string {
	for _, role := range jt.actors(state) {
		if no := jt.daemonOf(role); no != 0 {
			return jt.peers[no].ID.String()
		}
	}
	return ""
}
