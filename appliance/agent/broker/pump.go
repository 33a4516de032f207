package broker

import (
	"context"
	"slices"
	"time"

	"signalbox/appliance/agent/celeryevent"
	"signalbox/appliance/agent/task/ingest"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/wake"
)

const (
	// probeEvery is how often the broker is asked for a sign of life, and so how long a task's events wait for others to share a commit.
	probeEvery = time.Second
	// maxBatchEvents and maxBatchBytes bound one commit, and with queuedMessages the memory of a subscription.
	maxBatchEvents = 1000
	maxBatchBytes  = 8 << 20
	queuedMessages = 8
	// maxEventRate is how many events are read in a second. The rest waits in the broker, which drops a subscriber that stays behind.
	maxEventRate = 10000
)

// subscriptionError is the broker's doing, and not the database's.
type subscriptionError struct{ error }

// pump moves the messages of one subscription into its stream.
type pump struct {
	clock  clock.Clock
	sub    Subscription
	stream *ingest.Stream

	batch      []ingest.Heard
	bytes      int
	batchBegan time.Duration
	// A failure is stored as soon as nothing else waits. It then comes before an agent's copy, whose traceback may be cut and would make
	// another failure group.
	hasFailure bool

	probing       bool
	probedAt      time.Time
	probedElapsed time.Duration
}

type arrival struct {
	Message
	at  time.Time
	err error

	events  []celeryevent.Event
	skipped celeryevent.Skipped
	bytes   int
}

// parse replaces the body, which can be far larger than its events, before the arrival is queued.
func (a *arrival) parse() {
	switch {
	case a.err != nil || a.Probed:
	case a.Skip != 0:
		a.skipped[a.Skip]++
	default:
		a.events, a.skipped = celeryevent.Parse(a.Body)
		a.bytes, a.Body = len(a.Body), nil
	}
}

func newPump(c clock.Clock, sub Subscription, stream *ingest.Stream) *pump {
	return &pump{clock: c, sub: sub, stream: stream, batchBegan: c.Elapsed()}
}

// run returns the error that ended the subscription, after it has stored what had arrived.
func (p *pump) run(ctx context.Context) error {
	arrivals, urgent := make(chan arrival, queuedMessages), make(chan struct{}, 1)
	go p.receive(arrivals, urgent)
	defer func() {
		p.sub.Close()
		for range arrivals {
		}
	}()
	defer context.AfterFunc(ctx, p.sub.Close)()
	storing := context.WithoutCancel(ctx)
	timer := p.clock.NewTimer(probeEvery)
	defer timer.Stop()
	for {
		isDue := false
		select {
		case <-timer.C():
			timer.Reset(probeEvery)
			isDue = true
		case <-urgent:
		}
		for range len(arrivals) {
			if err := p.take(storing, <-arrivals); err != nil {
				return err
			}
		}
		switch {
		case isDue, p.hasFailure && len(arrivals) == 0:
			if err := p.flush(storing); err != nil {
				return err
			}
		case p.hasFailure:
			wake.Hint(urgent)
		}
		if isDue {
			p.probe()
		}
	}
}

// receive ends with an arrival that has an error. Routine ones wait for the timer or a full queue, because waking a goroutine for
// each would cost more than storing it.
func (p *pump) receive(arrivals chan<- arrival, urgent chan<- struct{}) {
	defer close(arrivals)
	for {
		m, err := p.sub.Next()
		a := arrival{Message: m, at: p.clock.Now(), err: err}
		a.parse()
		arrivals <- a
		if err != nil || a.Probed || a.hasFailure() || len(arrivals) == cap(arrivals) {
			wake.Hint(urgent)
		}
		if err != nil {
			return
		}
	}
}

func (a *arrival) hasFailure() bool {
	return slices.ContainsFunc(a.events, func(e celeryevent.Event) bool { return e.Type == celeryevent.TaskFailed })
}

func (p *pump) probe() {
	if p.probing {
		return
	}
	p.probing, p.probedAt, p.probedElapsed = true, p.clock.Now(), p.clock.Elapsed()
	if p.sub.Probe() != nil {
		p.sub.Close() // Next then brings what had arrived, and the error
	}
}

func (p *pump) take(ctx context.Context, a arrival) error {
	if a.err == nil && !a.Probed {
		return p.add(ctx, a)
	}
	if err := p.flush(ctx); err != nil {
		return err
	}
	if a.err != nil {
		return subscriptionError{a.err}
	}
	if p.probing = false; a.Behind {
		return nil
	}
	p.stream.Warn(a.Warning)
	return p.stream.CaughtUp(ctx, p.probedAt, p.probedElapsed)
}

func (p *pump) add(ctx context.Context, a arrival) error {
	p.stream.Skip(a.skipped)
	for _, e := range a.events {
		p.batch = append(p.batch, ingest.Heard{Event: e, Arrived: a.at})
	}
	p.hasFailure = p.hasFailure || a.hasFailure()
	p.bytes += a.bytes
	if len(p.batch) >= maxBatchEvents || p.bytes >= maxBatchBytes {
		return p.flush(ctx)
	}
	return nil
}

func (p *pump) flush(ctx context.Context) error {
	err := p.stream.Hear(ctx, p.batch)
	if len(p.batch) >= maxBatchEvents {
		loop.Sleep(ctx, p.clock, p.batchBegan+time.Second*time.Duration(len(p.batch))/maxEventRate-p.clock.Elapsed())
	}
	clear(p.batch)
	p.batch, p.bytes, p.hasFailure = p.batch[:0], 0, false
	p.batchBegan = p.clock.Elapsed()
	return err
}
