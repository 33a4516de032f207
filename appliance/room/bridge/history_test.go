package bridge_test

import (
	"testing"

	"signalbox/appliance/room/bridge"
	"signalbox/appliance/room/bridge/chat"
)

func TestAnEditOfHistoryGetsAHint(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		must(r.Update(ctx, r.admin, r.id, bridge.Change{Enabled: new(false)}))
		order := r.write("ann", "@helper deploy")
		chatter := r.write("ann", "lunch?")
		must(r.Update(ctx, r.admin, r.id, bridge.Change{Enabled: new(true)}))
		r.want(r.inChannel(), "is paused", "running again", "Fetched 2")
		r.event("ann", chat.Event{ThreadID: chatter, Text: "at noon"})
		r.edit("ann", chatter, "dinner?")
		r.event("ann", chat.Event{ThreadID: order, Text: "@Bob did you see this?"})
		r.want(r.inChannel(), "is paused", "running again", "Fetched 2")

		r.edit("ann", order, "@helper deploy v2")
		r.want(r.inChannel(), "is paused", "running again", "Fetched 2", "ask again in a new message. <"+order)
		r.want(r.acts())

		r.event("ann", chat.Event{ThreadID: order, Text: "@helper roll it back"})
		r.event("ann", chat.Event{ThreadID: order, Text: "and report"})
		r.want(r.inChannel()[4:])
		r.want(r.acts(), "roll it back", "and report")
	})
}
