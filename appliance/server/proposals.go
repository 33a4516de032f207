package server

import (
	"context"
	"time"

	"signalbox/appliance/kit/loop"
	"signalbox/appliance/proposal"
	"signalbox/appliance/room/operation"
	"signalbox/transport/console"
	"signalbox/transport/roommcp"
)

// Open proposals are checked on a timer, because nearly any commit can change their targets and ingest must not pay for that.
const (
	settleEvery = 2 * time.Second
	settleRest  = 20 // times as long as the last check took, if that is longer
)

// buildProposals joins rooms to the planes that agents can propose actions on.
func buildProposals(_ context.Context, b *base, s *services) (plane, error) {
	s.proposals = &proposal.Service{Store: b.db, Epoch: b.db.Epoch(), Audit: b.auditLog, Hub: b.hub, Timeline: s.rooms.timeline,
		Notify: s.notifications.service,
		Jobs:   s.archive.jobs, Redactor: b.redactor, RoomsURL: b.cfg.Server.PublicURL + console.Prefix + "/rooms/"}
	s.agents.commands.AddHook(s.proposals)
	return plane{runners: []runner{b.settling("proposals", proposal.Changed{}, s.proposals.Settle)}}, nil
}

// settling calls settle when the key is woken, and then on a timer while it finds something open.
func (b *base) settling(what string, key any, settle func(context.Context) (anyOpen bool, err error)) runner {
	return runner{what, func(ctx context.Context) error {
		changed := b.hub.Watch(key)
		defer changed.Stop()
		loop.Loop{Clock: b.clock, Hint: changed.C(), Pause: time.Second, MaxPause: time.Minute,
			Turn: func(ctx context.Context, _ bool) (time.Time, error) {
				began := b.clock.Elapsed()
				anyOpen, err := settle(ctx)
				if !anyOpen {
					return time.Time{}, err
				}
				pause := max(settleEvery, settleRest*(b.clock.Elapsed()-began))
				return b.clock.Now().Add(min(pause, time.Minute)), err
			},
			Trouble: func(err error) { b.log.Warn().Err(err).Msg(what + " not updated; it will be tried again") },
		}.Run(ctx)
		return nil
	}}
}

func proposeTool(s *services) roommcp.GrantedTool {
	text := func(about string) map[string]any { return map[string]any{"type": "string", "description": about} }
	return roommcp.GrantedTool{Name: "propose", Effect: operation.Posts, Required: []string{"action"},
		Description: "Propose an action for a user to approve. The server posts a card with the exact effect, and later the decision " +
			"and the outcome. Nothing runs until a user approves it in the console: you cannot approve, and need not wait. " +
			"Give your reasons in your own reply. Repeating a pending proposal returns the same card.",
		Properties: map[string]any{
			"action": map[string]any{"type": "string", "enum": proposal.Actions(), "description": "retry a failed task, bulk_retry " +
				"several, cancel a task that has not ended, resolve a failure group, or resume a held or waiting copy that no evict follows"},
			"id": text("Of the task (retry, cancel), the failure group (bulk_retry, resolve) or the job (resume)"),
			"task_ids": map[string]any{"type": "array", "items": map[string]any{"type": "string"}, "maxItems": proposal.MaxTasks,
				"description": "For bulk_retry, instead of id"},
			"project":   text("The project's slug; optional if you are granted only one"),
			"thread_id": text("A message of the thread that gets the card; default: the thread of your run, else a new one"),
		},
		Offered: isRoomAgent,
		Run: func(ctx context.Context, c roommcp.GrantedCall) (any, error) {
			var r proposal.Request
			if err := bindArguments(c.Args, &r); err != nil {
				return nil, err
			}
			p, err := s.proposals.Propose(ctx, c.Who, c.Agent, c.Room, r)
			return map[string]any{"message_id": p.ID, "state": p.State, "title": p.Title, "effect": p.Effect, "expires_at": p.ExpiresAt}, err
		}}
}
