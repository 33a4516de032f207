// Package scrub reads committed copies back from their disks, slowly, and tells rot from edits (archive 11).
//
// A commit, or sending a plain tree, leaves a record of each file: size, time and digest. The hash cache cannot serve as one, for it
// takes whatever bytes it finds once a file's inode has changed. A scrub holds nothing that a job needs: it is interrupted by any step,
// and goes on from the place that it stored.
package scrub

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/hours"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// Content is what a scrub needs of a backend.
type Content interface {
	ContentTree(ctx context.Context, resourceID string, o backend.TreeOptions) (*backend.Tree, error)
	Metainfo(ctx context.Context, resourceID string) ([]byte, error)
}

// Roots opens the content roots, each checked to be what it was.
type Roots interface {
	Root(id string) (*beneath.Root, error)
	ContentRoots() []string
}

// Options are what a Scrubber is made from. All but ReadRate and Disks are required.
type Options struct {
	Store   store.Lane // of daemon.OpenDatabase
	Content Content
	Roots   Roots
	Clock   clock.Clock
	// ReadRate is this machine's own bound of bytes per second; 0: none.
	ReadRate int64
	// Disks has what the operator calls the disks of a root, by its ID.
	Disks map[string]string
	// Rotten is told of each rotten file, Trouble of what is tried again.
	Rotten  func(resource, path string)
	Trouble func(error)
}

// Scrubber implements daemon.Scrubs.
type Scrubber struct {
	o       Options
	limit   *copyfile.Bucket
	work    chan struct{} // there may be something to read
	changes chan struct{} // or to tell

	// departures is raised whenever more files have left their paths.
	departures atomic.Int64

	mu       sync.Mutex
	settings *settings     // nil until control has told them
	steps    int           // at work
	calmAt   time.Duration // when, by Clock.Elapsed, the last of them has been over for long enough
	stop     func()        // interrupts the scrub at work
	untold   map[string]bool
	told     map[string]time.Time     // when the last scrub of each copy ended, by the report that control has stored
	stored   chan struct{}            // closed and replaced whenever control has stored reports
	reads    string                   // the resource of the scrub at work
	checked  map[string]time.Duration // when, by Clock.Elapsed, each copy was last compared with its reading
	compared map[string]comparison    // what the digests of each plain tree were last compared for
	left     map[string]bool          // resources that the daemon hashes for somebody who may wait
}

var _ daemon.Scrubs = (*Scrubber)(nil)

type settings struct {
	age   time.Duration
	hours hours.Hours
	never bool // the hours cannot be read here
}

// urgency is how a copy was asked for.
type urgency int

const (
	byAge urgency = iota
	inHours
	atOnce
)

const (
	// lookEvery is the longest time between two looks for copies that have become due, and the pause after trouble with one.
	lookEvery = 10 * time.Minute
	// calm is how long after a step a scrub waits for the next one, unless a person has asked for it.
	calm = time.Minute
)

// New makes a Scrubber.
func New(o Options) *Scrubber {
	return &Scrubber{o: o, limit: copyfile.NewBucket(o.Clock, o.ReadRate), work: make(chan struct{}, 1), changes: make(chan struct{}, 1),
		calmAt: o.Clock.Elapsed(), stop: func() {}, untold: map[string]bool{}, left: map[string]bool{},
		checked: map[string]time.Duration{}, compared: map[string]comparison{},
		told: map[string]time.Time{}, stored: make(chan struct{})}
}

// reconsider interrupts the scrub at work, and has the next one chosen.
func (s *Scrubber) reconsider(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	s.stop()
	wake.Hint(s.work)
}

// GiveWay implements daemon.Scrubs.
func (s *Scrubber) GiveWay() (done func()) {
	s.reconsider(func() { s.steps++ })
	return func() { s.reconsider(func() { s.steps, s.calmAt = s.steps-1, s.o.Clock.Elapsed()+calm }) }
}

// Leave implements daemon.Scrubs.
func (s *Scrubber) Leave(id string) (done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.left[id] = true; s.reads == id {
		s.stop()
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.left, id)
		wake.Hint(s.work)
	}
}

// Order implements daemon.Scrubs.
func (s *Scrubber) Order(tx *store.Tx, c *pb.ScrubCopies) error {
	how := inHours
	if c.GetAtOnce() {
		how = atOnce
	}
	for _, id := range c.GetResourceIds() {
		if err := want(tx, id, how); err != nil {
			return err
		}
		if err := accept(tx, id, int(c.GetAcceptCount())); err != nil {
			return err
		}
		s.changed(tx, id)
	}
	tx.Hint(func() { s.reconsider(func() {}) })
	return nil
}

// configure takes control's settings.
func (s *Scrubber) configure(ack *pb.CopyReportsAck) {
	rate := int64(ack.GetScrubRate())
	if own := s.o.ReadRate; own > 0 && (rate == 0 || own < rate) {
		rate = own
	}
	s.limit.SetRate(rate)
	h, err := hours.Parse(ack.GetScrubHours())
	if err != nil {
		s.o.Trouble(errors.New("the server's archive.scrub_hours " + err.Error() + "; copies are scrubbed only on request"))
	}
	s.reconsider(func() { s.settings = &settings{age: ack.GetScrubAge().AsDuration(), hours: h, never: err != nil} })
}

// Run implements daemon.Scrubs.
func (s *Scrubber) Run(ctx context.Context) {
	loop.Loop{Clock: s.o.Clock, Hint: s.work, Turn: s.turn, Trouble: s.o.Trouble, Pause: time.Minute, MaxPause: lookEvery}.Run(ctx)
}

// turn scrubs one copy for as long as it may.
func (s *Scrubber) turn(ctx context.Context, _ bool) (next time.Time, err error) {
	reading, stop := context.WithCancel(ctx)
	defer stop()
	s.mu.Lock()
	set, steps, calmAt := s.settings, s.steps, s.calmAt
	s.stop, s.reads = stop, ""
	s.mu.Unlock()
	if set == nil || steps > 0 {
		return next, nil
	}
	now := s.o.Clock.Now()
	opens := set.hours.NextOpen(now)
	if left := calmAt - s.o.Clock.Elapsed(); left > opens.Sub(now) {
		opens = now.Add(left)
	}
	open := !set.never && !opens.After(now)
	if open {
		if err := s.queueDue(ctx); err != nil {
			return next, err
		}
	}
	c, err := s.choose(ctx, set, now, open)
	if err != nil || c == nil {
		if next = now.Add(lookEvery); opens.After(now) && opens.Before(next) {
			next = opens
		}
		return next, err
	}
	s.mu.Lock()
	s.reads = c.id
	left := s.left[c.id]
	s.mu.Unlock()
	if left { // since it was chosen
		return now, nil
	}
	if c.wanted != atOnce {
		var closed func()
		if reading, closed, err = set.hours.During(reading, s.o.Clock); err != nil {
			return now, nil // interrupted
		}
		defer closed()
	}
	return now, s.scrub(ctx, reading, c)
}

// choose finds the copy to read next, nil for none. Outside the hours only a person's orders count.
func (s *Scrubber) choose(ctx context.Context, set *settings, now time.Time, open bool) (c *record, err error) {
	err = s.o.Store.View(ctx, func(tx store.Reader) error {
		c = nil
		busy, err := daemon.Refreshing(tx)
		if err != nil {
			return err
		}
		s.mu.Lock()
		busy = slices.AppendSeq(busy, maps.Keys(s.left))
		s.mu.Unlock()
		for _, how := range []urgency{atOnce, inHours, byAge} {
			if how != atOnce && !open || how == byAge && set.age == 0 {
				break
			}
			ids, err := selectDue(tx, how, now, set.age, len(busy)+1)
			if err != nil {
				return err
			}
			if i := slices.IndexFunc(ids, func(id string) bool { return !slices.Contains(busy, id) }); i >= 0 {
				c, err = selectWithFiles(tx, ids[i])
				return err
			}
		}
		return nil
	})
	return c, err
}
