package daemon

import (
	"context"
	"sync"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/frame"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

// session is one registered connection. Its reader handles frames one by one; the other goroutines beat, deliver the
// outboxes and answer queries. The first of them to fail ends all.
type session struct {
	d          *Daemon
	conn       Conn
	generation uint64
	limits     *pb.Limits
	heartbeat  time.Duration
	retry      time.Duration // of unacknowledged events and route updates

	ctx   context.Context
	end   context.CancelCauseFunc
	group sync.WaitGroup

	mu       sync.Mutex
	beats    uint64 // heartbeats sent
	acked    uint64 // the highest acknowledged
	flows    map[outboxKey]*flow
	answered map[string]bool // command IDs of queries that this connection answers or has answered
	queries  int             // inventory answers at work

	calls sync.Map // the open ones about backups, by ID: their context.CancelFunc
	paged sync.Map // the folders of which control has yet to fetch pages, by resource ID: a pagedTree

	beating        sync.Mutex // keeps heartbeats in sequence
	reportedUsable bool       // the last one named no problem of the torrent client

	reportsAcks chan *pb.CopyReportsAck
}

// serve runs the connection until it ends and waits for everything that it started. With a server of another version it only
// exchanges heartbeats, until an upgrade restarts one side; to the daemon's jobs that is no connection.
func (s *session) serve(ctx context.Context, mismatch string) error {
	s.ctx, s.end = context.WithCancelCause(ctx)
	s.d.mu.Lock()
	s.d.state, s.d.refusal, s.d.mismatch = Waiting, "", mismatch
	if mismatch == "" {
		s.d.session, s.d.state = s, Registered
		s.group.Go(func() { s.end(s.reportDisks()) })
		s.group.Go(s.pump)
		if s.d.o.Scrubs != nil {
			s.group.Go(func() { s.end(s.reportCopies()) })
		}
	}
	s.d.mu.Unlock()
	s.group.Go(func() { s.end(s.beat()) })
	s.group.Go(func() { s.end(s.read(mismatch != "")) })
	<-s.ctx.Done()
	s.d.mu.Lock()
	s.d.session, s.d.state = nil, Waiting
	s.d.mu.Unlock()
	s.conn.Close(CloseNormal, "")
	s.group.Wait()
	return context.Cause(s.ctx)
}

// send queues one payload. The error ends the connection.
func (s *session) send(ctx context.Context, e *pb.Envelope, lane Lane, correlation string) error {
	if s.d.dead.Load() {
		return errKilled
	}
	e.EnvelopeId, e.Version, e.SentAt = uuid.NewString(), ownVersion(), s.d.sentAt()
	e.ClientId, e.ConnectionGeneration, e.CorrelationId = s.d.machine.ClientID, s.generation, correlation
	return s.conn.Send(ctx, e, lane)
}

// read handles what control sends.
func (s *session) read(onlyHeartbeats bool) error {
	for {
		f, err := s.conn.Receive()
		if err != nil {
			return err
		}
		if s.ctx.Err() != nil {
			return context.Cause(s.ctx)
		}
		if f.Envelope.GetConnectionGeneration() != s.generation {
			continue // of a replaced connection: dropped
		}
		date.Corroborate(s.d.o.Clock, f.Envelope.GetSentAt().AsTime())
		if onlyHeartbeats && f.Envelope.GetHeartbeatAck() == nil {
			continue
		}
		if err := s.handle(f); err != nil {
			return err
		}
	}
}

func (s *session) handle(f *frame.Frame) error {
	switch p := f.Envelope.GetPayload().(type) {
	case *pb.Envelope_Command:
		return s.d.command(s.ctx, s, f)
	case *pb.Envelope_HeartbeatAck:
		s.mu.Lock()
		if p.HeartbeatAck.GetSequence() <= s.beats {
			s.acked = max(s.acked, p.HeartbeatAck.GetSequence())
		}
		s.mu.Unlock()
		return nil
	case *pb.Envelope_JobEventAck:
		return s.eventAck(p.JobEventAck)
	case *pb.Envelope_RouteUpdateAck:
		return s.routeAck(p.RouteUpdateAck)
	case *pb.Envelope_CopyReportsAck:
		s.reportsAck(p.CopyReportsAck)
	case *pb.Envelope_BackupRequest:
		s.call(p.BackupRequest)
	case *pb.Envelope_ProtocolError:
		e := p.ProtocolError.GetError()
		err := fault.New(fault.Incompatible, "the server reports %s: %s", e.GetCode(), e.GetMessage())
		s.d.tell(Notice{What: WhatProtocol, Generation: s.generation, Code: e.GetCode(), Err: err})
		if p.ProtocolError.GetFatal() {
			return err
		}
	}
	return nil
}

// missedBeats is how many unanswered heartbeats end the connection (archive 2.5).
const missedBeats = 2

// beat sends heartbeats and ends the connection when two were not acknowledged.
func (s *session) beat() error {
	wasBehind := date.Behind(s.d.o.Clock)
	for loop.Sleep(s.ctx, s.d.o.Clock, s.heartbeat) {
		isBehind := date.Behind(s.d.o.Clock)
		if isBehind && !wasBehind { // the server raises its alert at a registration
			return fault.New(fault.Unavailable, "the clock was set back by over 7 days")
		}
		wasBehind = isBehind
		s.mu.Lock()
		missing := s.beats - s.acked
		s.mu.Unlock()
		if missing >= missedBeats {
			return fault.New(fault.Timeout, "the server did not acknowledge %d heartbeats", missing)
		}
		s.beating.Lock()
		err := s.sendHeartbeat()
		s.beating.Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

// sendHeartbeat needs s.beating.
func (s *session) sendHeartbeat() error {
	hb := &pb.Heartbeat{SentAt: s.d.sentAt(), OutboxDepth: s.d.outboxDepth(s.ctx), BusyWorkers: s.d.busyWorkers()}
	s.mu.Lock()
	s.beats++
	hb.Sequence = s.beats
	s.mu.Unlock()
	hb.BackendProblem, hb.RootProblem = s.backendProblem()
	s.reportedUsable = hb.BackendProblem == ""
	return s.send(s.ctx, &pb.Envelope{Payload: &pb.Envelope_Heartbeat{Heartbeat: hb}}, Urgent, "")
}

// outboxDepth is the number of unconfirmed events; the last known one when the database does not answer.
func (d *Daemon) outboxDepth(ctx context.Context) uint32 {
	n, err := store.Get(ctx, d.o.Store, outboxDepth)
	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil {
		d.depth = n
	}
	return uint32(min(d.depth, 1<<31))
}

func (d *Daemon) busyWorkers() uint32 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return uint32(len(d.runners))
}
