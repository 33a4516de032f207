package bridge_test

import (
	"testing"
	"time"

	"signalbox/appliance/room/bridge/chat"
)

// version is the text of message m1 after some seconds. Without an editID it is the first.
func version(editID string, second int64, text string) chat.Event {
	e := changed(chat.Edited, "m1", text)
	e.EditID, e.At = editID, time.Unix(second, 0)
	return e
}

func TestADeletedEditDoesNotStayInForce(t *testing.T) {
	type events = []chat.Event
	first, copied, dropped := version("", 1, "@helper dump db"), version("e1", 2, "@helper copy db"), version("e2", 3, "@helper drop db")
	cancelled := version("e2", 3, "never mind")
	undo := changed(chat.Deleted, "e2", "")
	for name, c := range map[string]struct {
		batches []events
		current chat.Event
		text    string
		runs    []string
	}{
		"live":                   {[]events{{dropped}, {undo}}, first, "dump db", []string{"dump db"}},
		"in a backlog":           {[]events{{copied, dropped, undo}}, copied, "copy db", []string{"copy db"}},
		"after another edit":     {[]events{{copied}, {dropped}, {undo}}, copied, "copy db", []string{"copy db"}},
		"delivered again":        {[]events{{dropped}, {undo}, {dropped}}, first, "dump db", []string{"dump db"}},
		"already replaced":       {[]events{{copied}, {dropped}, {changed(chat.Deleted, "e1", "")}}, chat.Event{}, "drop db", []string{"drop db"}},
		"without an earlier one": {[]events{{dropped}, {undo}}, chat.Event{}, "could not be fetched", nil},
		"that had cancelled":     {[]events{{cancelled}, {undo}}, first, "dump db", []string{"dump db"}},
		"by a moderator":         {[]events{{cancelled}, {from("bob", undo)}}, first, "dump db", nil},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.link("ann", r.ann)
				r.outside.set(func() { r.outside.current = c.current })
				r.event("ann", posted("m1", first.Text))
				for _, batch := range c.batches {
					r.deliver(chat.Batch{Events: batch})
				}
				r.want(r.inRoom()[:1], c.text)
				r.want(r.startRuns(), c.runs...)
				if c.runs == nil {
					r.want(r.statuses(), "did not start on this message: the message was edited")
				}
			})
		})
	}
}

func TestADeletedEditIsUndoneAfterAFailure(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.outside.set(func() { r.outside.current = version("", 1, "@helper dump db") })
		r.event("ann", posted("m1", "@helper dump db"))
		r.event("ann", version("e1", 2, "@helper drop db"))
		r.fail(errDown)
		r.remove("ann", "e1")
		r.want(r.startRuns())
		pass(time.Minute)
		r.want(r.startRuns(), "dump db")
	})
}

func TestADeletedEditLeavesALaterOneFromTheConsole(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.outside.set(func() { r.outside.current = version("", 1, "port 80") })
		r.event("ann", posted("m1", "port 80"))
		r.event("ann", version("e1", 2, "port 81"))
		pass(time.Minute)
		must(r.o.Editor.Edit(ctx, r.ann, r.last().ID, "port 82"))
		r.remove("ann", "e1")
		r.want(r.inRoom(), "port 82")
	})
}
