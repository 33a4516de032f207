package roommcp_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/room/feed"
	"signalbox/store"
)

func TestAHeldMentionKeepsTheCursorBeforeIt(t *testing.T) {
	inBothVersions(t, func(t *testing.T, r *rig) {
		var held atomic.Bool
		r.feed.OnHold(func(context.Context, int64, *feed.Event) (bool, error) { return held.Load(), nil })
		r.ok("behind", r.db.Update(r.ctx, "test", func(tx *store.Tx) error {
			r.feed.SetBehind(tx, uuid.Nil, true) // the rig's rooms have no bridge
			return nil
		}))
		h := r.host("fox", false)
		h.enter(r.room)
		held.Store(true)
		r.say(r.room, "@fox one")
		r.say(r.room, "chatter")
		h.gets()
		held.Store(false)
		got := h.wait(map[string]any{"timeout_seconds": 0, "include_unaddressed": true}).bodies()
		if want := []string{"@fox one", "chatter"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
