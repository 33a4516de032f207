package server

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/argument"
	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/bulkretry"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/failure"
	"signalbox/appliance/agent/fire"
	"signalbox/appliance/agent/reconcile"
	"signalbox/appliance/agent/rule"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/ingest"
	"signalbox/appliance/agent/task/records"
	"signalbox/appliance/agent/trend"
	"signalbox/appliance/attention"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/kit/sliced"
	"signalbox/appliance/notify"
	"signalbox/appliance/refusal"
	"signalbox/transport/agentconn"
)

// agents is the plane of task-queue agents.
type agents struct {
	*base
	notify  *notify.Service
	events  attention.Events
	metrics *agentMetrics
	refused *refusal.Book
	backlog *task.Backlog

	access      *access.Directory
	directory   *agent.Directory
	router      *ingest.Router
	records     *records.Service
	commands    *command.Commands
	probes      *reconcile.Service
	bulkRetries *bulkretry.Service
	recorder    *failure.Recorder
	failures    *failure.Service
	trends      *trend.Service
	fires       *fire.Fires
	schedules   *schedule.Schedules
	scheduler   *schedule.Scheduler
	overdue     *fire.Watch
	rules       *rule.Service
	brokers     *broker.Service

	// upkeep are the parts that retention works through: the same rows, by the store's lane of maintenance.
	upkeep struct {
		records   *records.Service
		commands  *command.Commands
		failures  *failure.Service
		trends    *trend.Service
		fires     *fire.Fires
		schedules *schedule.Schedules
	}

	arguments     *argument.Sealer
	resealer      *sliced.Rewrite
	historyMasker *sliced.Rewrite

	websocket *agentconn.WebSocket
	longpoll  *agentconn.LongPoll
}

func buildAgents(ctx context.Context, b *base, s *services) (plane, error) {
	p := &agents{
		base:    b,
		access:  s.access,
		notify:  s.notifications.service,
		events:  attention.Events{To: s.notifications.service},
		metrics: newAgentMetrics(b.logOf("agent")),
		refused: b.newRefusalBook("agent", "agent"),
		backlog: task.NewBacklog(b.clock, b.holdsEventsBack),
	}
	p.buildArguments(ctx)
	if err := p.buildServices(); err != nil {
		return plane{}, err
	}
	// The next three add hooks to the commands. Hooks run in the order in which they were added.
	if err := p.buildRetries(ctx); err != nil {
		return plane{}, err
	}
	p.buildFires(func() string { return s.whyNothingRuns(b) })
	p.buildSchedules()
	p.buildFailures()
	if err := p.buildRules(ctx); err != nil {
		return plane{}, err
	}
	if err := p.buildBrokers(ctx); err != nil {
		return plane{}, err
	}
	if err := p.buildTransports(); err != nil {
		return plane{}, err
	}
	s.agents = p
	return plane{
		routes:          p.routes,
		bodyLimit:       p.bodyLimit,
		metrics:         p.collectors(),
		runners:         p.runners(s.ownership),
		workers:         p.workers(s.ownership),
		prepare:         p.prepare,
		halt:            p.scheduler.Halt,
		quiesce:         p.quiesce,
		closeTransports: p.closeTransports,
	}, nil
}

func (p *agents) buildServices() (err error) {
	g := p.cfg.Agent
	p.directory = agent.NewDirectory(p.db, p.master, p.auditLog, p.hub, agent.DirectoryOptions{
		OfflineTimeout: g.OfflineTimeout.Std(),
		StalePruneDays: g.StalePruneDays,
		Lazy:           p.lazyLane(),
	})
	p.commands = command.New(p.db, p, p.auditLog, p.hub, command.Options{
		Refused:               p.refused,
		Timeout:               g.CommandTimeout.Std(),
		RedispatchWindow:      g.RedispatchWindow.Std(),
		RedispatchMinInterval: g.RedispatchMinInterval.Std(),
		Clock:                 p.clock,
		Arguments:             p.arguments,
		PurgeToken:            p.purgeToken,
		ServerActions:         broker.Actions(),
		Observer:              p.metrics,
	})
	p.commands.AddHook(p.events)
	p.router, err = ingest.NewRouter(p.db, p.commands, p.hub, ingest.RouterOptions{
		ExtraPatterns: g.RedactionExtraKeyPatterns,
		Arguments:     p.arguments,
		Clock:         p.clock,
		Observer:      p.metrics,
		OnFailure:     p.onFailure,
		OnNamedLate:   p.onNamedLate,
		OnDepths:      p.onDepths,
		OnSnapshot:    p.onSnapshot,
		OnReceipts:    p.commands.RepeatCancels,
		OnBrokers:     p.onBrokerHealth,
		Backlog:       p.backlog,
		Trends:        true,
		Lazy:          g.CommitDelay > 0,
	})
	if err != nil {
		return err
	}
	p.probes = reconcile.New(reconcile.Options{Store: p.db, Commands: p.commands, Router: p.router, Audit: p.auditLog, Clock: p.clock})
	p.trends, p.upkeep.trends = trend.New(p.db), trend.New(p.db.Upkeep())
	options := records.Options{RetentionDays: g.EventRetentionDays, Clock: p.clock, Audit: p.auditLog, Backlog: p.backlog,
		OnDelete: failure.ForgetTasks}
	if p.records, err = records.New(p.db, options); err != nil {
		return err
	}
	p.upkeep.commands = command.New(p.db.Upkeep(), p, p.auditLog, p.hub, command.Options{Clock: p.clock})
	p.upkeep.records, err = records.New(p.db.Upkeep(), options)
	return err
}

func (p *agents) projectSecret(project uuid.UUID) secret.Bytes {
	return secret.ProjectSecret(p.master.Current.Reveal(), project)
}

func (p *agents) purgeToken(project uuid.UUID, queue string, depth int64) string {
	return secret.PurgeToken(p.projectSecret(project), queue, depth)
}

// buildRetries makes the service of bulk retries and removes what a run that was killed had begun to write of one. It
// comes before anything is served.
func (p *agents) buildRetries(ctx context.Context) error {
	g := p.cfg.Agent
	p.bulkRetries = bulkretry.New(p.db, p.commands, p.hub, bulkretry.Options{
		MaxInFlight:   g.BulkRetryMaxInFlight,
		ParentTimeout: g.BulkRetryTimeout.Std(),
		Scan:          g.BulkRetryScan.Std(),
		ScanBatch:     g.BulkRetryScanBatch,
		ConfirmAbove:  g.BulkRetryConfirmAbove,
		Clock:         p.clock,
		Trouble:       p.trouble,
	})
	n, err := p.bulkRetries.Recover(ctx)
	if err != nil {
		return fmt.Errorf("recover bulk retries: %w", err)
	}
	if n > 0 {
		p.log.Info().Int("bulk_retries", n).Msg("bulk retries that the last run had not finished storing are removed")
	}
	return nil
}

// buildFailures makes the groups of failed tasks.
func (p *agents) buildFailures() {
	g := p.cfg.Agent
	o := failure.ServiceOptions{RetentionDays: g.EventRetentionDays, Clock: p.clock}
	p.recorder = failure.NewRecorder(failure.RecorderOptions{MaxGroups: g.FailureGroups, Overflow: p.failureOverflow})
	p.failures = failure.NewService(p.db, p.auditLog, o)
	p.upkeep.failures = failure.NewService(p.db.Upkeep(), p.auditLog, o)
}

func (p *agents) failureOverflow(project uuid.UUID, most int) {
	p.log.Warn().Str("part", "failures").Stringer("project", project).Int("groups", most).
		Msg("the project has as many groups of failures as it may: new kinds of failures are counted in one group for all; " +
			"raise agent.failure_groups, or resolve groups and let retention remove them")
}

// buildFires makes the service of fires and has it follow the commands.
func (p *agents) buildFires(stopped func() string) {
	s := p.cfg.Schedules
	o := fire.Options{
		Retention:        time.Duration(s.PendingFiresRetentionDays) * 24 * time.Hour,
		Pruning:          p.pruning,
		ReplayInterval:   s.PendingFiresReplayInterval.Std(),
		Stopped:          stopped,
		Comeback:         max(s.Grace.Std(), agent.ReconnectWithin),
		BreakerThreshold: s.CircuitBreakerThreshold,
		Clock:            p.clock,
		Observer:         p.metrics,
		Refused:          p.refused,
		OnExpired:        p.events.FireExpired,
		Trouble: func(op string, err error) {
			p.log.Warn().Err(err).Str("part", "fires").Str("op", op).Msg("background work failed; it will be tried again")
		},
	}
	o.Doubled = p.doubledSchedules
	p.fires = fire.New(p.db, p.commands, p, p.auditLog, p.hub, o)
	p.upkeep.fires = fire.New(p.db.Upkeep(), p.commands, p, p.auditLog, p.hub, o)
	p.commands.AddHook(p.fires)
}

// buildSchedules makes the scheduler and the service that people use.
func (p *agents) buildSchedules() {
	g := p.cfg.Schedules
	o := schedule.Options{Clock: p.clock, Arguments: p.arguments, TriggerEvery: g.TriggerInterval.Std(), Trouble: p.trouble,
		Refresh: func(agentID uuid.UUID) { p.websocket.RefreshSchedules(agentID) },
		LeftOut: func(scheduler string, why error) {
			p.log.Warn().Err(why).Str("part", "schedules").Str("scheduler", scheduler).Msg("an agent's report of its schedules was not applied in full")
		}}
	p.overdue = p.fires.NewWatch(fire.WatchOptions{Grace: g.OverdueAfter.Std(), Backlog: p.backlog, Refresh: o.Refresh,
		Overdue: p.events.Overdue})
	p.schedules = schedule.NewSchedules(p.db, p.fires, p.commands, p.auditLog, p.hub, o)
	p.commands.AddHook(p.schedules)
	p.upkeep.schedules = schedule.NewSchedules(p.db.Upkeep(), p.fires, p.commands, p.auditLog, p.hub, o)
	p.scheduler = schedule.NewScheduler(p.db, p.fires, p.auditLog, p.hub, schedule.SchedulerOptions{
		Clock:       p.clock,
		Grace:       g.Grace.Std(),
		CatchUpMost: g.CatchUpMost,
		CatchUpRate: g.CatchUpRate,
		Observer:    p.metrics,
		Trouble:     p.trouble,
	})
}

// prepare tidies what a crash may have left.
func (p *agents) prepare(ctx context.Context) error {
	if n, err := p.commands.Rescue(ctx); err != nil {
		return fmt.Errorf("rescue commands: %w", err)
	} else if n > 0 {
		p.log.Info().Int("commands", n).Msg("commands that the last run had sent and no agent acknowledged are pending again")
	}
	if n, err := p.directory.ResetWorkers(ctx); err != nil {
		return fmt.Errorf("reset workers: %w", err)
	} else if n > 0 {
		p.log.Info().Int("workers", n).Msg("the last run left workers connected; waiting for them to reconnect")
	}
	if err := p.brokers.Prepare(ctx); err != nil {
		return fmt.Errorf("record the gap in Celery's events: %w", err)
	}
	return nil
}
