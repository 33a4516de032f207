package bridge_test

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/store"
)

func TestGuestsStartNothingUnlessAllowed(t *testing.T) {
	scenario(t, func(r *rig) {
		r.say(r.ann, "@helper hers")
		try := func() {
			r.write("U2", "@helper mention")
			r.event("U2", chat.Event{ThreadID: "0", Text: "@helper follow-up"})
			r.edit("U2", r.write("U2", "plain"), "@helper edit")
			r.write("U2", "!compact @helper")
			r.write("U2", "!set-alias @helper x")
			r.event("B1", chat.Event{Text: "@helper bot", Sender: chat.User{Bot: true}})
		}
		try()
		r.want(r.acts(), "hers")
		r.want(r.inChannel(), "hers", "To link your Chat account", "ask again. <0>", "guest", "guest")
		r.want(r.column(`SELECT name FROM people WHERE kind = 'person' ORDER BY 1`), "Ann", "Bob")

		r.refused(r.AllowGuests(ctx, r.bob, r.id, r.helper.ID, true), "only the owner")
		r.refused(r.AllowGuests(ctx, r.helper, r.id, r.helper.ID, true), "only the owner")
		ok(r.AllowGuests(ctx, r.ann, r.id, r.helper.ID, true))
		try()
		r.want(r.acts(), "hers", "mention", "follow-up", "added @helper", "!compact")
		ok(r.AllowGuests(ctx, r.ann, r.id, r.helper.ID, false))
		try()
		ok(r.AllowGuests(ctx, r.ann, r.id, r.helper.ID, true))
		r.exec(`UPDATE room_agents SET owner_no = ?`, r.bob.No)
		try()
		r.want(r.acts(), "hers", "!compact") // the revocation has ended their orders
	})
}

func TestLinkedUserHasOnlyTheirOwnPermissions(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("U1", r.ann)
		r.link("U2", r.bob)
		r.exec(`UPDATE room_agents SET policy = ?`, must(store.JSONText(room.OwnerOnly())))
		r.write("U1", "@helper owner")
		r.write("U2", "@helper other")
		r.want(r.acts(), "owner")
		r.want(r.inChannel(), "Bob may not direct helper")
		r.refused(r.AllowGuests(ctx, r.ann, r.id, r.helper.ID, true), "only its owner")
	})
}

func TestBarredUserCanDoNothing(t *testing.T) {
	for _, bar := range []string{
		`UPDATE people SET disabled_at = 1 WHERE person_no = ?`,
		`UPDATE people SET disabled_at = 1, suspension = 'unconfirmed' WHERE person_no = ?`,
		`DELETE FROM room_people WHERE person_no = ?`,
	} {
		scenario(t, func(r *rig) {
			ok(r.AllowGuests(ctx, r.ann, r.id, r.helper.ID, true))
			r.link("U1", r.bob)
			earlier := r.write("U1", "earlier")
			r.exec(bar, r.bob.No)
			r.edit("U1", earlier, "@helper")
			r.remove("U1", earlier)
			r.write("U1", "@helper go")
			r.write("U1", "!compact @helper")
			r.edit("U1", r.write("U1", "plain"), "@helper")
			r.want(r.inRoom(), "Bob: earlier", "guest", "guest", "guest")
			r.want(r.acts())
		})
	}
}

func TestBystanderGainsNothingFromACode(t *testing.T) {
	scenario(t, func(r *rig) {
		code := r.code(r.ann)
		r.write("thief", code)
		r.write("U1", code)
		r.write("thief", "@helper go")
		r.want(r.acts())
		r.want(r.inChannel(), "`thief` to the Signalbox user `Ann Lee`", "been used", "guest")
		claim := must(r.Links(ctx, r.ann))[0]
		r.refused(r.ConfirmLink(ctx, r.admin, claim.ID), "not found")
		r.refused(r.Unlink(ctx, r.bob, claim.ID), "not found")
		pass(10 * time.Minute)
		r.refused(r.ConfirmLink(ctx, r.ann, claim.ID), "expired")
		r.notOnDisk(code[len(code)-16:])
	})
}

func TestCodesThatLinkNothing(t *testing.T) {
	scenario(t, func(r *rig) {
		code := r.code(r.bob)
		r.write("U1", strings.Replace(code, "i-am-bob", "i-am-ann", 1))
		r.edit("U1", r.write("U1", "plain"), code)
		r.write("U1", "what is this? "+code)
		r.write("U1", code)
		r.want(r.column(`SELECT code_hash FROM bridge_link_codes`))
		code = r.code(r.bob)
		pass(10 * time.Minute)
		r.write("U1", code)
		r.want(r.column(`SELECT code_hash FROM bridge_link_codes`))
		r.link("U1", r.ann)
		r.write("U1", r.code(r.bob))
		r.want(r.column(`SELECT code_hash FROM bridge_link_codes`))
		r.want(r.inRoom(), "plain")
	})
}

func TestUnlinkFromEitherSide(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("U1", r.ann)
		r.write("U1", "!unlink")
		r.write("U1", "@helper one")
		r.link("U1", r.ann)
		r.write("U1", "@helper two")
		ok(r.Unlink(ctx, r.admin, must(r.Links(ctx, r.ann))[0].ID))
		r.write("U1", "@helper three")
		r.want(r.acts(), "two")

		r.link("U2", r.bob)
		r.exec(`UPDATE people SET disabled_at = 1 WHERE name = 'Bob'`)
		r.write("U2", "!unlink")
		const linked = `SELECT external_id FROM bridge_accounts WHERE person_no NOT NULL`
		r.want(r.column(linked), "U2")
		// Whoever tricked them into a link cannot keep it by leaving the room.
		r.exec(`UPDATE people SET disabled_at = NULL`)
		ok(r.rooms.RemovePerson(ctx, r.bob, r.room.ID, r.bob.ID))
		r.write("U2", "`!unlink`")
		r.want(r.column(linked))
	})
}

func TestDisplayNameCannotHideTheGuestMark(t *testing.T) {
	scenario(t, func(r *rig) {
		sender := chat.User{ID: "@eve:example.org", Name: "@Bob (admin):\n\u202e"}
		r.deliver(chat.Batch{Events: []chat.Event{{Kind: chat.Posted, MessageID: "m", Sender: sender, Text: "hi"}}})
		r.want(r.inRoom(), "Bob admin (Chat guest eve:example.org): hi")
	})
}
