package broker

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task/ingest"
	"signalbox/appliance/agent/task/watch"
	"signalbox/appliance/agent/trend"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

const (
	// Interval is the time from one read to the next, as between agents' heartbeats.
	Interval = 10 * time.Second
	// readTimeout is shorter, so that a broker that hangs does not delay the others.
	readTimeout = 8 * time.Second
	// connectionsTimeout is the rest of the interval.
	connectionsTimeout = Interval - readTimeout
)

// changed is woken when a broker was set or removed.
type changed struct{}

// readerKey identifies the settings that a reader was opened with.
type readerKey struct {
	id       uuid.UUID
	revision int64
}

// Run reads the brokers of all active projects, and listens to their events, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	watch := s.o.Hub.Watch(changed{})
	defer watch.Stop()
	s.allowListeners(ctx)
	defer s.stopListeners()
	readers := map[readerKey]Reader{}
	loop.Loop{Clock: s.o.Clock, Hint: watch.C(), Pause: Interval,
		Turn:    func(ctx context.Context, _ bool) (time.Time, error) { return s.pollAll(ctx, readers) },
		Trouble: func(err error) { s.o.Trouble("read brokers", err) },
	}.Run(ctx)
	for _, r := range readers {
		r.Close()
	}
	return nil
}

func (s *Service) pollAll(ctx context.Context, readers map[readerKey]Reader) (next time.Time, err error) {
	began := s.o.Clock.Elapsed()
	if err := s.syncListeners(ctx, 0); err != nil {
		return next, err
	}
	all, err := store.Get(ctx, s.o.Store, allBrokers)
	if err != nil {
		return next, err
	}
	var polls sync.WaitGroup
	errs, used := make([]error, len(all)), map[readerKey]bool{}
	for i := range all {
		b, key := &all[i], readerKey{all[i].ID, all[i].revision}
		if !b.active {
			s.o.Observer.BrokerRemoved(b.projectID, b.Engine)
			continue
		}
		if used[key] = true; readers[key] == nil {
			readers[key] = s.open(b)
		}
		reader := readers[key]
		polls.Go(func() { errs[i] = s.poll(ctx, reader, b) })
	}
	polls.Wait()
	for key, r := range readers {
		if !used[key] {
			r.Close()
			delete(readers, key)
		}
	}
	if len(all) > 0 {
		next = loop.Date(s.o.Clock, began+Interval)
	}
	return next, errors.Join(errs...)
}

func (s *Service) poll(ctx context.Context, reader Reader, b *Broker) error {
	names, err := store.Get(ctx, s.o.Store, func(tx store.Reader) ([]string, error) { return queueNames(tx, b.ProjectNo, b.Engine) })
	if err != nil {
		return err
	}
	reading := s.read(ctx, reader, b, names)
	if ctx.Err() != nil { // the server stops, which says nothing about the broker
		return nil
	}
	err = s.o.Lazy.Update(ctx, "store broker counts", func(tx *store.Tx) error {
		stored, err := selectBroker(tx, b.ProjectNo, b.Engine)
		if err != nil || stored.ID != b.ID || stored.revision != b.revision {
			return store.NoRowIsZero(err)
		}
		return s.record(tx, &stored, reading)
	})
	if b.Engine == Celery {
		s.o.Router.Read(b.ProjectNo, ofWorkers(ctx, reader, b, &reading))
	}
	return err
}

// ofWorkers is what a reading shows of Celery's workers.
func ofWorkers(ctx context.Context, reader Reader, b *Broker, r *Reading) (shown ingest.BrokerReading) {
	for _, count := range r.Counts {
		if count.Consumers != nil {
			shown.Connections = new(optional.Value(shown.Connections) + *count.Consumers)
		}
		if count.Reserved != nil && shown.Reserved == nil {
			shown.Reserved = map[string]bool{}
			for _, id := range r.Unacked {
				shown.Reserved[id] = true
			}
		}
	}
	if b.Events && b.Kind == Redis && r.Error == "" {
		ctx, cancel := context.WithTimeout(ctx, connectionsTimeout)
		defer cancel()
		shown.Connections = reader.Connections(ctx)
	}
	return shown
}

func (s *Service) open(b *Broker) Reader {
	if settings, ok := s.settings(b); ok {
		return s.o.Open(settings)
	}
	return undecryptable{}
}

const undecryptableURL = "has a URL that the master secret cannot decrypt: add the old one to secret.previous_secrets, or set the URL again"

type undecryptable struct{}

func (undecryptable) Close()                               {}
func (undecryptable) Connections(context.Context) *int64   { return nil }
func (undecryptable) TryPublishing(context.Context) Writes { return WritesUnknown }
func (undecryptable) Read(context.Context, []string) Reading {
	return Reading{Error: undecryptableURL}
}

func (s *Service) read(ctx context.Context, reader Reader, b *Broker, known []string) Reading {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	names := slices.DeleteFunc(slices.Concat(b.Queues, known), func(name string) bool { return !IsQueueName(name) })
	slices.Sort(names)
	reading := reader.Read(ctx, slices.Compact(names))
	if b.Kind == AMQP && reading.Error == "" {
		s.checkAlarms(ctx, reader, b, &reading)
	}
	return reading
}

func (b *Broker) endOutage() { b.FailingSince, b.Alerted = time.Time{}, false }

// record stores a broker with the outcome of a read, and passes the depths on to trends and rules.
func (s *Service) record(tx *store.Tx, b *Broker, r Reading) error {
	now := tx.Now()
	b.CheckedAt, b.Error, b.Warning = now, r.Error, r.Warning
	if r.Error == "" {
		b.endOutage()
		b.NeverRead = false
		b.Intake = b.after(r.Writes, now)
		b.IsPartial = r.WritesArePartial
	} else {
		s.prolongOutage(&b.FailingSince, &b.Alerted, now)
	}
	if err := putReadBroker(tx, b); err != nil {
		return err
	}
	if err := watch.NoteUnacknowledged(tx, b.ProjectNo, r.Unacked); err != nil {
		return err
	}
	for worker, host := range r.Hosts {
		if err := setWorkerHost(tx, b, worker, host); err != nil {
			return err
		}
	}
	tx.AfterCommit(func() { s.o.Observer.BrokerRead(b.projectID, b.Engine, r) })
	isSame, err := s.storeCounts(tx, b, r.Counts)
	if err != nil || len(r.Counts) == 0 {
		return err
	}
	journal := trend.JournalOf(tx, b.ProjectNo)
	if isSame {
		journal.Repeats(b.ID)
	}
	depths := make([]ingest.QueueDepth, len(r.Counts))
	for i, c := range r.Counts {
		depths[i] = ingest.QueueDepth{Engine: b.Engine, Queue: c.Queue, Depth: c.Waiting}
		journal.Depth(now, b.Engine, c.Queue, c.Waiting)
	}
	return s.o.OnDepths(tx, b.ProjectNo, 0, depths)
}

// prolongOutage notes a failure, and sets alerted if it comes after the grace period. An alert thus rests on two failures and no
// success in between, never on the passing of time alone.
func (s *Service) prolongOutage(since *time.Time, alerted *bool, now time.Time) {
	if since.IsZero() || since.After(now) { // the clock may have been set back
		*since = now
	}
	*alerted = *alerted || now.Sub(*since) >= s.o.Grace
}

// storeCounts replaces what was counted in the broker. A queue that is missing now has an unknown depth, not its last one.
func (s *Service) storeCounts(tx *store.Tx, b *Broker, counts []Count) (isSame bool, err error) {
	isSame = true
	counted := make([]string, len(counts))
	for i := range counts {
		counted[i] = counts[i].Queue
		changed, err := putCount(tx, b, &counts[i])
		if err != nil {
			return false, err
		}
		isSame = isSame && !changed
	}
	missing, err := clearCounts(tx, b.ProjectNo, b.Engine, true, counted...)
	tx.AfterCommit(func() { s.o.Observer.DepthsUnknown(b.projectID, b.Engine, missing) })
	return isSame, err
}
