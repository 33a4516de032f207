package offsite

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"signalbox/appliance/kit/loop"
	"signalbox/appliance/ops/backup"
	"signalbox/appliance/ops/pruning"
	"signalbox/transport/s3"
)

// idleEvery is the longest pause between two turns, also after failures.
const idleEvery = time.Hour

// Options are what an Uploader is made of.
type Options struct {
	Directory backup.Directory
	Epoch     string        // of the database
	Every     time.Duration // of the schedule; 0 also turns the regular restore test off
	Keep      backup.Keep
	Pruning   *pruning.Gate
	// Start starts the fetched backup at path, which it may use up, in the directory that it lies in.
	Start func(ctx context.Context, path string) (backup.Drilled, error)
}

// Uploader sends a server's backups to the bucket, and tests and prunes them there. Safe for concurrent use.
type Uploader struct {
	own  *Ownership
	o    Options
	busy chan struct{} // a lock that can be given up on: pruning must not run beside an upload or a restore test

	settled bool              // under busy: the last turn left nothing to do
	listed  [sha256.Size]byte // under busy: digest of the last inventory

	hasSynced atomic.Bool // a turn has succeeded since the start
	turns     failures
	cutTests  atomic.Int32 // restore tests in a row whose download has failed
}

// NewUploader returns nil if off-site backups are off. Wake, Add, Refresh, Verify and Status accept that.
func NewUploader(own *Ownership, o Options) *Uploader {
	if own.store == nil {
		return nil
	}
	return &Uploader{own: own, o: o, busy: make(chan struct{}, 1)}
}

// Wake says that there may be a new scheduled backup.
func (u *Uploader) Wake() {
	if u != nil {
		u.own.wakeUploader()
	}
}

// Add queues a manual backup, and reports whether it will be sent. Such backups bear no mark of whose they are, so a shared
// directory cannot be searched for them.
func (u *Uploader) Add(f backup.File) bool {
	if u == nil || u.own.Replaced() {
		return false
	}
	u.own.update(func(s *state) { s.Manual, s.Pending = append(slices.Clone(s.Manual), nameOf(f)), s.Pending+1 })
	u.Wake()
	return true
}

func nameOf(f backup.File) string { return filepath.Base(f.Path) }

// Run works until ctx ends.
func (u *Uploader) Run(ctx context.Context) error {
	loop.Loop{Clock: u.own.clock, Hint: u.own.hint, Pause: time.Minute, MaxPause: idleEvery,
		Turn: func(ctx context.Context, _ bool) (time.Time, error) {
			err := u.turn(ctx)
			return u.own.clock.Now().Add(idleEvery), err
		},
		Trouble: func(err error) { u.own.log.Error().Err(err).Msg("off-site backup failed; retrying") },
	}.Run(ctx)
	return nil
}

func (u *Uploader) alone(ctx context.Context, work func() error) error {
	select {
	case u.busy <- struct{}{}:
		defer func() { <-u.busy }()
		return work()
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (u *Uploader) turn(ctx context.Context) error {
	return u.alone(ctx, func() error {
		err := u.sync(ctx)
		if u.settled = err == nil; ctx.Err() != nil || errors.Is(err, errReplaced) {
			return nil
		}
		u.turns.note(err, u.own.clock.Elapsed())
		u.own.update(func(s *state) { s.Error = textOf(err) })
		if err == nil {
			u.hasSynced.Store(true)
		}
		return err
	})
}

func (u *Uploader) sync(ctx context.Context) error {
	p, err := u.plan()
	if err != nil {
		return err
	}
	_, due := u.dueTest()
	if u.settled && len(p.pending) == 0 && !due {
		changed, err := u.changed(ctx)
		if err != nil && u.own.check(ctx) != nil {
			return nil // an outage, which the regular checks report if it lasts
		}
		if err == nil && !changed {
			return nil
		}
	}
	u.setAsideDamaged(ctx, p.pending)
	p, err = u.uploadWithinQuota(ctx)
	if err != nil {
		return err
	}
	if b, due := u.dueTest(); due {
		_, _ = u.test(ctx, b) // it keeps and logs its outcome
	}
	if err := u.prune(ctx, p); err != nil && !errors.Is(err, errCloned) { // which has its own report
		return fmt.Errorf("old backups were not removed: %w", err)
	}
	return nil
}

// setAsideDamaged comes before the upload, since a full bucket is pruned on the strength of what is pending. Send reports a
// backup that cannot be read.
func (u *Uploader) setAsideDamaged(ctx context.Context, pending []backup.File) {
	for _, f := range pending {
		if errors.Is(backup.CheckDatabase(ctx, f.Path), backup.ErrDamaged) {
			u.own.log.Error().Str("file", f.Path).Msg("a damaged backup is not sent off-site")
			u.own.update(func(s *state) { s.Damaged = append(slices.Clone(s.Damaged), damaged{nameOf(f), f.At}) })
		}
	}
}

// upload sends what the bucket lacks.
func (u *Uploader) upload(ctx context.Context) (plan, error) {
	err := u.own.check(ctx)
	if err == nil || errors.Is(err, s3.ErrDenied) { // a bucket that refuses writes can still be listed
		err = cmp.Or(err, u.refresh(ctx))
	}
	if err != nil {
		return plan{}, err
	}
	p, err := u.plan()
	for _, f := range p.pending { // one that cannot be read must not hold up the others
		if err = cmp.Or(u.send(ctx, f), err); errors.Is(err, errReplaced) {
			break
		}
	}
	return p, err
}

// strays finds the uploads of a clone that stores no history.
func (u *Uploader) strays(s state, all []Backup) (ids []string) {
	for _, b := range all {
		if s.isForeign(b) && u.own.store.sentUnder(b, s.Claim) && !slices.Contains(s.History.Disowned, b.ID) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

type plan struct {
	local   []backup.File
	newest  backup.File // that the schedule has made of this database; zero if there is none, or it is damaged
	pending []backup.File
}

// plan finishes the upload that was begun before it turns to a newer backup, or a slow line would never finish one. Scheduled
// backups in between are passed over.
func (u *Uploader) plan() (p plan, err error) {
	queued := u.own.state.get().Manual // before the list, which may lack those that are added later
	if p.local, err = u.o.Directory.List(); err != nil {
		return p, err
	}
	isDamaged := func(f backup.File) bool {
		return slices.ContainsFunc(u.own.state.get().Damaged, func(d damaged) bool { return d.Name == nameOf(f) })
	}
	mark := backup.Mark{Epoch: u.o.Epoch, Owner: u.o.Directory.Owner}
	if i := slices.IndexFunc(p.local, func(f backup.File) bool { return f.Mark == mark }); i >= 0 && !isDamaged(p.local[i]) {
		p.newest = p.local[i]
	}
	u.own.update(func(s *state) {
		var names []string
		for _, f := range slices.Backward(p.local) {
			id := s.History.UploadOf(f.At)
			sent := slices.ContainsFunc(s.Backups, func(b Backup) bool { return b.ID == id && b.Problem == "" })
			if !sent && !isDamaged(f) && (f == p.newest || nameOf(f) == s.Begun || slices.Contains(queued, nameOf(f))) {
				p.pending, names = append(p.pending, f), append(names, nameOf(f))
			}
		}
		if !slices.Contains(names, s.Begun) {
			s.Begun = ""
		}
		s.Damaged = slices.DeleteFunc(slices.Clone(s.Damaged), func(d damaged) bool {
			return !slices.ContainsFunc(p.local, func(f backup.File) bool { return nameOf(f) == d.Name })
		})
		added := s.Manual[len(queued):]
		s.Manual = append(slices.DeleteFunc(slices.Clone(queued), func(name string) bool { return !slices.Contains(names, name) }), added...)
		if s.Pending, s.Waiting = len(names)+len(added), cmp.Or(s.Waiting, u.own.clock.Now()); s.Pending == 0 {
			s.Waiting = time.Time{}
		}
	})
	return p, nil
}

func (u *Uploader) send(ctx context.Context, f backup.File) error {
	if f.Scheduled() {
		u.own.update(func(s *state) { s.Begun = cmp.Or(s.Begun, nameOf(f)) })
	}
	if u.own.state.get().History.UploadOf(f.At) == "" {
		u.own.amend(func(h *History) { h.Uploads = union(h.Uploads, u.own.store.idOf(f, h.ID)) })
	}
	if err := u.own.check(ctx); err != nil { // a clone must learn of the upload before it takes its parts for leftovers
		return err
	}
	s := u.own.state.get()
	_, err := u.own.store.Send(ctx, f, SendOptions{ID: s.History.UploadOf(f.At), Recheck: s.Test.FailedID != "", Guard: u.own.check,
		Skipped: func(err error) {
			u.own.log.Warn().Err(err).Msg("an attachment is left out of the off-site backup")
			u.own.update(func(s *state) { s.Test.Doubt = true })
		}})
	if err != nil {
		return err
	}
	u.own.log.Info().Str("file", f.Path).Stringer("to", u.own.store).Msg("backup sent off-site")
	u.own.update(func(s *state) { s.Waiting = time.Time{} })
	if err := u.refresh(ctx); err != nil {
		return err
	}
	_, err = u.plan()
	return err
}
