package server

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"signalbox/appliance/config"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/ops/datadir"
	"signalbox/appliance/ops/pruning"
	"signalbox/appliance/ops/recovery"
	"signalbox/store"
)

// settings is the plane that keeps the settings in effect in the database, and reports when they wait to be confirmed.
type settings struct {
	*base
	storing sync.Mutex
	stored  string // versionOf what the database has
}

func buildSettings(_ context.Context, b *base, s *services) (plane, error) {
	p := &settings{base: b}
	s.settings = p
	return plane{
		workers: []worker{{"stored settings", time.Minute, p.saveSettings}}, // for renewed files, and after a write that failed
		runners: []runner{{"date", p.keepDate}},
		start: func() {
			p.saveNow()
			if trouble := p.pauseTrouble(); trouble != "" {
				b.log.Warn().Msg(trouble)
			}
		},
		close: func(ctx context.Context) {
			if err := b.clock.SaveAtExit(ctx); err != nil {
				b.log.Warn().Err(err).Msg("the date of this shutdown was not stored")
			}
		},
	}, nil
}

func (p *settings) keepDate(ctx context.Context) error {
	p.clock.Run(ctx, func(r date.Reading) { p.log.Warn().Msg(clockTrouble(r)) },
		func(err error) { p.log.Warn().Err(err).Msg("the date was not stored; it will be tried again") })
	return nil
}

func clockTrouble(r date.Reading) string {
	if !r.Behind {
		return ""
	}
	text := pruning.DateReason(r) + " Schedules and deletion by age are paused, and task-queue agents with another date are refused. "
	if r.Unset() {
		return text + "Set the clock."
	}
	return text + "Correct the clock or, if it is right, run `signalbox pruning resume`."
}

// pauseTrouble leaves a clock that is behind to clockTrouble.
func (p *settings) pauseTrouble() string {
	if !p.pruning.Paused() && !p.clock.Read().Ahead {
		return ""
	}
	if !p.pruning.Paused() {
		return p.pruning.Reason() + " No history is deleted by age. Correct the clock or, if it is right, run `signalbox pruning resume`."
	}
	return p.pruning.Reason() + " No history or backup is pruned, so the disk may fill. Check the settings with `signalbox pruning show`, " +
		"then run `signalbox pruning resume`."
}

// saveNow only logs a failure: a server must start on a full disk.
func (p *settings) saveNow() {
	ctx := context.Background()
	_, err := p.saveSettings(ctx)
	err = errors.Join(err, p.clock.Save(ctx))
	if err != nil {
		p.log.Warn().Err(err).Msg("the settings were not stored for backups; it will be tried again")
	}
}

// saveSettings writes the settings if they have changed.
func (p *settings) saveSettings(ctx context.Context) (int, error) {
	p.storing.Lock()
	defer p.storing.Unlock()
	// A file that cannot be read must not keep the other settings out of the backups. There is no kit under a wrong master secret.
	k, _ := p.collectKit()
	if k == nil || versionOf(k) == p.stored {
		return 0, nil
	}
	delete(k.Data, datadir.AdminKeyFile) // operators are told to delete it
	former, err := store.Get(ctx, p.db, k.Stored)
	if err == nil && former != nil && former.Epoch != k.Epoch {
		err = p.compareWithRestored(former)
	}
	if err != nil {
		return 0, err
	}
	k.PruningPaused = p.pruning.Paused()
	if former == nil || versionOf(former) != versionOf(k) {
		if err := p.db.Update(ctx, "store settings", k.Store); err != nil {
			return 0, err
		}
	}
	p.stored = versionOf(k)
	return 1, nil
}

func versionOf(k *recovery.Kit) string {
	return fmt.Sprintln(k.Digest, k.Settings["log.level"], k.Host, k.Epoch, k.PruningPaused)
}

// compareWithRestored pauses pruning if a restored database was kept under a longer retention, as when its configuration file
// was lost with the machine.
func (p *settings) compareWithRestored(restored *recovery.Kit) error {
	former, err := config.Import(restored.Settings)
	if err != nil {
		return p.pruning.Pause("The restored database was kept under settings that this version cannot read.")
	}
	var lowered []string
	for _, e := range p.cfg.KeepsLess(former) {
		lowered = append(lowered, e.Key+" = "+e.Value)
	}
	if len(lowered) == 0 {
		return nil
	}
	return p.pruning.Pause("The settings may keep less than those of the restored database, which had " + strings.Join(lowered, ", ") + ".")
}

// State implements api.Pruning.
func (p *settings) State() (paused bool, reason string, toConfirm []config.Entry) {
	return p.pruning.RetentionPaused(), p.pruning.Reason(), p.effect.Load().ToConfirm()
}

// Resume implements api.Pruning.
func (p *settings) Resume(audit func(reason string) error) error {
	err := p.pruning.Resume(func(reason string) error {
		if err := audit(reason); err != nil {
			return err
		}
		r := p.clock.Read()
		if !r.Behind {
			return nil
		}
		return p.db.Update(context.Background(), "backdate credentials", func(tx *store.Tx) error { return pruning.BackdateCredentials(tx, r) })
	})
	if err != nil {
		return err
	}
	p.saveNow()
	return nil
}
