package server

import (
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/attention/condition"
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
		Tell:      p.reportSetback,
		Trouble:   func(err error) { p.metrics.Trouble("queue", err) },
	})
	p.notify.SetRecheck(condition.PolicyUnmet, recheckPolicy)
	p.policies = policy.New(policy.Options{
		Store:     p.db,
		Upkeep:    p.db.Upkeep(),
		Clock:     p.clock,
		Hub:       p.hub,
		Queue:     p.batches,
		Inventory: p.inventory,
		Routes:    p.routes,
		Copies:    p.copies,
		Tell:      p.reportUnmet,
		NotifyHeld: func(tx *store.Tx, held *policy.Policy, folder string) error {
			return p.notify.Began(tx, labelled(condition.RefreshHeld, held.ID, held.Name+" ("+folder+")"))
		},
		Trouble: func(err error) { p.metrics.Trouble("policies", err) },
	})
}

// reportSetback takes no fault of storage for a cause, because a batch's items stay failed when that is fixed.
func (p *archiveControl) reportSetback(tx *store.Tx, s batch.Setback) error {
	o := labelled(condition.BatchFailed, s.ID, s.Title)
	o.Causes = causesOfFailures(s.Failures, nil)
	return p.notify.Began(tx, o)
}

func (p *archiveControl) reportUnmet(tx *store.Tx, unmet *policy.Policy, kind policy.TroubleKind, failures []batch.Failure) error {
	storage, err := registry.StorageAlerts(tx)
	if err != nil {
		return err
	}
	o := labelled(condition.PolicyUnmet, unmet.ID, unmet.Name)
	o.Title += kind.Suffix()
	o.GroupKey += string(kind)
	o.Causes = causesOfFailures(failures, storage)
	return p.notify.Began(tx, o)
}
