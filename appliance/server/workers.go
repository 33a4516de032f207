package server

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/rs/zerolog"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
)

// runner is background work that keeps its own time and returns when its context ends. An error before that ends the appliance.
// It waits through package loop, or is wrapped in offClock: tests that move the clock wait until all runners wait.
type runner struct {
	name string
	run  func(context.Context) error
}

// offClock marks a runner that never waits for the server's clock.
func (b *base) offClock(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		defer loop.Idle(b.clock)()
		return run(ctx)
	}
}

// worker is one bounded job that is done again and again.
type worker struct {
	name  string
	every time.Duration
	once  func(context.Context) (int, error) // how many rows it changed
}

// run does the job at its interval, the first time after a random part of it, so that the workers of a restart do not
// all start at once. Trouble is logged and tried again at the next turn; a damaged database ends the appliance by the
// store's own alarm.
func (w worker) run(ctx context.Context, c clock.Clock, log zerolog.Logger) error {
	return w.runAfter(ctx, c, log, rand.N(min(w.every, time.Minute)))
}

func (w worker) runAfter(ctx context.Context, c clock.Clock, log zerolog.Logger, first time.Duration) error {
	loop.Every(ctx, c, first, w.every, func() {
		n, err := w.once(ctx)
		switch {
		case err != nil && ctx.Err() == nil:
			log.Warn().Err(err).Str("worker", w.name).Msg("background work failed; it will be tried again")
		case n > 0:
			log.Debug().Str("worker", w.name).Int("rows", n).Msg("background work done")
		}
	})
	return nil
}

// retentionEvery is how often old rows are looked for. Each turn works in slices between other writes.
const retentionEvery = time.Hour

// auditPruneRows is what one transaction of audit retention removes at most.
const auditPruneRows = 100

func (b *base) pruneAudit(ctx context.Context) (int, error) {
	n, err := b.auditLog.Prune(ctx, b.db.Upkeep(), b.daysAgo(b.cfg.Agent.AuditRetentionDays), auditPruneRows)
	return int(n), err
}
