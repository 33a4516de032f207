package policy

import (
	"context"
	"path"
	"slices"
	"time"

	"signalbox/appliance/archive"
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
	return slices.DeleteFunc(w.backups(), func(p *Policy) bool { return p.Rule.Backup.To != to })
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
func (s *Service) FindBackup(ctx context.Context, b Backup) (p *Policy, err error) {
	err = s.o.Store.View(ctx, func(tx store.Reader) error {
		w, err := loadPolicies(tx)
		if err == nil {
			p = w.backup(b)
		}
		return err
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

// MaxAwayCommand lets the destination stay in a drawer.
func (b *Backup) MaxAwayCommand() string { return b.AddCommand() + " --max-away 30d" }

// awayAdvice has the commands for a destination that is away without leave. None is the next step, because only the user knows why
// it is away, and a disk that comes back needs none. A machine that the server has cut off gets that cause instead.
func (j *backupJudge) awayAdvice() (list []string) {
	b, away := j.p.Rule.Backup, j.target.Away
	if why := j.listener.CutsOff(j.source.Remote); why != "" {
		list = append(list, b.From.Machine+" cannot connect: "+why)
	}
	if why := j.listener.CutsOff(j.target.Remote); why != "" {
		return append(list, b.To.Machine+" cannot connect: "+why)
	}
	if away.Since.IsZero() || away.Excused(j.now) || j.refused.state != "" {
		return list
	}
	if away.Allowed == 0 && !j.hasDestinationStopped() {
		first := j.backupsTo(b.To)[0].Rule.Backup // one command serves them all
		list = append(list, "if "+b.To.String()+" is usually unplugged or off, run: "+first.MaxAwayCommand())
	}
	if away.Disk {
		config := path.Join("~", archive.DaemonsDir, j.target.Name, "daemon.toml")
		list = append(list, "when the disk of "+b.To.String()+" is back, its backups continue by themselves",
			"if a new disk is mounted in its place, run on "+b.To.Machine+": signalbox daemon accept destination --empty --config "+config)
	}
	return list
}
