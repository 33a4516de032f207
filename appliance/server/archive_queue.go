package server

import (
	folders "signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/policy"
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
		Trouble:   func(err error) { p.metrics.Trouble("queue", err) },
	})
	p.backups = folders.New(folders.Options{
		Store:         p.db,
		Clock:         p.clock,
		Hub:           p.hub,
		Inventory:     p.inventory,
		Routes:        p.routes,
		Policies:      policy.ForBackups,
		Scrubs:        p.scrubSettings(),
		MayExpire:     func() bool { return !p.pruning.RetentionPaused() },
		MachineDigest: p.machine,
		Listener:      p.localListener(),
		RefusalOf:     p.daemons.RefusalOf,
		Trouble:       func(err error) { p.metrics.Trouble("backups", err) },
	})
	p.policies = policy.New(policy.Options{
		Store:     p.db,
		Upkeep:    p.db.Upkeep(),
		Clock:     p.clock,
		Hub:       p.hub,
		Queue:     p.batches,
		Inventory: p.inventory,
		Routes:    p.routes,
		Copies:    p.copies,
		Backups:   p.backups,
		Trouble:   func(err error) { p.metrics.Trouble("policies", err) },
	})
}
