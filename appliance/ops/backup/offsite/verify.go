package offsite

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/ops/backup"
)

// dueTest returns the newest backup that this server has sent, if it is to be tested. After a failure that is the next one:
// the same would fail again. One that may be incomplete is tested at once, also without a schedule.
func (u *Uploader) dueTest() (Backup, bool) {
	s, now := u.own.state.get(), u.own.clock.Now()
	i := slices.IndexFunc(s.Backups, func(b Backup) bool { return b.Problem == "" && b.ID == s.History.UploadOf(b.At) && !s.isAbandoned(b) })
	if i < 0 || u.o.Every == 0 && !s.Test.Doubt && s.Test.FailedID == "" || now.Sub(s.Test.Began).Abs() < idleEvery {
		return Backup{}, false
	}
	b := s.Backups[i]
	return b, b.ID != s.Test.FailedID && (s.Test.Doubt || s.Test.Error != "" || now.Sub(s.Test.Passed).Abs() >= backup.DrillEvery)
}

// Verify runs the restore test on the server's newest backup in the bucket, after the upload that is under way. If it passes, a
// loss that was reported before counts as acknowledged.
func (u *Uploader) Verify(ctx context.Context) (found backup.Drilled, err error) {
	if u == nil {
		return found, fault.New(fault.Conflict, "off-site backups are off: set offsite.bucket")
	}
	err = u.alone(ctx, func() error {
		reported, listed := u.own.state.get().Loss, u.listed
		if err := u.checkAndRefresh(ctx); err != nil {
			return unavailable(err)
		}
		if u.listed != listed {
			u.settled = false
			u.Wake()
		}
		s := u.own.state.get()
		if len(s.Backups) == 0 {
			return fault.New(fault.NotFound, "there is no backup in %s", u.own.store)
		}
		current := slices.DeleteFunc(slices.Clone(s.Backups), s.isAbandoned)
		if len(current) == 0 {
			return fault.New(fault.NotFound, "a restore has abandoned the backups in %s", u.own.store)
		}
		newest := slices.IndexFunc(current, func(b Backup) bool { return !b.At.IsZero() && !s.isForeign(b) })
		found, err = u.test(ctx, current[max(newest, 0)])
		u.own.update(func(s *state) {
			if err == nil && found.Problem == "" && s.Loss == reported {
				s.Loss = loss{}
			}
		})
		return err
	})
	return found, err
}

func (u *Uploader) test(ctx context.Context, b Backup) (backup.Drilled, error) {
	u.own.update(func(s *state) { s.Test.Began = u.own.clock.Now() }) // a server that keeps stopping does not download at every start
	found, err := u.fetchAndStart(ctx, b)
	if ctx.Err() != nil {
		return found, ctx.Err()
	}
	found.File = backup.File{Path: u.own.store.location + "/" + dirManifests + b.ID, Size: b.Size, At: b.At}
	u.own.update(func(s *state) {
		switch {
		case err != nil:
			s.Test.Error = textOf(err)
		case found.Problem != "":
			s.Test.Began, s.Test.FailedID, s.Test.Error = time.Time{}, b.ID, textOf(errors.New(found.Problem))
			s.Test.Doubt = false
		default:
			s.Test = testState{Passed: u.own.clock.Now(), PassedID: b.ID}
		}
	})
	if err != nil || found.Problem != "" {
		u.own.log.Error().Err(err).Str("backup", b.ID).Str("problem", found.Problem).Msg("restore test of the off-site backup failed")
	} else {
		u.own.log.Info().Str("backup", b.ID).Msg("restore test passed: the off-site backup restores and starts")
	}
	return found, err
}

func (u *Uploader) fetchAndStart(ctx context.Context, b Backup) (found backup.Drilled, err error) {
	isCut := false
	err = u.o.Directory.Stage(ctx, backup.NeedBytes(b.Size+b.AttachmentBytes), func(ctx context.Context, dir string) error {
		path, lost, err := u.own.store.Fetch(ctx, b, dir)
		switch {
		case errors.Is(err, ErrDamaged):
			found.Problem, err = err.Error(), nil
		case err != nil:
			isCut, err = true, unavailable(err)
		case lost > 0:
			found.Problem = fmt.Sprintf("attachments that are missing or damaged in the bucket: %d", lost)
		default:
			found, err = u.o.Start(ctx, path)
		}
		return err
	})
	if isCut {
		u.cutTests.Add(1)
	} else {
		u.cutTests.Store(0)
	}
	return found, err
}
