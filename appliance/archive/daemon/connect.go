package daemon

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

// ended tells how one attempt to be connected went.
type ended struct {
	// registeredFor is how long the connection was registered; 0 when it never was.
	registeredFor time.Duration
	// retryAfter is control's lower bound for the next attempt.
	retryAfter time.Duration
	// refusal is the reason that control gave for not registering the daemon.
	refusal string
	// err is why the attempt failed, or the connection of that generation ended.
	err        error
	generation uint64
}

// connections keeps a connection until the run ends: it retries for ever, whatever the reason (archive 2.5).
func (d *Daemon) connections() {
	for n := 0; d.ctx.Err() == nil; n++ {
		d.mu.Lock()
		d.state = Dialing
		d.mu.Unlock()
		e := d.connect(d.ctx)
		if e.err != nil {
			d.tell(Notice{What: WhatDisconnected, Generation: e.generation, Err: e.err})
		}
		d.setWaiting(e.refusal)
		r := d.id.Reconnect // what control said last; only this goroutine uses it
		r.Initial, r.Cap = cmp.Or(r.Initial, archive.ReconnectInitial), cmp.Or(r.Cap, archive.ReconnectCap)
		if e.registeredFor >= cmp.Or(r.StableReset, archive.StableReset) {
			n = 0
		}
		delay := loop.Backoff{Initial: r.Initial, Cap: r.Cap}.Jittered(n, d.o.Random())
		delay = max(delay, min(e.retryAfter, r.Cap))
		if !loop.Sleep(d.ctx, d.o.Clock, delay) {
			return
		}
	}
}

func (d *Daemon) setWaiting(refusal string) {
	d.mu.Lock()
	d.state, d.refusal, d.mismatch = Waiting, refusal, ""
	d.mu.Unlock()
}

// connect dials, registers and serves one connection until it ends.
func (d *Daemon) connect(ctx context.Context) ended {
	// The deadline of a registration, which control keeps too, covers the way there.
	dialing, stop := d.deadline(ctx, archive.RegistrationDeadline)
	defer stop()
	conn, err := d.o.Dialer.Dial(dialing)
	if err != nil {
		return ended{err: err}
	}
	defer conn.Close(CloseNormal, "")
	answer, err := d.register(dialing, conn)
	if err != nil {
		return ended{err: err}
	}
	stop()
	if r := answer.GetRegisterRejected(); r != nil {
		d.tell(Notice{What: WhatRefused, Code: r.GetError().GetCode(), Err: errors.New(r.GetError().GetMessage())})
		return ended{retryAfter: max(r.GetRetryAfter().AsDuration(), r.GetError().GetRetryAfter().AsDuration()),
			refusal: r.GetError().GetMessage()}
	}
	date.Corroborate(d.o.Clock, answer.GetSentAt().AsTime())
	s, err := d.registered(ctx, conn, answer)
	if err != nil {
		return ended{err: err}
	}
	begun := d.o.Clock.Elapsed()
	mismatch := archive.Mismatch(d.o.Name, archive.Minor, answer.GetVersion().GetMinor())
	if mismatch != "" {
		d.tell(Notice{What: WhatMismatch, Generation: s.generation, Err: errors.New(mismatch)})
	} else {
		d.probeWays()
		d.tell(Notice{What: WhatConnected, Generation: s.generation})
	}
	err = s.serve(ctx, mismatch)
	return ended{registeredFor: d.o.Clock.Elapsed() - begun, generation: s.generation, err: err}
}

// deadline is a context that ends after t on the daemon's clock.
func (d *Daemon) deadline(ctx context.Context, t time.Duration) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := d.o.Clock.NewTimer(t)
	d.group.Go(func() {
		defer timer.Stop()
		select {
		case <-timer.C():
			cancel(fault.New(fault.Timeout, "the server did not respond within %v", t))
		case <-ctx.Done():
		}
	})
	return ctx, func() { cancel(nil) }
}

// register sends the request and returns the answer.
func (d *Daemon) register(ctx context.Context, conn Conn) (*pb.Envelope, error) {
	q := &pb.RegisterRequest{ProtocolVersion: ownVersion(), ClientId: d.machine.ClientID, ClientName: d.o.Name, Role: d.o.Role,
		ConnectionInstanceId: uuid.NewString(), Capabilities: d.machine.Capabilities, OfferedLimits: d.o.Offer, Software: d.o.Software}
	err := d.o.Store.View(ctx, func(tx store.Reader) error {
		id, err := selectIdentity(tx)
		if err != nil {
			return err
		}
		q.StateEpoch, q.LastGeneration = id.Epoch.String(), id.LastGeneration
		q.ActiveJobs, err = activeCursors(tx)
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, c := range q.ActiveJobs {
		if c.ActiveStep == pb.JobStep_JOB_STEP_RESTORE { // every control must be able to read the first message (archive 2.1)
			c.ActiveStep = pb.JobStep_JOB_STEP_UNSPECIFIED
		}
	}
	return conn.Register(ctx, &pb.Envelope{EnvelopeId: uuid.NewString(), Version: ownVersion(), SentAt: d.sentAt(),
		ClientId: d.machine.ClientID, Payload: &pb.Envelope_RegisterRequest{RegisterRequest: q}})
}

// sentAt is the machine's own time, so that the server can report a wrong clock. The protocol allows none before EarliestClock.
func (d *Daemon) sentAt() *timestamppb.Timestamp {
	at := timestamppb.New(date.Machine(d.o.Clock).Now())
	at.Seconds = max(at.Seconds, archive.EarliestClock)
	return at
}

func ownVersion() *pb.ProtocolVersion {
	return &pb.ProtocolVersion{Major: archive.Major, Minor: archive.Minor}
}

// registered takes in the answer of a successful registration. The generation is durable before the first envelope of the
// connection is sent (archive 2.5).
func (d *Daemon) registered(ctx context.Context, conn Conn, e *pb.Envelope) (*session, error) {
	a := e.GetRegisterResponse()
	generation := a.GetConnectionGeneration()
	if generation == 0 || generation > math.MaxInt64 {
		conn.Close(CloseViolation, "connection_generation")
		return nil, fault.Field("connection_generation", "the server sent %d, which is outside its range", generation)
	}
	limits := valid.LowerLimits(d.o.Offer, a.GetLimits())
	l := a.GetLiveness()
	r := Reconnect{Initial: atLeast(l.GetReconnectInitial(), shortestDelay), Cap: atLeast(l.GetReconnectCap(), shortestDelay),
		StableReset: atLeast(l.GetStableReset(), 0)}
	err := d.update(ctx, "daemon.registered", func(tx *store.Tx) error {
		if err := setLastGeneration(tx, generation); err != nil {
			return err
		}
		return setReconnect(tx, r)
	})
	if err != nil {
		return nil, err
	}
	d.id.Reconnect = r
	conn.Negotiated(Negotiated{Client: d.machine.ClientID, PeerMinor: e.GetVersion().GetMinor(), OwnMinor: archive.Minor,
		Generation: generation, Limits: limits})
	s := &session{d: d, conn: conn, generation: generation, limits: limits, heartbeat: atLeast(l.GetHeartbeatInterval(), shortestBeat),
		retry: atLeast(l.GetCommandRetry(), shortestBeat), flows: map[outboxKey]*flow{}, answered: map[string]bool{},
		reportsAcks: make(chan *pb.CopyReportsAck, 4)}
	s.heartbeat, s.retry = cmp.Or(s.heartbeat, archive.HeartbeatInterval), cmp.Or(s.retry, archive.CommandRetry)
	return s, nil
}

// What control may ask at most, so that a mistake there does not make this machine spin.
const (
	shortestDelay = 10 * time.Millisecond
	shortestBeat  = 100 * time.Millisecond
)

// atLeast reads a setting of control: 0 when it is not set, and otherwise no less than the floor.
func atLeast(p *durationpb.Duration, floor time.Duration) time.Duration {
	d := p.AsDuration()
	if d <= 0 {
		return 0
	}
	return max(d, floor)
}
