package policy

import (
	"context"
	"slices"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// A destination may be away only if all its backups allow that, so they share the setting.

// CheckMaxAway accepts 0, which allows no absence.
func CheckMaxAway(d time.Duration) error {
	if d != 0 && (d < time.Minute || d > 3650*day) {
		return fault.Field("max_away_seconds", "must be from a minute to 10 years")
	}
	return nil
}

func (w *world) backupsTo(to archive.Directory) []*Policy {
	return slices.DeleteFunc(w.ofDirectories(), func(p *Policy) bool { return p.Rule.Backup.To != to })
}

// maxAway is the shortest time that the backups to a destination let it be away; 0 if there are none.
func (w *world) maxAway(to archive.Directory) (shortest time.Duration) {
	for i, p := range w.backupsTo(to) {
		if i == 0 || p.Rule.MaxAway < shortest {
			shortest = p.Rule.MaxAway
		}
	}
	return shortest
}

// FindBackup returns the policy between the same two directories; nil if there is none.
func (s *Service) FindBackup(ctx context.Context, b backups.Directories) (p *Policy, err error) {
	err = s.view(ctx, func(_ store.Reader, w *world) error {
		p = w.backup(b)
		return nil
	})
	return p, err
}

// SetMaxAway changes the setting for all backups to a destination. It changes no plan, so they stay enabled and keep their holds.
func (s *Service) SetMaxAway(ctx context.Context, to archive.Directory, d time.Duration) error {
	if err := CheckMaxAway(d); err != nil {
		return err
	}
	return s.update(ctx, func(tx *store.Tx, w *world) error {
		for _, p := range w.backupsTo(to) {
			if p.Rule.MaxAway == d {
				continue
			}
			p.Rule.MaxAway = d
			p.Revision++
			if err := save(ctx, tx, p); err != nil {
				return err
			}
		}
		return nil
	})
}
