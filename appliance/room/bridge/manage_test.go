package bridge_test

import (
	"fmt"
	"testing"
	"time"

	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/timeline"
)

func TestPairingRefusals(t *testing.T) {
	scenario(t, func(r *rig) {
		other := r.newRoom(directory.NewRoom{Name: "other"})
		internal := r.newRoom(directory.NewRoom{Name: "internal", InternalOnly: true})
		direct := r.newRoom(directory.NewRoom{Name: "direct", Chat: true})
		r.refused(errOf(r.Pair(ctx, r.ann, r.id, other.ID, "#dev")), "only an admin")
		r.refused(errOf(r.Pair(ctx, r.admin, r.id, internal.ID, "#dev")), "internal_only")
		r.refused(errOf(r.Pair(ctx, r.admin, r.id, direct.ID, "#dev")), "is a chat")
		r.refused(errOf(r.Pair(ctx, r.admin, r.id, other.ID, "#ops")), "already paired")
		r.refused(errOf(r.Pair(ctx, r.admin, r.id, r.room.ID, "#dev")), "already paired")
		r.refused(errOf(r.rooms.Update(ctx, r.ann, r.room.ID, directory.RoomChange{InternalOnly: new(true)})), "bridged")

		n := bridge.NewBridge{Name: "second", Kind: "chat", Credentials: bridge.Credentials{Token: secret.NewText(token)}, RoomID: other.ID, Channel: "#dev"}
		r.refused(errOf(r.Create(ctx, r.admin, n)), "already uses this account")
		r.fail(nil, fmt.Errorf("%s is encrypted", n.Channel))
		r.refused(errOf(r.Create(ctx, r.admin, n)), "channel: #dev is encrypted")
		r.want(r.column(`SELECT name FROM bridges UNION ALL SELECT channel_id FROM bridge_pairs`), "chat", "#ops")

		ok(r.rooms.RemovePerson(ctx, r.ann, r.room.ID, r.bob.ID))
		r.refused(errOf(r.Get(ctx, r.bob, r.id)), "not found")
	})
}

func TestChannelCannotReachItsFormerRoom(t *testing.T) {
	scenario(t, func(r *rig) {
		id := r.write("U1", "stays")
		ok(r.Unpair(ctx, r.admin, r.id, r.room.ID))
		must(r.Pair(ctx, r.admin, r.id, r.newRoom(directory.NewRoom{Name: "other"}).ID, "#ops"))
		r.edit("U1", id, "changed")
		r.event("U1", chat.Event{ThreadID: id, Text: "reply"})
		r.remove("U1", id)
		ok(r.Delete(ctx, r.admin, r.id))
		r.want(r.inRoom(), "stays", "unpaired", "paired", "reply <>", "unpaired")
	})
}

func TestTokensAreSealedRotatedAndReplaced(t *testing.T) {
	scenario(t, func(r *rig) {
		restart := func(current secret.Bytes, previous ...secret.Bytes) {
			r.stop()
			r.o.Sealer = must(secret.NewSealer(current, previous...))
			r.start("first")
		}
		replace := func(token string) error {
			return errOf(r.Update(ctx, r.admin, r.id, bridge.Change{Credentials: &bridge.Credentials{Token: secret.NewText(token)}}))
		}
		restart(master("b"), master("a"))
		restart(master("b"))
		r.want(r.status(), "connected")
		restart(master("c"))
		r.want(r.status(), "failing")
		r.say(r.bob, "out")
		r.write("U1", "in")
		r.refused(replace("other-token"), "must belong to bot")
		ok(replace(token + "2"))
		r.want(r.inRoom(), "out", "in")
		r.want(r.inChannel(), "out")
		r.notOnDisk(token)
	})
}

func TestArchivedAndDeletedRooms(t *testing.T) {
	scenario(t, func(r *rig) {
		id := r.write("U1", "before")
		must(r.rooms.Archive(ctx, r.ann, r.room.ID))
		r.write("U1", "one")
		r.write("U1", "two")
		r.remove("U1", id)
		must(r.rooms.Unarchive(ctx, r.ann, r.room.ID))
		r.write("U1", "after")
		r.want(r.inRoom(), room.DeletedBody, "after")
		r.fail(errDown)
		r.say(r.bob, "waits")
		ok(r.rooms.Delete(ctx, r.ann, r.room.ID))
		must(r.rooms.PurgeDeleted(ctx))
		r.write("U1", "too late")
		pass(time.Minute)
		r.want(r.inChannel(), "archived", "no longer paired")
		r.want(r.status(), "idle")
		r.want(r.column(`SELECT action FROM bridge_outbox UNION ALL SELECT external_id FROM bridge_messages WHERE item_no NOT NULL`))
	})
}

func TestBrokenPairMovesWithItsBacklog(t *testing.T) {
	scenario(t, func(r *rig) {
		old := r.say(r.bob, "old")
		r.fail(errDown)
		r.write("U1", "@helper advice for this waits")
		r.deliver(chat.Batch{Broken: "the room was upgraded"})
		failure := r.say(r.bob, "failure")
		r.post(timeline.Draft{Actor: r.helper, ThreadID: failure.ID.String(), Body: "proposal"})
		r.post(timeline.Draft{Actor: r.bob, ThreadID: old.ID.String(), Body: "late"})
		must(r.Pair(ctx, r.admin, r.id, r.newRoom(directory.NewRoom{Name: "other"}).ID, "#taken"))
		r.want(r.inChannel(), "old", "has stopped", "room `other`")
		r.refused(errOf(r.Pair(ctx, r.admin, r.id, r.room.ID, "#taken")), `"other" is already paired`)
		must(r.Pair(ctx, r.admin, r.id, r.room.ID, "#new"))
		r.want(r.inChannel()[3:], "failure <>", "proposal <3>", "late <>", "moved the bridge to #new", "paired this channel")
		r.want(r.column(`SELECT body FROM room_items WHERE body LIKE '%must be sent again%' ORDER BY item_no`), "stopped", "moved the bridge")
		r.want(r.explain(failure), "Sent the text to #new")
		r.write("U1", "hello")
		r.want(r.explain(r.last()), "came from U1 in #new")
		r.want(r.status(), "connected")
		// The console shows notices as plain text.
		r.want(r.column("SELECT body FROM room_items WHERE instr(body, '`')"))
	})
}
