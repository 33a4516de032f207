package offsite

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"signalbox/transport/s3"
)

// uploadWithinQuota prunes ahead of the upload if the bucket is full, which would otherwise never be pruned again.
func (u *Uploader) uploadWithinQuota(ctx context.Context) (plan, error) {
	p, err := u.upload(ctx)
	if !errors.Is(err, s3.ErrQuota) {
		return p, err
	}
	if err := u.makeRoom(ctx); err != nil && !errors.Is(err, s3.ErrQuota) {
		return p, fmt.Errorf("%w, and old backups were not removed: %w", s3.ErrQuota, err)
	}
	p, err = u.upload(ctx)
	if errors.Is(err, s3.ErrQuota) {
		return p, fmt.Errorf("%w: raise the quota, or lower backup.keep_daily, keep_weekly or keep_monthly", err)
	}
	return p, err
}

// makeRoom removes only what the arrival of the newest backup would let go.
func (u *Uploader) makeRoom(ctx context.Context) error {
	if err := u.refresh(ctx); err != nil {
		return err
	}
	if u.o.Pruning.Paused() {
		return errors.New("pruning is paused")
	}
	u.own.update(func(s *state) { s.Begun = "" }) // the room goes to the newest
	p, err := u.plan()
	if err != nil {
		return err
	}
	if err := u.removeExpired(ctx, p); err != nil {
		return err
	}
	unused, _, err := u.own.store.unused(ctx)
	if err != nil {
		return err
	}
	needed, err := u.pendingParts(ctx, p)
	if err != nil {
		return err
	}
	return u.remove(ctx, slices.DeleteFunc(unused, func(name string) bool { return needed[name] || needed[path.Dir(name)] }))
}

// pendingParts names what the pending uploads resume from: their attachments' parts and their databases' directories.
func (u *Uploader) pendingParts(ctx context.Context, p plan) (map[string]bool, error) {
	needed := map[string]bool{}
	for _, f := range p.pending {
		needed[dirDatabases+u.own.state.get().History.UploadOf(f.At)] = true
		err := f.EachAttachment(ctx, func(name string, size int64) error {
			for _, part := range u.own.store.partsOf(attachment{name, size}) {
				needed[part] = true
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return needed, nil
}
