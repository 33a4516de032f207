package appliance

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"signalbox/appliance/agent/fire"
)

// fires are the parts that hand fires of schedules to agents.
type fires struct {
	service *fire.Fires
	upkeep  *fire.Fires
}

// fireCounter counts fires by what they became.
type fireCounter struct{ became *prometheus.CounterVec }

// FireBecame counts one.
func (c fireCounter) FireBecame(s fire.Status) { c.became.WithLabelValues(string(s)).Inc() }

// leastComeback covers the longest wait of an agent between two attempts to connect: 30 s and 30 % (agents J.1).
const leastComeback = time.Minute

// buildFires makes the service of fires and has it follow the commands.
func (a *Appliance) buildFires(context.Context) error {
	s := a.cfg.Schedules
	counter := fireCounter{prometheus.NewCounterVec(prometheus.CounterOpts{Name: "signalbox_schedule_fires_total",
		Help: "Fires of schedules by what they became; one fire counts once for each status it comes to."}, []string{"status"})}
	for _, status := range fire.Statuses() {
		if status != fire.StatusPending && status != fire.Accepted {
			counter.became.WithLabelValues(string(status))
		}
	}
	pending := scraped("signalbox_schedule_fires_pending", "Fires that wait in the buffer for an agent that lists their engine.",
		func(ctx context.Context) (float64, error) {
			n, err := a.fires.service.Waiting(ctx)
			return float64(n), err
		})
	if err := errors.Join(a.registry.Register(counter.became), a.registry.Register(pending)); err != nil {
		return err
	}
	o := fire.Options{Retention: time.Duration(s.PendingFiresRetentionDays) * 24 * time.Hour, ReplayInterval: s.PendingFiresReplayInterval.Std(),
		Comeback:         max(s.Grace.Std(), leastComeback),
		BreakerThreshold: s.CircuitBreakerThreshold, Clock: a.clock, Observer: counter, News: fireNews{a.notify.service}, Trouble: func(op string, err error) {
			a.log.Warn().Err(err).Str("part", "fires").Str("op", op).Msg("background work failed; it will be tried again")
		}}
	o.Refused = a.refused.Agents
	a.fires = fires{
		service: fire.New(a.db, a.commands, presence{a}, a.auditLog, a.hub, o),
		upkeep:  fire.New(a.db.Upkeep(), a.commands, presence{a}, a.auditLog, a.hub, o),
	}
	a.commands.AddHook(a.fires.service)
	return nil
}

func (a *Appliance) fireWorkers() []worker {
	s := a.cfg.Schedules
	return []worker{
		{"circuit breakers", s.CircuitBreakerInterval.Std(), a.fires.service.TripBreakers},
		{"fire retention", retentionEvery, func(ctx context.Context) (int, error) {
			return a.fires.upkeep.Prune(ctx, a.daysAgo(s.FiresRetentionDays))
		}},
	}
}
