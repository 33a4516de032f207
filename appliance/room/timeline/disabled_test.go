package timeline_test

import (
	"slices"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room"
	"signalbox/store"
)

func TestDisablingAUserDropsOnlyTheirWaitingRequests(t *testing.T) {
	r := newRunRig(t)
	r.say(r.in, r.ben, "@peer received")
	r.presence.delivered = map[int64]bool{1: true}
	begun := r.ask(r.ben, "@bot begun")
	r.say(r.in, r.ben, "@bot @peer waiting")
	r.say(r.in, r.ann, "@bot @peer by Ann")
	edited := r.say(r.in, r.ben, "pay")
	r.update(func(tx *store.Tx) error {
		_, err := r.log.Edit(tx, edited.Item, "@peer pay")
		return err
	})
	for range 2 {
		testkit.NoError(t, r.db.Update(ctx, "test", func(tx *store.Tx) error { return r.log.DropRequestsOf(tx, r.ben.No) }))
	}
	r.notices(1, "bot did not start on this message: its sender's account was disabled.")
	r.notices(2, "peer did not get this message: its sender's account was disabled.")
	r.notices(1, "peer got this message before its sender's account was disabled")
	if got := r.addressing(r.peer); !slices.Equal(got, []string{"@peer received", "@bot @peer by Ann"}) {
		t.Errorf("peer is addressed by %q", got)
	}
	r.next("@bot @peer by Ann")
	r.next("")
	r.post(r.replyOf(begun))
}

func TestRemovingAUserDropsTheirWaitingRequestsInThatRoom(t *testing.T) {
	r := newRunRig(t)
	r.next("")
	other := r.room(room.ChannelPublic, r.ben, r.bot)
	r.say(r.in, r.ben, "@bot @peer waiting")
	r.say(other, r.ben, "@bot elsewhere")
	testkit.NoError(t, r.db.Update(ctx, "test", func(tx *store.Tx) error { return r.log.DropRequestsIn(tx, r.in.No, r.ben.No) }))
	r.notices(1, "bot did not start on this message: its sender was removed from the room.")
	r.addresses(r.peer, 0)
	r.next("@bot elsewhere")
	r.next("")
}

// An earlier release left such runs queued.
func TestARunOfADisabledUserDoesNotStart(t *testing.T) {
	r := newRunRig(t)
	r.next("")
	r.say(r.in, r.ben, "@bot pay")
	r.exec(`UPDATE people SET disabled_at = 1 WHERE person_no = ?`, r.ben.No)
	r.next("")
	r.notices(1, "its sender's account was disabled")
}
