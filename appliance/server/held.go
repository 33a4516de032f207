package server

import (
	"context"

	"signalbox/appliance/agent/fire"
	"signalbox/appliance/held"
)

// buildHeld joins the parts that act later. After a restore they hold their work here, before any of them is prepared or runs.
func buildHeld(ctx context.Context, b *base, s *services) (plane, error) {
	type named struct {
		name string // stored in the database
		held.Source
	}
	sources := []named{
		{"commands", s.agents.commands.HeldWork()},
		{"scheduled runs", fire.HeldWork{Fires: s.agents.fires, Scheduler: s.agents.scheduler}},
		{"bulk retries", s.agents.bulkRetries.HeldWork()},
		{"rule runs", s.agents.rules.HeldWork()},
	}
	if b.cfg.Archive.Enabled {
		sources = append(sources, named{"jobs", s.archive.jobs.HeldWork()}, named{"policies", s.archive.policies.HeldWork()},
			named{"restores", s.archive.backups.HeldWork()})
	}
	s.held = held.New(b.db, b.auditLog)
	for _, src := range sources {
		if err := s.held.Add(ctx, src.name, src.Source); err != nil {
			return plane{}, err
		}
	}
	items, _, err := s.held.List(ctx)
	if len(items) > 0 {
		b.log.Warn().Int("items", len(items)).Msg("work that may have run before the restore is held: see `signalbox held list`")
	}
	return plane{}, err
}
