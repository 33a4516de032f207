package job_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
)

// chaos plays two correct daemons over connections that drop, repeat, delay and reorder messages and end at any time,
// against a control that is killed now and then.
type chaos struct {
	*driver
	rng   *rand.Rand
	id    uuid.UUID
	peers []*peer
	quiet bool // nothing is lost any more
}

// peer is a daemon with what is on its way.
type peer struct {
	*actor
	inbox   []*pb.Command
	retired map[string]bool // leases that control retired
	through uint64          // highest sequence that control acknowledged
	flows   bool            // the job may be spoken of on this connection
	sentTo  uint64          // last event sent on this connection
	quietAt time.Time       // since when nothing was acknowledged
	effects map[pb.JobStep]int
}

func newChaos(t *testing.T, seed uint64) *chaos {
	t.Helper()
	d, id := newDriver(t, 0, false)
	c := &chaos{driver: d, rng: rand.New(rand.NewPCG(seed, 1)), id: id}
	for _, a := range []*actor{d.r.nas, d.r.vault} {
		c.peers = append(c.peers, &peer{actor: a, retired: map[string]bool{}, effects: map[pb.JobStep]int{}})
	}
	return c
}

// luck is true in n of 100 cases, and never when it is quiet.
func (c *chaos) luck(n int) bool { return !c.quiet && c.rng.IntN(100) < n }

func (c *chaos) step() {
	p := c.peers[c.rng.IntN(2)]
	switch {
	case c.luck(1) && c.luck(50):
		c.reopen()
		for _, q := range c.peers {
			q.lost()
		}
		return
	case c.luck(1) && c.luck(50) && p.sending != nil:
		p.lost()
		p.offline()
		return
	case c.luck(1):
		p.lost()
	}
	if p.sending == nil {
		p.lost()
		p.register()
		return
	}
	switch c.rng.IntN(6) {
	case 0:
		c.receive(p)
	case 1:
		c.answer(p)
	case 2:
		c.workOn(p)
	case 3, 4:
		c.tell(p)
	case 5:
		c.r.clk.Advance(time.Duration(c.rng.IntN(6)) * time.Second)
		c.r.run()
	}
}

// lost ends the connection with everything on it.
func (p *peer) lost() {
	p.sending, p.inbox, p.flows, p.sentTo = nil, nil, false, 0
}

// receive takes what control sends into the inbox; some of it is lost, comes twice or in another order.
func (c *chaos) receive(p *peer) {
	acks, err := c.r.eng.Acks(c.r.ctx(), p.link)
	c.r.ok("acks", err)
	for _, ack := range acks {
		if c.luck(10) {
			continue
		}
		c.acked(p, ack)
		if ack.GoAhead && !p.flows {
			p.flows, p.sentTo = true, ack.PersistedThrough
		}
	}
	claimed, err := p.sending.Next(c.r.ctx(), 1<<20)
	c.r.ok("next", err)
	for _, m := range claimed {
		if c.luck(10) {
			continue
		}
		p.inbox = append(p.inbox, m.Command)
		if c.luck(10) {
			p.inbox = append(p.inbox, proto.CloneOf(m.Command))
		}
	}
	if c.luck(10) {
		slices.Reverse(p.inbox)
	}
}

func (c *chaos) acked(p *peer, ack *pb.JobEventAck) {
	part := p.part(c.id)
	if part == nil {
		return
	}
	if ack.PersistedThrough > p.through {
		p.through, p.quietAt = ack.PersistedThrough, c.r.clk.Now()
	}
	k := part.cursor
	k.OutboxFirstSequence = 0
	for _, ev := range part.events {
		if ev.Sequence > p.through {
			k.OutboxFirstSequence = ev.Sequence
			break
		}
	}
	k.SettledCommandIds = slices.DeleteFunc(k.SettledCommandIds, func(id string) bool {
		for _, ev := range part.events {
			if ev.CommandId == id && ev.Kind >= completedEvent && ev.Sequence <= p.through {
				return true
			}
		}
		return false
	})
}

// answer decides on the first command of the inbox as archive 2.6 says. The answer may be lost.
func (c *chaos) answer(p *peer) {
	if len(p.inbox) == 0 {
		return
	}
	m := p.inbox[0]
	p.inbox = p.inbox[1:]
	ack := p.known[m.CommandId]
	if ack != nil {
		again := proto.CloneOf(ack)
		again.Status, again.StoredStatus = pb.AckStatus_ACK_STATUS_DUPLICATE, ack.Status
		if part := p.part(c.id); part != nil {
			again.Cursor = proto.CloneOf(part.cursor)
		}
		ack = again
	} else if code := p.refuses(m); code != 0 {
		ack = &pb.CommandAck{CommandId: m.CommandId, Status: pb.AckStatus_ACK_STATUS_REJECTED, PayloadSha256: archive.PayloadDigest(m),
			Error: &pb.ErrorDetail{Code: code, Retryable: archive.Retryable(code), Message: "refused"}, DecidedAt: timestamppb.New(start)}
		if part := p.part(c.id); part != nil {
			ack.Cursor = proto.CloneOf(part.cursor)
		}
		p.known[m.CommandId] = ack
	} else {
		ack = p.takes(m)
	}
	fresh := m.GetExecuteStep() != nil || m.GetCancelJob() != nil
	if fresh && ack.Status == accepted {
		p.flows, p.sentTo = true, max(p.sentTo, p.through)
	}
	if !c.luck(10) {
		c.r.ok("ack", c.r.queue.Acked(c.r.ctx(), p.link, ack))
	}
	if m.GetRequestJobSnapshot() != nil && ack.Status == accepted && !c.luck(10) {
		for _, part := range p.snapshotParts(c.id, func(s *pb.JobSnapshot) { s.CommandId = m.CommandId }) {
			c.r.ok("snapshot", c.r.eng.Snapshot(c.r.ctx(), p.link, part))
		}
	}
}

// refuses is why the daemon refuses a new command, 0 when it does not.
func (p *peer) refuses(m *pb.Command) pb.ErrorCode {
	part := p.jobs[m.JobId]
	pre := m.GetPrecondition()
	if p.retired[m.CommandId] {
		return pb.ErrorCode_ERROR_CODE_STALE_LEASE
	}
	if part == nil {
		if m.GetAssignJob() != nil || m.GetReconcileJob().GetDisposition() == restore {
			return 0
		}
		return pb.ErrorCode_ERROR_CODE_NOT_FOUND
	}
	k := part.cursor
	unsent := k.OutboxFirstSequence != 0
	if part.ended {
		return pb.ErrorCode_ERROR_CODE_UNSAFE_STATE
	}
	if m.GetRequestJobSnapshot() != nil {
		return 0
	}
	if rec := m.GetReconcileJob(); rec != nil {
		switch {
		case pre.ExpectedRevision < p.confirmed(part) || pre.ExpectedLastEventSequence < p.through:
			return pb.ErrorCode_ERROR_CODE_STALE_SEQUENCE
		case rec.Disposition == resume && (k.State == cancelling || k.State == cancelled):
			return pb.ErrorCode_ERROR_CODE_UNSAFE_STATE
		case rec.Disposition == resume && k.Committed && !rec.Authoritative.Committed:
			return pb.ErrorCode_ERROR_CODE_COMMIT_CONFLICT
		}
		for _, ev := range part.events {
			if rec.Disposition == resume && ev.Sequence > p.through && !slices.Contains(rec.RetireCommandIds, ev.CommandId) {
				return pb.ErrorCode_ERROR_CODE_BUSY
			}
		}
		return 0
	}
	switch open := len(k.OpenCommandIds) > 0; {
	case pre.ExpectedRevision < k.Revision || pre.ExpectedLastEventSequence < k.LastEventSequence:
		return pb.ErrorCode_ERROR_CODE_STALE_SEQUENCE
	case (pre.ExpectedRevision > k.Revision || pre.ExpectedLastEventSequence > k.LastEventSequence) && (open || unsent):
		return pb.ErrorCode_ERROR_CODE_STALE_SEQUENCE
	case m.GetCancelJob() != nil && (k.Committed || k.State == manual || k.State == cancelled):
		return pb.ErrorCode_ERROR_CODE_UNSAFE_STATE
	case m.GetCancelJob() != nil && k.State == cancelling, m.GetCancelJob() == nil && open:
		return pb.ErrorCode_ERROR_CODE_BUSY
	case m.GetExecuteStep() != nil && k.State != assigned, m.GetCloseJob() != nil && k.State == manual:
		return pb.ErrorCode_ERROR_CODE_UNSAFE_STATE
	}
	return 0
}

// confirmed is the revision that control has confirmed to the daemon.
func (p *peer) confirmed(part *part) uint64 {
	rev := uint64(1)
	for _, ev := range part.events {
		if ev.Sequence <= p.through {
			rev = ev.ResultingRevision
		}
	}
	return rev
}

// takes accepts a command.
func (p *peer) takes(m *pb.Command) *pb.CommandAck {
	part := p.jobs[m.JobId]
	if c := m.GetCancelJob(); c != nil && part != nil { // it closes an open step lease
		for _, id := range part.cursor.OpenCommandIds {
			part.commands[id].LeaseState = pb.LeaseState_LEASE_STATE_SETTLED
		}
	}
	ack := p.take1(m)
	part = p.jobs[m.JobId]
	if rec := m.GetReconcileJob(); rec != nil {
		for _, id := range rec.RetireCommandIds {
			p.retired[id] = true
		}
		if rec.Disposition != hold {
			part.events = slices.DeleteFunc(part.events, func(ev *pb.JobEvent) bool {
				return ev.Sequence > p.through && (p.retired[ev.CommandId] || rec.Disposition == abandon)
			})
			p.through = max(p.through, rec.Authoritative.LastEventSequence)
			p.sentTo = min(p.sentTo, p.through)
		}
	}
	return ack
}

// workOn makes the next event of the open lease.
func (c *chaos) workOn(p *peer) {
	part := p.part(c.id)
	if part == nil || len(part.cursor.OpenCommandIds) == 0 {
		return
	}
	lease := part.cursor.OpenCommandIds[len(part.cursor.OpenCommandIds)-1]
	if part.cursor.State == cancelling {
		p.emit(c.id, cancelledEvent)
		return
	}
	if part.cursor.State == manual {
		return
	}
	begun := slices.ContainsFunc(part.events, func(ev *pb.JobEvent) bool { return ev.CommandId == lease })
	switch {
	case !begun:
		p.emit(c.id, startedEvent)
	case c.rng.IntN(7) != 0:
		p.emit(c.id, progressEvent)
	case c.luck(8) && !archive.Irreversible(part.steps[lease]):
		p.emit(c.id, failedEvent)
	default:
		p.effects[part.steps[lease]]++
		p.emit(c.id, completedEvent)
	}
}

// tell sends the next event, now and then another one, and takes the answer.
func (c *chaos) tell(p *peer) {
	part := p.part(c.id)
	if part == nil || !p.flows {
		return
	}
	if c.r.clk.Now().Sub(p.quietAt) > 15*time.Second && p.sentTo > p.through {
		p.sentTo, p.quietAt = p.through, c.r.clk.Now() // nothing was acknowledged for command_retry: again
	}
	var next []*pb.JobEvent
	for _, ev := range part.events {
		if ev.Sequence > p.sentTo {
			next = append(next, ev)
		}
	}
	if len(next) == 0 {
		return
	}
	ev := next[0]
	p.sentTo = ev.Sequence
	if c.luck(25) {
		return // lost
	}
	if c.luck(20) && len(next) > 1 {
		ev = next[1] // out of order
	}
	for range 1 + c.rng.IntN(2) {
		ack, err := c.r.eng.Event(c.r.ctx(), p.link, ev)
		c.r.ok("event", err)
		if ack != nil && !c.luck(10) {
			c.acked(p, ack)
		}
	}
}

// TestRandomTroubleEndsInOneOutcome runs whole jobs through random trouble, then in peace to their end.
func TestRandomTroubleEndsInOneOutcome(t *testing.T) {
	needs.TimeUnlessRace(t)
	t.Parallel()
	rows, ends, refused := map[string]int{}, map[pb.JobState]int{}, 0
	first, _ := strconv.ParseUint(os.Getenv("SIGNALBOX_CHAOS_SEED"), 10, 64)
	for seed := first; seed < first+4; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := newChaos(t, seed)
			cancelAt := -1
			if seed%3 == 2 {
				cancelAt = 40 + c.rng.IntN(150)
			}
			committed := false
			ended := false
			for n := 0; n < 4000 && !ended; n++ {
				c.quiet = n > 1000
				if n == cancelAt {
					_ = c.r.eng.Cancel(c.r.ctx(), c.id, "enough", job.By{Principal: "ann"}) // may be too late, or in MANUAL
				}
				c.step()
				if n%10 != 0 {
					continue
				}
				if open := c.r.number(`SELECT count(*) FROM daemon_commands WHERE kind = 17 AND state = 'accepted' AND lease = 2`); open > 1 {
					t.Fatalf("%d steps are open at once\n%s", open, c.r.story(c.id))
				}
				d := c.r.show(c.id)
				if committed && !d.Committed {
					t.Fatalf("the commit flag went back\n%s", c.r.story(c.id))
				}
				committed = d.Committed
				switch {
				case d.State == waiting && d.Wait != pb.WaitReason_WAIT_REASON_CLIENT_OFFLINE &&
					(d.Wait == pb.WaitReason_WAIT_REASON_COMMAND_UNACKED || d.Wait == pb.WaitReason_WAIT_REASON_OPERATOR_HOLD):
					c.r.ok("retry", c.r.eng.Retry(c.r.ctx(), c.id, 3, job.By{}))
				case d.State >= completed || d.State == manual:
					ended = c.quiet
				}
			}
			d := c.r.show(c.id)
			if !ended || d.State == manual {
				t.Fatalf("ended %v in %v (%v)\n%s", ended, d.State, d.Error, c.r.story(c.id))
			}
			for _, row := range c.r.seen.rows {
				rows[row]++
			}
			ends[d.State]++
			refused += len(c.r.seen.refused)
			c.check(c.id)
			if d.State == completed {
				if len(d.Steps) != 5 || !d.Committed {
					t.Fatalf("%+v", d.Job)
				}
				for _, s := range d.Steps {
					if s.Evidence == nil {
						t.Errorf("no evidence of %v", s.Step)
					}
				}
				if n := c.peers[1].effects[commit]; n != 1 {
					t.Errorf("COMMIT took effect %d times", n)
				}
			} else if d.Committed {
				t.Errorf("%v and committed", d.State)
			}
		})
	}
	t.Logf("decisions %v, ends %v, %d events refused", rows, ends, refused)
	for _, row := range []string{"4.2/9", "4.2/14", "4.2/16"} {
		if rows[row] == 0 && first == 0 {
			t.Errorf("the trouble never led to row %s", row)
		}
	}
	if refused == 0 || ends[completed] == 0 || ends[cancelled] == 0 {
		t.Errorf("%d events refused, ends %v: the trouble is none", refused, ends)
	}
}
