package server

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"signalbox/appliance/archive"
	"signalbox/appliance/attention"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/ops/backup"
	"signalbox/appliance/ops/backup/offsite"
	"signalbox/appliance/ops/datadir"
	"signalbox/appliance/ops/recovery"
	"signalbox/store"
)

// buildOwnership comes before the planes that act by themselves: they stop when another server has taken over.
func buildOwnership(ctx context.Context, b *base, s *services) (plane, error) {
	bucket, err := b.openBucket()
	if err == nil {
		s.ownership, err = offsite.NewOwnership(bucket, b.cfg.DataDir, b.clock, b.logOf("offsite"))
	}
	if err != nil {
		return plane{}, fmt.Errorf("off-site backups: %w", err)
	}
	var p plane
	if bucket != nil {
		if s.ownership.Start(ctx) {
			b.wentBack = "The off-site backups know of activity that this server does not, so its disk is a reverted snapshot or a clone."
		}
		p.runners = []runner{{"ownership", s.ownership.Run}}
		p.close = func(context.Context) {
			s.ownership.Close()
			bucket.Close()
		}
	}
	return p, nil
}

// openBucket returns nil if off-site backups are off.
func (b *base) openBucket() (*offsite.Store, error) {
	c := b.cfg.Offsite
	if !c.Enabled() {
		return nil, nil
	}
	if !c.EncryptionKey.IsZero() {
		return offsite.Open(c, secret.NewText(c.EncryptionKey.Reveal()))
	}
	path := filepath.Join(b.cfg.DataDir, offsite.KeyFile)
	key, created, err := datadir.EnsureSecret(path, offsite.NewKey)
	if err != nil {
		return nil, err
	}
	if created {
		b.log.Info().Str("file", path).Msg("encryption key of off-site backups created; they cannot be read without it")
	}
	return offsite.Open(c, key)
}

// takeOver is a restore, because the database lacks what the other server has done. It also wakes the daemons for their waiting commands.
func (s *services) takeOver(ctx context.Context, db store.Lane, record func(offsite.Owner) error) (offsite.Owner, error) {
	if s.archive.daemons != nil {
		daemons, err := s.archive.daemons.Daemons(ctx)
		if err != nil {
			return offsite.Owner{}, err
		}
		for _, d := range daemons {
			defer s.archive.hub.Wake(archive.DaemonKey(d.No))
		}
	}
	return s.ownership.TakeOver(ctx, func(from offsite.Owner) error {
		if err := record(from); err != nil {
			return err
		}
		return db.Update(ctx, "note take-over", func(tx *store.Tx) error {
			err := recovery.NoteLoss(tx, "This server has taken over from "+from.Host+", and lacks the changes that were made there.")
			if err != nil || !s.ownership.Replaced() {
				return err
			}
			return s.held.HoldAll(tx)
		})
	})
}

// startFetched is the restore test of a backup from the bucket. It moves the database into place: the disk may have no room for
// a second copy.
func (b *base) startFetched(ctx context.Context, path string) (found backup.Drilled, err error) {
	cfg, err := b.drillConfig()
	if err != nil {
		return found, err
	}
	found.Path, cfg.DataDir = path, filepath.Dir(path)
	database := filepath.Join(cfg.DataDir, datadir.DatabaseFile)
	if err := os.Rename(path, database); err != nil {
		return found, err
	}
	f, err := store.OpenFile(ctx, database)
	if err == nil {
		found.SchemaVersion = f.SchemaVersion()
		f.Close()
		err = b.startRestored(ctx, cfg, &found)
	}
	if err != nil {
		found.Problem = err.Error()
	}
	return found, ctx.Err()
}

func (p *backups) checkOffsite(context.Context) (attention.Finding, error) {
	if p.offsite == nil {
		return attention.Finding{Off: true}, nil
	}
	status := p.offsite.Status()
	f := attention.Finding{Text: status.Trouble, Off: status.Stopped, Measured: status.Synced}
	if f.Text == "" {
		f.Text, f.CatchAllsOnly = status.Outage, true
	}
	// Each of these is worse than a failing upload, whose notification must not stand for it.
	if p.ownership.Cloned() {
		f.Stage = attention.Urgent
	}
	if status.Lost {
		f.Stage += "+lost"
	}
	f.Tentative = f.Stage == "" && status.MayPass
	f.NeedsNetwork = f.Stage == "" && status.Unreached && !status.Last.IsZero()
	return f, nil
}
