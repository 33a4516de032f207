package server

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/fire"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/agent/task"
)

// maxLabelValues bounds the values of a label that agents choose; what comes after them counts as "other".
const maxLabelValues = 500

const otherLabel = "other"

// labelSet keeps the values that a label may take.
type labelSet struct {
	mu   sync.Mutex
	seen map[string]struct{}
}

func (s *labelSet) value(v string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.seen[v]; ok {
		return v
	}
	if len(s.seen) >= maxLabelValues {
		return otherLabel
	}
	if s.seen == nil {
		s.seen = map[string]struct{}{}
	}
	s.seen[v] = struct{}{}
	return v
}

// agentMetrics observes the agent plane, by the names of agents I.5. Projects are labelled with their id.
type agentMetrics struct {
	log zerolog.Logger

	events    *prometheus.CounterVec
	tasks     *prometheus.CounterVec
	durations *prometheus.HistogramVec
	commands  *prometheus.CounterVec
	claims    *prometheus.CounterVec
	late      *prometheus.CounterVec
	depth     *prometheus.GaugeVec
	dropped   *prometheus.CounterVec
	fires     *prometheus.CounterVec
	slots     *prometheus.CounterVec
	misfires  *prometheus.CounterVec
	lag       prometheus.Histogram
	runs      *prometheus.CounterVec
	broker    brokerMetrics

	taskNames, queueNames, engines labelSet
}

func newAgentMetrics(log zerolog.Logger) *agentMetrics {
	m := &agentMetrics{
		log:      log,
		broker:   newBrokerMetrics(),
		events:   counter("z4j_events_ingested_total", "New events stored.", "project", "engine", "kind"),
		tasks:    counter("z4j_tasks_total", "Tasks that ended, by the kind of the event that said so.", "project", "task_name", "state"),
		commands: counter("z4j_commands_total", "Commands by what became of them: pending counts issues, the others ends.", "project", "action", "status"),
		claims:   counter("signalbox_command_deliveries_total", "Hand-overs of commands to sessions.", "transport", "redelivery"),
		late:     counter("z4j_command_late_results_total", "Results of commands that had ended already, by the status they had.", "status"),
		dropped:  counter("signalbox_frames_dropped_total", "Verified frames refused for good.", "type"),
		durations: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "z4j_task_duration_seconds",
			Help:    "Reported run time of succeeded tasks.",
			Buckets: prometheus.ExponentialBuckets(0.005, 2.5, 14),
		}, []string{"project", "task_name"}),
		depth: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "z4j_queue_depth", Help: "Depth of a queue as last reported."},
			[]string{"project", "engine", "queue"}),
		fires:    counter("signalbox_schedule_fires_total", "Fires of schedules by what they became; one fire counts once for each status it comes to.", "status"),
		slots:    counter("signalbox_schedule_slots_fired_total", "Slots of schedules that were fired, on time (slot) or late (catch_up).", "project", "origin"),
		misfires: counter("signalbox_schedule_misfired_slots_total", "Slots of schedules that were passed over.", "project", "reason"),
		runs:     counter("signalbox_automation_runs_total", "Runs of automation rules by the state that they ended in.", "project", "action", "state"),
		lag: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "signalbox_schedule_lag_seconds",
			Help:    "From a slot that is on time to the decision on it.",
			Buckets: prometheus.ExponentialBuckets(0.001, 2.5, 13),
		}),
	}
	for _, s := range []command.Status{command.Completed, command.Failed, command.TimedOut, command.Cancelled} {
		m.late.WithLabelValues(string(s))
	}
	for _, status := range fire.Statuses() {
		if status != fire.StatusPending && status != fire.Accepted {
			m.fires.WithLabelValues(string(status))
		}
	}
	return m
}

func (p *agents) collectors() []prometheus.Collector {
	m := p.metrics
	return []prometheus.Collector{
		m.events, m.tasks, m.durations, m.commands, m.claims, m.late, m.depth, m.dropped, m.fires, m.slots, m.misfires, m.lag, m.runs,
		m.broker.up, m.broker.reserved, m.broker.scheduled, m.broker.consumers,
		scraped("z4j_agents_online", "Agents that are online.", func(ctx context.Context) (float64, error) {
			n, err := p.directory.CountAgents(ctx)
			return float64(n.Online), err
		}),
		scraped("z4j_workers_online", "Workers of all projects that are online.", p.records.CountWorkersOnline),
		scraped("signalbox_commands_pending", "Commands that nobody has claimed.", func(ctx context.Context) (float64, error) {
			n, err := p.commands.Counts(ctx)
			return float64(n.Pending), err
		}),
		scraped("signalbox_commands_dispatched", "Commands that are handed over and not ended.", func(ctx context.Context) (float64, error) {
			n, err := p.commands.Counts(ctx)
			return float64(n.Dispatched), err
		}),
		scraped("signalbox_command_oldest_unacked_seconds", "Age of the oldest hand-over that no agent has acknowledged; 0 without one.", func(ctx context.Context) (float64, error) {
			n, err := p.commands.Counts(ctx)
			if err != nil || n.OldestUnacked.IsZero() {
				return 0, err
			}
			return p.clock.Now().Sub(n.OldestUnacked).Seconds(), nil
		}),
		scraped("signalbox_bulk_retries_open", "Bulk retries that have not ended.", func(ctx context.Context) (float64, error) {
			n, err := p.bulkRetries.Counts(ctx)
			return float64(n.BulkRetries), err
		}),
		scraped("signalbox_bulk_retry_tasks_open", "Tasks of open bulk retries that wait or are under way.", func(ctx context.Context) (float64, error) {
			n, err := p.bulkRetries.Counts(ctx)
			return float64(n.Tasks), err
		}),
		scraped("signalbox_automation_runs_open", "Runs of automation rules that wait or act.", func(ctx context.Context) (float64, error) {
			n, err := p.rules.Counts(ctx)
			return float64(n.Open), err
		}),
		scraped("signalbox_automation_rules_stopped", "Automation rules that their circuit breaker has stopped.", func(ctx context.Context) (float64, error) {
			n, err := p.rules.Counts(ctx)
			return float64(n.Stopped), err
		}),
		scraped("signalbox_schedule_fires_pending", "Fires that wait in the buffer for an agent that lists their engine.", p.fires.Waiting),
	}
}

// EventsStored counts new events.
func (m *agentMetrics) EventsStored(project uuid.UUID, engine, kind string, n int) {
	m.events.WithLabelValues(project.String(), m.engines.value(engine), kind).Add(float64(n))
}

// TaskEnded counts tasks and their run times.
func (m *agentMetrics) TaskEnded(project uuid.UUID, taskName, kind string, runtime time.Duration) {
	name := m.taskNames.value(taskName)
	m.tasks.WithLabelValues(project.String(), name, kind).Inc()
	if runtime >= 0 {
		m.durations.WithLabelValues(project.String(), name).Observe(runtime.Seconds())
	}
}

// QueueDepth keeps the last reported depth.
func (m *agentMetrics) QueueDepth(project uuid.UUID, engine, queue string, depth int64) {
	m.depth.WithLabelValues(project.String(), m.engines.value(engine), m.queueNames.value(queue)).Set(float64(depth))
}

// maxLoggedFrame bounds what a frame for the log brings into it.
const maxLoggedFrame = 2 << 10

// FrameLogged writes registry_delta and error frames down.
func (m *agentMetrics) FrameLogged(p agent.Peer, f agent.Frame) {
	raw := f.Payload.Raw()
	m.log.Info().Str("agent", p.AgentID.String()).Str("type", f.Type).Str("payload", string(raw[:min(len(raw), maxLoggedFrame)])).
		Msg("frame of an agent")
}

// FrameDropped counts frames refused for good.
func (m *agentMetrics) FrameDropped(p agent.Peer, frameType string, err error) {
	m.dropped.WithLabelValues(frameType).Inc()
	m.log.Info().Err(err).Str("agent", p.AgentID.String()).Str("type", frameType).Msg("frame refused for good")
}

// StatusDropped counts agent_status frames above what is kept.
func (m *agentMetrics) StatusDropped(agent.Peer) {
	m.dropped.WithLabelValues(task.FrameAgentStatus).Inc()
}

// CommandIssued counts new commands.
func (m *agentMetrics) CommandIssued(project uuid.UUID, action string) {
	m.commands.WithLabelValues(project.String(), action, string(command.Pending)).Inc()
}

// CommandClaimed counts hand-overs.
func (m *agentMetrics) CommandClaimed(t agent.Transport, redelivery bool) {
	m.claims.WithLabelValues(string(t), fmt.Sprint(redelivery)).Inc()
}

// CommandEnded counts commands that became terminal.
func (m *agentMetrics) CommandEnded(project uuid.UUID, action string, status command.Status) {
	m.commands.WithLabelValues(project.String(), action, string(status)).Inc()
}

// CommandLateResult counts results that came too late.
func (m *agentMetrics) CommandLateResult(status command.Status) {
	m.late.WithLabelValues(string(status)).Inc()
}

// FireBecame counts fires by what they became.
func (m *agentMetrics) FireBecame(s fire.Status) { m.fires.WithLabelValues(string(s)).Inc() }

// Fired counts a slot that was fired.
func (m *agentMetrics) Fired(project uuid.UUID, origin schedule.Origin, lag time.Duration, _ bool) {
	m.slots.WithLabelValues(project.String(), string(origin)).Inc()
	if origin == schedule.OriginSlot {
		m.lag.Observe(lag.Seconds())
	}
}

// Misfired counts slots that were passed over.
func (m *agentMetrics) Misfired(project uuid.UUID, reason schedule.MisfireReason, slots int64) {
	m.misfires.WithLabelValues(project.String(), string(reason)).Add(float64(slots))
}

// RunEnded counts a run of an automation rule.
func (m *agentMetrics) RunEnded(project uuid.UUID, action, state string) {
	m.runs.WithLabelValues(project.String(), action, state).Inc()
}
