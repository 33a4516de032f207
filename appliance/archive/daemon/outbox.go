package daemon

import (
	"context"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// backlog is what control has not confirmed of one outbox: the events of a job, or the updates of one side of a route.
type backlog struct {
	key         outboxKey
	first, last uint64
}

// outboxKey is the key of a route's side, or the ID of a job without a side.
type outboxKey = routeKey

// flow is the delivery of one outbox over one connection. Only the pump uses its fields.
type flow struct {
	first    uint64        // of the backlog, as last seen
	next     uint64        // sequence to send from
	resendAt time.Duration // by Clock.Elapsed
}

// outboxPage bounds the events in memory at a time.
const outboxPage = 32

// allow lets the job's events out, from the first unconfirmed one on: a go-ahead, or a newly accepted ExecuteStep or CancelJob
// (archive 4.5).
func (s *session) allow(job uuid.UUID) {
	s.mu.Lock()
	s.flows[outboxKey{id: job}] = &flow{}
	s.mu.Unlock()
	s.d.outboxChanged()
}

// flow is nil for a job that is not allowed yet. Routes need no go-ahead.
func (s *session) flow(key outboxKey) *flow {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.flows[key] == nil && key.side != pb.ParticipantRole_PARTICIPANT_ROLE_UNSPECIFIED {
		s.flows[key] = &flow{}
	}
	return s.flows[key]
}

// outboxChanged has the connection, if there is one, look at the outboxes. It does not block.
func (d *Daemon) outboxChanged() { wake.Hint(d.outboxNews) }

// eventAck takes in what control has stored and, with go_ahead, that the job is decided and its leases confirmed.
func (s *session) eventAck(a *pb.JobEventAck) error {
	job, err := uuid.Parse(a.GetJobId())
	if err != nil {
		return nil
	}
	var open []uuid.UUID
	known := false
	err = s.d.update(s.ctx, "daemon.event_ack", func(tx *store.Tx) error {
		open = open[:0]
		row, ok, err := selectJob(tx, job)
		if known = ok && !row.Ended; err != nil || !known {
			return err
		}
		if _, err := markAcked(tx, job, min(a.GetPersistedThrough(), row.Sequence)); err != nil {
			return err
		}
		// What the other participant has added since is not confirmed to this one: no command has told of it.
		row.ConfirmedSequence = max(row.ConfirmedSequence, min(a.GetPersistedThrough(), row.Sequence))
		row.ConfirmedRevision = max(row.ConfirmedRevision, min(a.GetRevision(), row.Revision))
		trimmed, err := trimEvents(tx, job, keptProgress)
		if err != nil {
			return err
		}
		row.TrimmedThrough = max(row.TrimmedThrough, trimmed)
		leases, err := jobLeases(tx, job)
		if err != nil {
			return err
		}
		for _, l := range leases {
			if l.State == pb.LeaseState_LEASE_STATE_OPEN {
				open = append(open, l.CommandID)
			}
		}
		return updateJob(tx, row)
	})
	if err != nil || !known {
		return err
	}
	if err := s.d.at(AckStored, job); err != nil {
		return err
	}
	if a.GetGoAhead() {
		s.allow(job)
		for _, l := range open {
			s.d.confirm(l, s)
		}
	}
	s.d.outboxChanged() // the wait for the rest counts from now
	return nil
}

// pump delivers the outboxes until the session ends. An error ends the session.
func (s *session) pump() {
	loop.Loop{Clock: s.d.o.Clock, Hint: s.d.outboxNews, Trouble: s.end, Pause: s.retry, Turn: s.deliver}.Run(s.ctx)
}

// deliver sends one page of each outbox that has something unsent. An outbox starts over when nothing of it was sent or
// confirmed for command_retry (archive 2.8, 6.2); due is when the first of them would.
func (s *session) deliver(ctx context.Context, _ bool) (due time.Time, err error) {
	backlogs, err := store.Get(ctx, s.d.o.Store, selectBacklogs)
	if err != nil {
		return due, err
	}
	c := s.d.o.Clock
	for _, b := range backlogs {
		f := s.flow(b.key)
		if f == nil {
			continue
		}
		if b.first != f.first {
			f.first, f.resendAt = b.first, c.Elapsed()+s.retry
		}
		if f.next < b.first || f.resendAt <= c.Elapsed() {
			f.next = b.first
		}
		if f.next <= b.last {
			send := s.sendRouteUpdates
			if b.key.side == pb.ParticipantRole_PARTICIPANT_ROLE_UNSPECIFIED {
				send = s.sendEvents
			}
			if f.next, err = send(b.key, f.next); err != nil {
				return due, err
			}
			f.resendAt = c.Elapsed() + s.retry
			s.d.outboxChanged() // there may be another page
		}
		due = clock.Sooner(due, loop.Date(c, f.resendAt))
	}
	return due, nil
}

// sendEvents sends one page of a job's outbox, and returns where the next begins.
func (s *session) sendEvents(job outboxKey, from uint64) (next uint64, err error) {
	var page []OutboxEvent
	err = s.d.update(s.ctx, "daemon.send", func(tx *store.Tx) (err error) {
		if page, err = unackedEvents(tx, job.id, from, outboxPage); err != nil {
			return err
		}
		return markSent(tx, job.id, page)
	})
	for i := 0; i < len(page) && err == nil; i++ {
		from = page[i].Event.GetSequence() + 1
		if err = s.send(s.ctx, &pb.Envelope{Payload: &pb.Envelope_JobEvent{JobEvent: page[i].Event}}, Bulk, ""); err == nil {
			err = s.d.at(EventSent, job.id)
		}
	}
	return from, err
}
