package server

import (
	"context"
	"fmt"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/task/ingest"
	"signalbox/store"
	"signalbox/transport/brokerread"
)

// buildBrokers makes the service that reads brokers and follows what agents report of theirs.
func (p *agents) buildBrokers(ctx context.Context) error {
	p.brokers = broker.New(broker.Options{Store: p.db, Sealer: p.sealer, Audit: p.auditLog, Hub: p.hub, Clock: p.clock, Open: brokerread.Open,
		Subscribe: brokerread.Subscribe, Router: p.router, Commands: p.commands,
		OpenReports: brokerread.OpenReports, OpenPublisher: brokerread.OpenPublisher, OpenMailbox: brokerread.OpenMailbox,
		OnBeat: func(tx *store.Tx, server agent.Peer, report []byte) error {
			return p.schedules.OnBeatReport(tx, server, report)
		},
		Grace: p.cfg.Agent.OfflineAlertGrace.Std(), OnDepths: p.onDepths, Observer: p.metrics, Trouble: p.trouble,
		Lazy: p.lazyLane()})
	if err := p.brokers.Reseal(ctx); err != nil {
		return fmt.Errorf("encrypt brokers with the current master secret: %w", err)
	}
	return nil
}

// onBrokerHealth is there because the router is built before the brokers.
func (p *agents) onBrokerHealth(tx *store.Tx, peer agent.Peer, health []ingest.BrokerHealth) error {
	return p.brokers.OnHealth(tx, peer, health)
}

// brokerMetrics have no series for what is not known: a broker that is down must not look empty.
type brokerMetrics struct{ up, reserved, scheduled, consumers *prometheus.GaugeVec }

func newBrokerMetrics() brokerMetrics {
	vec := func(name, help string, more ...string) *prometheus.GaugeVec {
		return prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, append([]string{"project", "engine"}, more...))
	}
	return brokerMetrics{
		up:        vec("signalbox_broker_up", "1 if the last read of the broker succeeded, else 0."),
		reserved:  vec("signalbox_queue_reserved", "Tasks that workers have taken and not acknowledged.", "queue"),
		scheduled: vec("signalbox_queue_scheduled", "Tasks that are not due yet.", "queue"),
		consumers: vec("signalbox_queue_consumers", "Consumers that the broker counts.", "queue"),
	}
}

// BrokerRead implements broker.Observer.
func (m *agentMetrics) BrokerRead(project uuid.UUID, engine string, r broker.Reading) {
	id, label, up := project.String(), m.engines.value(engine), 0.0
	if r.Error == "" {
		up = 1
	}
	m.broker.up.WithLabelValues(id, label).Set(up)
	for _, c := range r.Counts {
		queue := m.queueNames.value(c.Queue)
		for vec, n := range map[*prometheus.GaugeVec]*int64{m.depth: &c.Waiting, m.broker.reserved: c.Reserved,
			m.broker.scheduled: c.Scheduled, m.broker.consumers: c.Consumers} {
			if n == nil {
				vec.DeleteLabelValues(id, label, queue)
			} else {
				vec.WithLabelValues(id, label, queue).Set(float64(*n))
			}
		}
	}
}

// BrokerRemoved implements broker.Observer.
func (m *agentMetrics) BrokerRemoved(project uuid.UUID, engine string) {
	m.broker.up.DeleteLabelValues(project.String(), m.engines.value(engine))
}

// DepthsUnknown implements broker.Observer.
func (m *agentMetrics) DepthsUnknown(project uuid.UUID, engine string, queues []string) {
	for _, queue := range queues {
		for _, vec := range []*prometheus.GaugeVec{m.depth, m.broker.reserved, m.broker.scheduled, m.broker.consumers} {
			vec.DeleteLabelValues(project.String(), m.engines.value(engine), m.queueNames.value(queue))
		}
	}
}
