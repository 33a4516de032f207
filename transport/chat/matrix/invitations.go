package matrix

import (
	"context"
	"slices"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
)

const (
	declineReason = "This account is a bridge to Signalbox and does not read direct messages. " +
		"Write in a paired room, or chat with an agent in the Signalbox console."
	invitationPause = 30 * time.Second // after an error
)

type invitation struct {
	State struct{ Events []event } `json:"invite_state"`
}

func (i invitation) isDirect(self string) bool {
	return slices.ContainsFunc(i.State.Events, func(e event) bool {
		return e.Type == "m.room.member" && e.StateKey != nil && *e.StateKey == self && e.Content.IsDirect
	})
}

// declineDirectChats runs until ctx ends. Other invitations stay open, since their rooms may be about to be paired. It has a sync of
// its own, so that neither the account's other rooms nor a failure here can hold up the paired ones.
func (r receiver) declineDirectChats(ctx context.Context, paired []string) {
	filter := object{"not_rooms": paired, "ephemeral": nothing, "account_data": nothing, "state": nothing, "timeline": nothing}
	for since := ""; ctx.Err() == nil; {
		resp, err := r.syncRooms(ctx, filter, since, pollTime)
		if err != nil {
			since = "" // the homeserver may no longer know it
			loop.Sleep(ctx, clock.System(), invitationPause)
			continue
		}
		for id, invited := range resp.Rooms.Invite {
			if invited.isDirect(r.accountID) {
				_ = r.decline(ctx, id) // the next connection finds the invitation again
			}
		}
		since = resp.Next
	}
}

func (s *Service) decline(ctx context.Context, roomID string) error {
	return waitOutRateLimits(ctx, func() error {
		return s.call(ctx, "POST", api+roomPath(roomID, "leave"), object{"reason": declineReason}, new(object))
	})
}
