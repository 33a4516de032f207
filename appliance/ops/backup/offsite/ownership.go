package offsite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/wake"
)

const (
	checkEvery = time.Minute
	// recheckEvery is shorter, because a server that was cut off is the one that may have been replaced.
	recheckEvery = 10 * time.Second
	checkTimeout = time.Minute
	// startTimeout is how long a silent bucket can delay a start.
	startTimeout = 10 * time.Second
	// outageGrace is how long checks may fail, after one has passed, before that counts as Status.Trouble.
	outageGrace = 10 * time.Minute

	timeLayout = "2006-01-02 15:04 UTC"
)

var errReplaced = errors.New("another server has taken over")

// Ownership knows whether another server has replaced this one. Only an authentic claim or a clone says so, never an outage, and
// only TakeOver undoes it. Safe for concurrent use.
type Ownership struct {
	store *Store
	state *stateFile
	clock clock.Clock
	log   zerolog.Logger
	hint  chan struct{} // wakes the uploader

	deciding sync.Mutex // held from reading the claims to acting on them
	owned    bool       // under deciding: the bucket has shown the server to be the owner since it started
	checks   failures

	mu      sync.Mutex
	term    context.Context // ends when the server is replaced
	endTerm context.CancelFunc
	resumed chan struct{} // is closed when the next term begins
	failure error         // of the last check
	excused time.Duration // by Clock.Elapsed: until then a failure is not reported
}

// NewOwnership makes no request. store is nil if off-site backups are off; a replaced server stays stopped even then.
func NewOwnership(store *Store, dataDir string, c clock.Clock, log zerolog.Logger) (*Ownership, error) {
	s, err := readState(dataDir)
	if err != nil {
		return nil, err
	}
	if store != nil && s.KeyID != store.keyID {
		if s.KeyID != "" {
			log.Warn().Msg("the encryption key of off-site backups has changed: earlier ones need the old key, and are no longer pruned")
		}
		s.KeyID, s.Claim, s.History = store.keyID, Owner{}, History{}
	}
	if store != nil && s.Location != store.location {
		s.progress = progress{Location: store.location}
	}
	if store != nil {
		s.begin(dataDir, c.Now())
	}
	o := &Ownership{store: store, state: newStateFile(dataDir, s), clock: c, log: log, hint: make(chan struct{}, 1), resumed: make(chan struct{})}
	if o.beginTerm(); o.Replaced() {
		o.endTerm()
		log.Error().Msg(o.Trouble())
	}
	return o, nil
}

// update does not let a full disk stop the uploads.
func (o *Ownership) update(change func(*state)) {
	if err := o.state.update(change); err != nil {
		o.log.Warn().Err(err).Msg("the state of off-site backups was not saved")
	}
}

func (o *Ownership) beginTerm() {
	o.mu.Lock()
	defer o.mu.Unlock()
	close(o.resumed)
	o.resumed = make(chan struct{})
	o.term, o.endTerm = context.WithCancel(context.Background())
}

// Replaced reports whether the server must not act by itself.
func (o *Ownership) Replaced() bool {
	s := o.state.get()
	return s.ReplacedBy.ID != "" || s.History.Yielded
}

// Trouble says why the server has stopped acting by itself; "" if it has not.
func (o *Ownership) Trouble() string {
	const stopped = "This one has stopped its backups, schedules, rules, policies and purges. Shut it down, or stop the other one and " +
		"run `signalbox backups take-over` here."
	if !o.Replaced() {
		return ""
	}
	by := o.state.get().ReplacedBy
	if by.ID == "" {
		return "This server is a clone of one that started earlier, and has heard from it. " + stopped
	}
	return fmt.Sprintf("Another server has taken over: %s has owned the off-site backups since %s. %s",
		cmp.Or(by.Host, "it"), by.At.Format(timeLayout), stopped)
}

// While wraps background work that two servers must not both do. It is cancelled when the server is replaced, and called again
// after TakeOver.
func (o *Ownership) While(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for {
			o.mu.Lock()
			term, resumed := o.term, o.resumed
			o.mu.Unlock()
			if term.Err() == nil {
				if err := runUntil(ctx, term, run); term.Err() == nil {
					return err
				}
			}
			loop.Wait(ctx, o.clock, nil, resumed, nil)
			if ctx.Err() != nil {
				return nil
			}
		}
	}
}

func runUntil(ctx, term context.Context, run func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(term, cancel)()
	return run(ctx)
}

// Start checks before any background work begins. Without a response the server goes on as what it was. wentBack says that the bucket
// has a history from this very data directory that the server knew nothing of.
func (o *Ownership) Start(ctx context.Context) (wentBack bool) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	known := o.Cloned()
	_ = o.check(ctx) // it keeps and logs its failure
	s := o.state.get()
	return !known && s.Clone.Home == s.History.Server.Home
}

// Run checks regularly until ctx ends.
func (o *Ownership) Run(ctx context.Context) error {
	for wait := recheckEvery; loop.Sleep(ctx, o.clock, wait); {
		wasAway := wait == recheckEvery
		wait = checkEvery
		switch {
		case o.check(ctx) != nil:
			wait = recheckEvery
		case wasAway && o.state.get().Error != "": // the uploader's pause may have grown to an hour
			o.wakeUploader()
		}
	}
	return nil
}

// check returns nil only if the bucket has just shown this server to be the owner.
func (o *Ownership) check(ctx context.Context) error {
	o.deciding.Lock()
	defer o.deciding.Unlock()
	if o.state.get().ReplacedBy.ID != "" {
		return errors.Join(errReplaced, o.state.save())
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	err := o.compare(ctx)
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case err == nil || errors.Is(err, errReplaced):
		o.failure, o.excused = nil, o.clock.Elapsed()+outageGrace
		o.checks.note(nil, o.clock.Elapsed())
	case !errors.Is(err, context.Canceled):
		if o.failure == nil {
			o.log.Warn().Err(err).Msg("the off-site bucket cannot be used; retrying")
		}
		o.failure = err
		o.checks.note(err, o.clock.Elapsed())
	}
	return err
}

func (o *Ownership) compare(ctx context.Context) error {
	s := o.state.get()
	found, err := o.store.readOwners(ctx, append(slices.Clip(s.Others), s.History)...)
	if err != nil {
		return err
	}
	err = o.compareClaims(ctx, found.names)
	if err == nil {
		o.owned = true
		return o.compareHistories(ctx, found)
	}
	if errors.Is(err, errReplaced) && o.owned && s.History.ID != "" {
		o.update(func(s *state) {
			s.History.revise()
			s.History.Outlived = s.ReplacedBy.Generation
		})
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), startTimeout) // an upload's context has ended with the term
		defer cancel()
		return errors.Join(err, o.publish(ctx, found.names))
	}
	return err
}

func (o *Ownership) compareClaims(ctx context.Context, names listing) error {
	last, err := o.store.highestClaim(ctx, names)
	own := o.state.get().Claim
	switch {
	case err != nil:
		return err
	case last.object() > own.object():
		o.endTerm() // is only replaced under o.deciding
		err := o.state.update(func(s *state) { s.ReplacedBy = last })
		o.log.Error().Err(err).Msg(o.Trouble())
		return errReplaced
	case own.ID == "":
		own = newOwner(1, o.clock.Now())
	case last.object() == own.object():
		o.update(func(s *state) { s.Claimed = own.object() })
		return nil
	case o.state.get().Claimed == own.object():
		o.noteLostClaim()
	}
	// The file comes first, or a server would take its own claim for another's after a crash.
	if err := o.state.update(func(s *state) { s.Claim = own }); err != nil {
		return err
	}
	if err := o.store.putJSON(ctx, own.object(), own); err != nil {
		return err
	}
	o.update(func(s *state) { s.Claimed = own.object() })
	return nil
}

// noteLostClaim has the uploader find out what else is gone.
func (o *Ownership) noteLostClaim() {
	o.log.Error().Stringer("bucket", o.store).Msg("this server's claim was deleted or damaged in the bucket; writing it again")
	o.update(func(s *state) {
		s.Claimed = ""
		s.Loss.Claim, s.Loss.Noticed = true, o.clock.Now()
	})
	o.wakeUploader()
}

func (o *Ownership) wakeUploader() { wake.Hint(o.hint) }

// outage is why the bucket has not been reached for a while, or not since the start.
func (o *Ownership) outage() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.clock.Elapsed() < o.excused {
		return nil
	}
	return o.failure
}

// wasReached reports whether a check of the bucket has passed since the start.
func (o *Ownership) wasReached() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.excused != 0
}

// TakeOver makes a replaced or cloned server the only owner; the other one stops at its next check. Nothing changes unless
// record, which writes the audit row, succeeds.
func (o *Ownership) TakeOver(ctx context.Context, record func(from Owner) error) (from Owner, err error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	o.deciding.Lock()
	defer o.deciding.Unlock()
	if o.store != nil && !o.Replaced() { // a clone may have started since the last check
		if err := o.compare(ctx); err != nil && !errors.Is(err, errReplaced) {
			return from, unavailable(err)
		}
	}
	s := o.state.get()
	from, own := s.ReplacedBy, s.Claim
	if o.store != nil {
		last, err := o.store.Owner(ctx)
		if err != nil {
			return from, unavailable(err)
		}
		if last.object() > max(from.object(), own.object()) {
			from = last
		}
	}
	if from.ID == "" && (o.Cloned() || s.History.Yielded) {
		from = own
		from.Host = cmp.Or(s.Clone.Host, own.Host)
	}
	if from.ID == "" {
		return from, fault.New(fault.Conflict, "no other server has taken over or uses this one's claim")
	}
	if err := record(from); err != nil {
		return from, err
	}
	if o.store != nil {
		own = newOwner(max(from.Generation, own.Generation)+1, o.clock.Now())
		own.ID = cmp.Or(s.Claim.ID, own.ID) // the IDs of its backups from version 0.3.0 derive from it
		own.TakenOver = true
		if err := o.store.putJSON(ctx, own.object(), own); err != nil {
			return from, unavailable(err)
		}
	}
	err = o.state.update(func(s *state) {
		s.Claim, s.ReplacedBy = own, Owner{}
		s.History.Disowned = union(s.History.Disowned, s.Strays...)
		s.Clone, s.Strays, s.History.Yielded = Server{}, nil, false
		s.Expected = nil // the other server may have pruned
	})
	if s.ReplacedBy.ID != "" || s.History.Yielded {
		o.beginTerm()
	}
	if o.store != nil {
		_ = o.compare(ctx) // stores the history under the new claim; if that fails, the next check does
	}
	o.log.Warn().Str("from", from.Host).Msg("this server has taken over")
	if err != nil {
		return from, fault.Wrap(fault.Unavailable, err, "this server has taken over, but may forget it at a restart: %v", err)
	}
	return from, nil
}

func unavailable(err error) error { return fault.Wrap(fault.Unavailable, err, "%v", err) }
