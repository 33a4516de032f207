package server

import (
	"context"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task/watch"
	"signalbox/appliance/agent/trend"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/sliced"
	"signalbox/appliance/ops/backup/offsite"
)

func (p *agents) runners(own *offsite.Ownership) []runner {
	return []runner{
		{"command deadlines", p.watchDeadlines},
		{"bulk retries", own.While(p.bulkRetries.Run)},
		{"fires", own.While(func(ctx context.Context) error { p.fires.Run(ctx); return nil })},
		{"automation", own.While(p.rules.Run)},
		{"automation of absent agents", p.rules.WatchAgents},
		{"missing tasks", p.watchMissing},
		{"waiting tasks", p.watchWaiting},
		{"brokers", p.brokers.Run},
		{"control of brokers", own.While(p.brokers.RunControl)},
		{"scheduler", own.While(p.scheduler.Run)},
		{"deleted schedules", p.upkeep.schedules.RunPurge},
		{"task indexing", p.indexTasks},
	}
}

// indexTasks begins sooner than other workers, since searches are slow until it has caught up.
func (p *agents) indexTasks(ctx context.Context) error {
	w := worker{"task indexing", time.Minute, func(ctx context.Context) (int, error) {
		return sliced.Paced(ctx, p.clock, p.upkeep.records.IndexTasks)
	}}
	return w.runAfter(ctx, p.clock, p.log, time.Second)
}

func (p *agents) workers(own *offsite.Ownership) []worker {
	g, s := p.cfg.Agent, p.cfg.Schedules
	return []worker{
		{"agent liveness", g.HealthSweep.Std(), p.directory.SweepOffline},
		{"worker connections", g.HealthSweep.Std(), p.directory.SweepSlots},
		{"worker liveness", time.Minute, p.records.SweepWorkers},
		{"worker alerts", g.HealthSweep.Std(), watch.NewOutageWatch(p.db, p.clock, g.OfflineAlertGrace.Std(), p.backlog).Check},
		{"pending commands", g.RegistryReconcileInterval.Std(), p.commands.WakePending},
		{"cancels for new workers", g.HealthSweep.Std(), func(ctx context.Context) (int, error) {
			return p.commands.RepeatCancelsForNewWorkers(ctx, p.router.LastWorkerStart)
		}},
		{"agent hygiene", g.HygieneSweep.Std(), p.pruning.Guard(p.hygiene)},
		{"trends", trend.FoldEvery, p.trends.Fold},
		{"event retention", retentionEvery, p.pruning.Guard(p.pruneRecords)},
		{"event packing", time.Minute, func(ctx context.Context) (int, error) {
			// In turns, or packing could store a copy of an event that it has read before the masking.
			return p.inTurn(ctx, p.historyMasker.Slice, p.upkeep.records.PackEvents)
		}},
		{"messages of done tasks", time.Minute, p.upkeep.records.DropDoneMessages},
		{"argument encryption", time.Minute, p.resealArguments},
		{"command retention", retentionEvery, p.pruning.Guard(func(ctx context.Context) (int, error) {
			return p.upkeep.commands.PruneCommands(ctx, p.daysAgo(g.EventRetentionDays))
		})},
		{"started tasks", g.ReconcileSweep.Std(), p.sweepStarted},
		{"circuit breakers", s.CircuitBreakerInterval.Std(), p.fires.TripBreakers},
		{"overdue schedules", p.overdue.Interval(), func(ctx context.Context) (int, error) {
			if own.Replaced() || date.Behind(p.clock) { // they run on the other server, or are paused
				return 0, nil
			}
			return p.overdue.Check(ctx)
		}},
		{"schedules of revoked agents", retentionEvery, p.pruning.Guard(p.upkeep.schedules.PruneReported)},
		{"fire retention", retentionEvery, p.pruning.Guard(func(ctx context.Context) (int, error) {
			return p.upkeep.fires.Prune(ctx, p.daysAgo(s.FiresRetentionDays))
		})},
		{"misfire retention", retentionEvery, p.pruning.Guard(func(ctx context.Context) (int, error) {
			return p.upkeep.schedules.PruneMisfires(ctx, p.daysAgo(s.FiresRetentionDays))
		})},
	}
}

// watchDeadlines ends commands when their time is over. It sleeps until the next deadline exactly, wakes when an earlier one
// is set, and looks at an interval besides, for the deadline that was missed while the database was in trouble.
func (p *agents) watchDeadlines(ctx context.Context) error {
	every := p.cfg.Agent.CommandTimeoutSweep.Std()
	watch := p.hub.Watch(agent.SweepKey{})
	defer watch.Stop()
	loop.Loop{
		Clock: p.clock,
		Hint:  watch.C(),
		Pause: every,
		Turn: func(ctx context.Context, _ bool) (time.Time, error) {
			if _, err := p.commands.SweepTimeouts(ctx); err != nil {
				return time.Time{}, err
			}
			next, err := p.commands.NextDeadline(ctx) // zero when nothing is open: only a new command can set a deadline
			if look := p.clock.Now().Add(every); next.After(look) {
				next = look
			}
			return next, err
		},
		Trouble: func(err error) {
			if !fault.Is(err, fault.Canceled) {
				p.log.Warn().Err(err).Msg("command deadlines not swept; trying again")
			}
		},
	}.Run(ctx)
	return nil
}

func (p *agents) hygiene(ctx context.Context) (int, error) {
	revoked, err := p.directory.PruneStale(ctx)
	if err != nil {
		return revoked, err
	}
	workers, err := p.directory.PruneWorkers(ctx)
	return revoked + workers, err
}

// sweepStarted asks once about tasks that have been running for longer than agent.reconcile_after, and returns how many.
func (p *agents) sweepStarted(ctx context.Context) (int, error) {
	if p.backlog.Pending() {
		return 0, nil
	}
	return p.probes.SweepStarted(ctx, p.clock.Now().Add(-p.cfg.Agent.ReconcileAfter.Std()))
}

// pruneRecords applies retention in slices, giving way to other writes between them.
func (p *agents) pruneRecords(ctx context.Context) (int, error) {
	u := &p.upkeep
	return p.inTurn(ctx, u.records.PruneEvents, u.records.PruneTasks, u.records.PruneAgentStatus, u.failures.Prune,
		u.trends.Prune, p.pruneRuns, p.pruneAbsences, u.records.PruneSuccessful(p.cfg.Agent.SuccessRetentionDays))
}

// inTurn finishes each piece of sliced work before it begins the next.
func (p *agents) inTurn(ctx context.Context, work ...sliced.Slice[int]) (total int, err error) {
	for _, slice := range work {
		n, err := sliced.Paced(ctx, p.clock, slice)
		total += n
		if err != nil {
			return total, err
		}
	}
	return total, nil
}
