package server

import (
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/attention/condition"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// buildQueue makes the parts that start jobs by themselves.
func (p *archiveControl) buildQueue() {
	p.batches = batch.New(batch.Options{
		Store:     p.db,
		Upkeep:    p.db.Upkeep(),
		Clock:     p.clock,
		Hub:       p.hub,
		Inventory: p.inventory,
		Previews:  p.preflight,
		Jobs:      p.jobs,
		Routes:    p.routes,
		Tell: func(tx *store.Tx, s batch.Setback) error {
			return p.reportFailures(tx, labelled(condition.BatchFailed, s.ID, s.Title), s.Failures)
		},
		Trouble: func(err error) { p.metrics.Trouble("queue", err) },
	})
	p.policies = policy.New(policy.Options{
		Store:     p.db,
		Upkeep:    p.db.Upkeep(),
		Clock:     p.clock,
		Hub:       p.hub,
		Queue:     p.batches,
		Inventory: p.inventory,
		Routes:    p.routes,
		Tell: func(tx *store.Tx, unmet *policy.Policy, failures []batch.Failure) error {
			return p.reportFailures(tx, labelled(condition.PolicyUnmet, unmet.ID, unmet.Name), failures)
		},
		NotifyHeld: func(tx *store.Tx, held *policy.Policy) error {
			return p.notify.Began(tx, labelled(condition.RefreshHeld, held.ID, held.Name))
		},
		Trouble: func(err error) { p.metrics.Trouble("policies", err) },
	})
}

// reportFailures alerts the channels that have not heard of the failures' causes.
func (p *archiveControl) reportFailures(tx *store.Tx, c notify.Occurrence, failures []batch.Failure) (err error) {
	c.Causes, err = causesOfFailures(tx, failures)
	if err != nil {
		return err
	}
	return p.notify.Began(tx, c)
}
