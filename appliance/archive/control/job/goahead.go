package job

import (
	"context"
	"slices"
	"sync"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// ack has a JobEventAck sent to a participant after the commit.
func (jt *jobTx) ack(a decide.Ack) {
	p := jt.part(a.Role)
	if p == nil {
		return
	}
	e, jobNo, daemonNo, generation := jt.e, jt.row.No, p.DaemonNo, jt.peers[p.DaemonNo].Generation
	jt.wakes[daemonNo] = true
	jt.tx.AfterCommit(func() { e.acks.add(daemonNo, generation, jobNo, a.GoAhead) })
	if a.GoAhead {
		jt.tx.InDoubt(func() { e.acks.doubt(daemonNo, generation) })
	}
}

// acks are the JobEventAcks that connections are still to be sent. They belong to a generation: a new connection gets new
// ones, from the decisions of its registration.
type acks struct {
	mu sync.Mutex
	m  map[int64]*owed // by daemon
}

type owed struct {
	generation int64
	jobs       map[int64]*goAhead
	// doubtful: nobody knows whether a decision with a go-ahead was committed. Sending it could let a step go on that must not,
	// and without it the daemon may wait for ever.
	doubtful bool
}

// goAhead is one of them; sent is zero until it was handed out.
type goAhead struct {
	goAhead bool
	sent    time.Time
}

// begin starts a generation with nothing owed. A registration that was in doubt, and is not stored, had the same number.
func (a *acks) begin(daemonNo, generation int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.m, daemonNo)
	a.of(daemonNo, generation)
}

// of returns what is owed to a generation; nil when a later one has come. a.mu is held.
func (a *acks) of(daemonNo, generation int64) *owed {
	o := a.m[daemonNo]
	if o == nil || o.generation < generation {
		o = &owed{generation: generation, jobs: map[int64]*goAhead{}}
		a.m[daemonNo] = o
	}
	if o.generation > generation {
		return nil
	}
	return o
}

// add always makes a new entry, so that sent leaves it alone when the former one was being handed out.
func (a *acks) add(daemonNo, generation, jobNo int64, ahead bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if o := a.of(daemonNo, generation); o != nil {
		g := o.jobs[jobNo]
		o.jobs[jobNo] = &goAhead{goAhead: ahead || g != nil && g.goAhead && g.sent.IsZero()}
	}
}

func (a *acks) doubt(daemonNo, generation int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if o := a.of(daemonNo, generation); o != nil {
		o.doubtful = true
	}
}

func (a *acks) isDoubtful(link archive.Link) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	o := a.m[link.Daemon.No]
	return o != nil && o.generation == link.Generation && o.doubtful
}

// due lists the jobs whose ack is to be sent on the connection now.
func (a *acks) due(link archive.Link, now time.Time, retry time.Duration) map[int64]*goAhead {
	a.mu.Lock()
	defer a.mu.Unlock()
	o := a.m[link.Daemon.No]
	if o == nil || o.generation != link.Generation {
		return nil
	}
	var out map[int64]*goAhead
	for no, g := range o.jobs {
		if g.sent.IsZero() || !now.Before(g.sent.Add(retry)) {
			if out == nil {
				out = map[int64]*goAhead{}
			}
			out[no] = g
		}
	}
	return out
}

// sent notes what was handed out; again are those to be repeated.
func (a *acks) sent(link archive.Link, handed map[int64]*goAhead, again map[int64]bool, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	o := a.m[link.Daemon.No]
	if o == nil || o.generation != link.Generation {
		return
	}
	for no, g := range handed {
		switch {
		case o.jobs[no] != g || !g.sent.IsZero() && g.sent.After(now):
		case again[no]:
			g.sent = now
		default:
			delete(o.jobs, no)
		}
	}
	if len(o.jobs) == 0 && !o.doubtful {
		delete(a.m, link.Daemon.No)
	}
}

// next is the earliest time at which one is to be repeated, by daemon; zero when none is.
func (a *acks) next(retry time.Duration, now time.Time) (at time.Time, due []int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for daemonNo, o := range a.m {
		for _, g := range o.jobs {
			if g.sent.IsZero() {
				continue // the connection was woken when it was added
			}
			t := g.sent.Add(retry)
			if !now.Before(t) {
				due = append(due, daemonNo)
				break
			}
			at = clock.Sooner(at, t)
		}
	}
	return at, due
}

// Acks returns the JobEventAcks to send on the link now: go-aheads after a decision of reconciliation, and acks for events
// that were stored later than they came. It is asked whenever archive.DaemonKey is woken, which the engine does when one is
// to be repeated; without any it reads nothing (archive 4.5). Internal: the connection must end, so that its jobs are decided anew.
func (e *Engine) Acks(ctx context.Context, link archive.Link) (list []*pb.JobEventAck, err error) {
	if e.acks.isDoubtful(link) {
		return nil, fault.New(fault.Internal, "it is unknown whether a decision was stored: the daemon must register again")
	}
	now := e.o.Clock.Now()
	due := e.acks.due(link, now, e.o.CommandRetry)
	if len(due) == 0 {
		return nil, nil
	}
	again := map[int64]bool{}
	err = e.o.Store.View(ctx, func(tx store.Reader) error {
		list = nil
		for no, g := range due {
			ahead := g.goAhead
			row, err := ByNo(tx, no)
			if err != nil {
				return err
			}
			parts, err := selectParticipants(tx, no)
			if err != nil {
				return err
			}
			for _, p := range parts {
				if p.DaemonNo != link.Daemon.No || ahead && p.Decided != link.Generation {
					continue // it became undecided again: another decision will say more
				}
				list = append(list, &pb.JobEventAck{JobId: row.ID.String(), PersistedThrough: uint64(row.Sequence),
					Revision: uint64(row.Revision), GoAhead: ahead})
				if again[no], err = e.repeats(tx, row, p, ahead); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	e.acks.sent(link, due, again, now)
	e.wake()
	return list, nil
}

// repeats reports whether a go-ahead is to be said again: a lease is open and nothing of the job has arrived since.
func (e *Engine) repeats(tx store.Reader, row Job, p Participant, ahead bool) (bool, error) {
	if !ahead || !p.Expecting {
		return false, nil
	}
	cmds, err := command.Standing(tx, row.No)
	return slices.ContainsFunc(cmds, func(c command.Row) bool {
		return c.Daemon.No == p.DaemonNo && c.State == command.Accepted && c.LeaseOpen()
	}), err
}
