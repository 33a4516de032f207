package timeline

import (
	"context"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/room"
	"signalbox/store"
)

// MaxRunning is how many runs one runner may have in progress.
const MaxRunning = 64

// PollRuns serves a runner: it says which of its runs have ended, and starts at most one. An idle poll writes nothing.
func (t *Timeline) PollRuns(ctx context.Context, a room.Actor, p room.RunPoll) (out room.RunPolled, err error) {
	if err := checkPoll(p); err != nil {
		return out, err
	}
	var enrolled, due, needsCheck bool
	var next Run
	var unreachable []Run
	g := newGate(p)
	read := func(tx store.Reader) (err error) {
		if out, err = t.polled(tx, a.No, p); err != nil {
			return err
		}
		if enrolled, err = hasRunner(tx, a.No); err != nil {
			return err
		}
		if unreachable, err = selectUnreachableOf(tx, a.No); err != nil {
			return err
		}
		next, err = selectNextRun(tx, a.No, g)
		needsCheck = g.needsCheck(next, tx.Now())
		due, err = store.Found(err)
		return err
	}
	for err == nil {
		switch err = t.store.View(ctx, read); {
		case err != nil:
		case !enrolled:
			err = t.store.Update(ctx, "room_runner", func(tx *store.Tx) error { return t.enrol(tx, a) })
		case len(unreachable) > 0:
			err = t.store.Update(ctx, "room_run_contact", func(tx *store.Tx) error { return t.regainContact(tx, a.No, p) })
		case p.Starting:
			err = t.store.Update(ctx, "room_run_end", func(tx *store.Tx) error { return t.startRunner(tx, a.No, p) })
			p.Starting = false
		case !due || p.TokenHash == "" || out.TokenUsed:
			return out, nil
		case needsCheck:
			err = t.checkChannel(ctx, g, next)
		default:
			err = t.store.Update(ctx, "room_run_start", func(tx *store.Tx) error { return t.takeNextRun(tx, a.No, p, g) })
		}
	}
	return room.RunPolled{}, err
}

func checkPoll(p room.RunPoll) error {
	switch {
	case len(p.Running) > MaxRunning:
		return fault.Field("running", "must be at most %d", MaxRunning)
	case p.TokenHash != "" && (len(p.TokenHash) != 64 || strings.Trim(p.TokenHash, "0123456789abcdef") != ""):
		return fault.Field("token_sha256", "must be 64 lowercase hex digits")
	case p.MaxTurns < 1:
		return fault.Field("max_turns", "must be at least 1")
	case p.MaxAgeSeconds < 1:
		return fault.Field("max_age_seconds", "must be at least 1")
	}
	return nil
}

// polled is the response as things stand. It renews the leases.
func (t *Timeline) polled(tx store.Reader, agentNo int64, p room.RunPoll) (out room.RunPolled, err error) {
	var held []uuid.UUID
	for _, id := range p.Running {
		r, err := selectRun(tx, id)
		found, err := store.Found(err)
		if err != nil {
			return out, err
		}
		found = found && r.agentNo == agentNo
		if !found && !t.leases.wasHeld(agentNo, id) {
			continue // A runner kills what has ended, and nobody has stopped a run that a restore has lost.
		}
		held = append(held, id)
		if found && r.running {
			t.leases.renew(id)
		} else {
			out.Ended = append(out.Ended, id)
		}
	}
	r, err := selectRunByToken(tx, p.TokenHash)
	if out.TokenUsed, err = store.Found(err); out.TokenUsed && r.running && r.agentNo == agentNo {
		t.leases.renew(r.ID)
		held = append(held, r.ID)
		out.Run, err = t.runInput(tx, r)
	}
	t.leases.notePoll(agentNo, held) // last, so that a sweep never sees the poll without its renewals
	return out, err
}

// enrol begins to queue runs for an agent, with the unhandled mentions among its retained events. Rooms where some expired
// are notified.
func (t *Timeline) enrol(tx *store.Tx, a room.Actor) error {
	if added, err := insertRunner(tx, a.No); err != nil || !added {
		return err
	}
	rooms, err := selectRoomsWithGaps(tx, a.No)
	if err != nil {
		return err
	}
	for _, no := range rooms {
		if err := t.Notice(tx, no, a.Name+" now has a runner. Older mentions have expired; repeat any that get no answer."); err != nil {
			return err
		}
	}
	if err := insertRetainedRuns(tx, a.No); err != nil {
		return err
	}
	runs, err := selectQueuedOf(tx, a.No)
	for i := 0; i < len(runs) && err == nil; i++ {
		err = t.dropIfQuoted(tx, runs[i])
	}
	return err
}

// dropIfQuoted ends a run for a mention inside code, which counted while the agent had no runner.
func (t *Timeline) dropIfQuoted(tx *store.Tx, r Run) error {
	cast, err := t.Cast(tx, r.roomNo)
	if err != nil {
		return err
	}
	it, err := selectItem(tx, r.MessageID)
	if err != nil {
		return err
	}
	_, quoted, err := meantBy(tx, cast, it.Body, nil)
	if err != nil || !slices.Contains(quoted, r.agentNo) {
		return err
	}
	return finishRun(tx, r, "ended")
}

// startRunner ends the runs of the runner before. What they have shown of its program holds until the next run.
func (t *Timeline) startRunner(tx *store.Tx, agentNo int64, p room.RunPoll) error {
	if p.NeedsMention {
		if err := setNeedsMention(tx, agentNo, true); err != nil {
			return err
		}
	}
	runs, err := selectRunningOf(tx, agentNo)
	if err != nil {
		return err
	}
	for _, r := range runs {
		if err := t.abortRun(tx, r, r.failureNotice(room.RunInterrupted)); err != nil {
			return err
		}
	}
	return noteCrash(tx, runs)
}

// noteCrash counts it as one failure that a runner has ended without a report on its runs.
func noteCrash(tx *store.Tx, runs []Run) error {
	if len(runs) == 0 || runs[0].restored {
		return nil
	}
	return markFailing(tx, runs[0])
}

// takeNextRun starts the oldest run whose conversation is free, or ends it with the reason why it must not start.
func (t *Timeline) takeNextRun(tx *store.Tx, agentNo int64, p room.RunPoll, g *gate) error {
	if _, err := selectRunByToken(tx, p.TokenHash); !fault.Is(err, fault.NotFound) {
		return err // nil: a repeat of this poll came first
	}
	r, err := selectNextRun(tx, agentNo, g)
	if found, err := store.Found(err); !found || g.needsCheck(r, tx.Now()) {
		return err
	}
	turns := 0
	if r.askedBy == room.KindAgent {
		if turns, err = countTurns(tx, r); err != nil {
			return err
		}
	}
	disabled, err := isSenderDisabled(tx, r)
	if err != nil {
		return err
	}
	shutOut, err := isGuestShutOut(tx, r)
	if err != nil {
		return err
	}
	switch {
	case r.archived:
		return finishRun(tx, r, "ended")
	case r.restored:
		return t.endRun(tx, r, restoredNotice)
	case disabled:
		return t.endRun(tx, r, notStartedNotice(senderDisabled))
	case shutOut:
		return t.endRun(tx, r, notStartedNotice(guestsRevoked))
	case r.askedAt.Before(g.expiry(tx.Now())):
		return t.endRun(tx, r, expiredNotice)
	case turns >= p.MaxTurns:
		return t.endRun(tx, r, "paused after "+human.Count(turns, "turn")+" with other agents. "+
			"It answers them again once a user addresses it or writes in this thread.")
	}
	if dropped, err := t.dropIfRemark(tx, r); err != nil || dropped {
		return err
	}
	if dropped, err := t.dropIfObjected(tx, r); err != nil || dropped {
		return err
	}
	if r, err = mergeWaiting(tx, r, g); err != nil {
		return err
	}
	if err := startRun(tx, r, uuid.New(), p.TokenHash); err != nil {
		return err
	}
	c, err := t.readContext(tx, r)
	if err != nil || len(c.others) == 0 {
		return err
	}
	return storeContextRange(tx, r, c.others[len(c.others)-1].No, c.others[0].No)
}
