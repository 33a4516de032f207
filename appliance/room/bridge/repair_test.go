package bridge_test

import (
	"testing"

	"signalbox/appliance/room/bridge/chat"
)

// repairAfter breaks the pair, lets the events happen unseen, and pairs the room again.
func (r *rig) repairAfter(events ...chat.Event) {
	r.deliver(chat.Batch{Broken: "the account was removed"})
	r.deliver(chat.Batch{Events: events})
	must(r.Pair(ctx, r.admin, r.id, r.room.ID, "#ops"))
}

func (r *rig) fromPeople() []string {
	return r.column(`SELECT body FROM room_items WHERE sender_kind = 'person' AND kind = 'message' ORDER BY item_no`)
}

func TestRepairAppliesDeletionsAndEditsAndRunsNothing(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.event("ann", posted("m1", "hunter2"))
		r.event("ann", posted("m2", "hunter3"))
		r.say(r.bob, "not Eve's to delete")
		r.repairAfter(changed(chat.Deleted, "m1", ""), changed(chat.Edited, "m2", "@helper deploy"), posted("m3", "@helper drop db"),
			from("eve", changed(chat.Deleted, "1", "")), from("eve", changed(chat.Edited, "m2", "forged")))
		r.want(r.fromPeople(), "[deleted]", "@helper deploy", "not Eve's")
		r.want(r.acts())
		r.notOnDisk("hunter")
		r.want(r.column(`SELECT body FROM room_items WHERE body LIKE '%repaired%'`), "as far as Chat shows them, so some may be missing")
		r.write("ann", "@helper new")
		r.want(r.acts(), "new")
	})
}

func TestRepairUndoesADeletedEdit(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.event("ann", posted("m1", "port 80"))
		r.event("ann", version("e1", 2, "hunter2"))
		r.outside.set(func() { r.outside.current = version("", 1, "@helper port 80") })
		r.repairAfter(changed(chat.Deleted, "e1", ""))
		r.want(r.fromPeople(), "port 80")
		r.want(r.acts())
	})
}

func TestRepairKeepsALaterEditFromTheConsole(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.event("ann", posted("m1", "port 80"))
		r.event("ann", version("e1", 2, "hunter2"))
		must(r.o.Editor.Edit(ctx, r.ann, r.last().ID, "port 82"))
		r.repairAfter()
		r.want(r.fromPeople(), "port 82")
	})
}

func TestRepairSaysThatItCouldNotCheck(t *testing.T) {
	scenario(t, func(r *rig) {
		r.event("ann", posted("m1", "hunter2"))
		r.deliver(chat.Batch{Broken: "the account was removed"})
		r.fail(nil, errDown) // joining succeeds
		must(r.Pair(ctx, r.admin, r.id, r.room.ID, "#ops"))
		r.want(r.status(), "connected")
		r.want([]string{r.last().Body}, "could not be fetched from Chat, so they may be missing")
		r.want([]string{r.last().Body}, "signalbox rooms delete-message")
	})
}
