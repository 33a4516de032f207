package bulkretry

import (
	"context"
	"slices"

	"signalbox/appliance/agent"
	"signalbox/store"
)

// Supply issues the children that are due and that a session with the retry contracts of these engines could take. A session
// calls it before it claims: Run would learn of the session too late for the children to come first (agents F.6).
// While no bulk retry is open it reads nothing. A failure must not hold up the session's other commands, so it goes to Trouble.
func (s *Service) Supply(ctx context.Context, p agent.Peer, engines []string) {
	if s.isIdle() || len(engines) == 0 {
		return
	}
	err := s.eachOpen(ctx, func(o Open) error {
		if o.ProjectNo != p.ProjectNo {
			return nil
		}
		return s.supply(ctx, o.No, p, engines)
	})
	if err != nil && ctx.Err() == nil {
		s.opts.Trouble("carry on bulk retries", err)
	}
}

func (s *Service) supply(ctx context.Context, no int64, p agent.Peer, engines []string) error {
	if !s.swept.Load() {
		if _, err := s.commands.SweepTimeouts(ctx); err != nil {
			return err
		}
		s.swept.Store(true)
	}
	b, err := s.read(ctx, no)
	if err != nil {
		return store.NoRowIsZero(err)
	}
	covered := slices.Contains(engines, b.Engine) && (b.AgentNo == 0 || b.AgentNo == p.AgentNo)
	if covered && b.Waiting() > 0 && b.InFlight < s.opts.MaxInFlight {
		_, err = s.advance(ctx, no)
	}
	return err
}
