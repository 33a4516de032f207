package bridge_test

import (
	"testing"
	"time"

	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
)

func posted(id, text string) chat.Event {
	return chat.Event{Kind: chat.Posted, MessageID: id, Text: text, Sender: chat.User{ID: "ann"}}
}

func replied(threadID, id, text string) chat.Event {
	e := posted(id, text)
	e.ThreadID = threadID
	return e
}

func changed(kind chat.EventKind, id, text string) chat.Event {
	e := posted(id, text)
	e.Kind = kind
	return e
}

func from(account string, e chat.Event) chat.Event {
	e.Sender.ID = account
	return e
}

func aged(age time.Duration, e chat.Event) chat.Event {
	e.Age = age
	return e
}

// startRuns returns the questions of all runs that can start.
func (r *rig) startRuns() (questions []string) {
	for run := r.startRun(); run != nil; run = r.startRun() {
		questions = append(questions, run.Message.Body)
	}
	return questions
}

// addressed lists the messages that address the agent's other clients.
func (r *rig) addressed() []string {
	return r.column(`SELECT body FROM room_items WHERE kind = 'message' AND item_no IN
		(SELECT item_no FROM room_events_unrolled WHERE flag) ORDER BY item_no`)
}

func TestABacklogIsAppliedBeforeAgentsHearOfIt(t *testing.T) {
	type events = []chat.Event
	order := posted("m1", "@helper drop table orders")
	stop := posted("m9", "!stop")
	toBridge := posted("m9", "@Signal Box: !stop")
	toBridge.Mentions = []chat.Mention{{Text: "@Signal Box", UserID: "bot"}}
	runs := []string{order.Text}
	for name, c := range map[string]struct {
		backlog events
		want    []string
	}{
		"untouched":                  {events{order}, runs},
		"corrected":                  {events{order, changed(chat.Edited, "m1", "@helper drop it"), changed(chat.Edited, "m1", "@helper count")}, []string{"count"}},
		"mention removed":            {events{order, changed(chat.Edited, "m1", "never mind")}, nil},
		"edited by another":          {events{order, from("bob", changed(chat.Edited, "m1", "never mind"))}, runs},
		"deleted":                    {events{order, changed(chat.Deleted, "m1", "")}, nil},
		"stopped":                    {events{order, stop}, nil},
		"two orders stopped":         {events{order, posted("m2", "@helper and users"), stop}, nil},
		"stopped in its thread":      {events{order, from("bob", replied("m1", "m9", "!stop"))}, nil},
		"stopped below a reply":      {events{order, replied("m1", "m2", "wait"), replied("m2", "m9", "!stop")}, nil},
		"stopped by name":            {events{order, from("bob", posted("m9", "!stop @helper"))}, nil},
		"stopped with a full stop":   {events{order, posted("m9", "!stop.")}, nil},
		"stopped after its name":     {events{order, from("bob", posted("m9", "@helper !stop"))}, nil},
		"stopped after the bridge's": {events{order, toBridge}, nil},
		"stopped after a typo":       {events{order, posted("m9", "!sotp"), changed(chat.Edited, "m9", "!stop")}, nil},
		"a word stops nothing":       {events{order, posted("m9", "cancel")}, runs},
		"struck out":                 {events{order, changed(chat.Edited, "m1", "~~"+order.Text+"~~")}, nil},
		"all reset":                  {events{order, posted("m9", "!reset-all-agents")}, nil},
		"asked after the stop":       {events{stop, order}, runs},
		"stopped in an idle thread":  {events{order, replied("old", "m9", "!stop")}, nil},
		"another's idle thread":      {events{order, from("bob", replied("old", "m9", "!stop"))}, runs},
		"another agent stopped":      {events{order, posted("m9", "!stop @other")}, runs},
		"another's own stopped":      {events{order, from("bob", stop)}, runs},
		"stopped by a guest":         {events{order, from("eve", replied("m1", "m9", "!stop"))}, runs},
		"expired":                    {events{aged(25*time.Hour, order)}, nil},
		"renewed by an edit":         {events{aged(25*time.Hour, order), changed(chat.Edited, "m1", "@helper count")}, []string{"count"}},
		"added mention stopped":      {events{changed(chat.Edited, "old", order.Text), stop}, nil},
		"added mention expired":      {events{aged(25*time.Hour, changed(chat.Edited, "old", order.Text))}, nil},
		"added mention withdrawn":    {events{changed(chat.Edited, "old", order.Text), changed(chat.Edited, "old", "no")}, nil},
	} {
		for _, client := range []string{"runner", "stream"} {
			t.Run(name+"/"+client, func(t *testing.T) {
				scenario(t, func(r *rig) {
					got := r.startRuns
					if client == "stream" {
						r.setMode(room.ModeClient)
						got = r.addressed
					}
					r.link("ann", r.ann)
					r.link("bob", r.bob)
					r.event("ann", posted("old", "hello"))
					r.deliver(chat.Batch{Events: c.backlog})
					r.want(got(), c.want...)
					r.want(r.column(`SELECT body FROM room_items WHERE edited_at IS NOT NULL AND body = '@helper count'`))
				})
			})
		}
	}
}

func TestSendersLearnWhatWasWithheld(t *testing.T) {
	scenario(t, func(r *rig) {
		r.setMode(room.ModeClient)
		r.link("ann", r.ann)
		r.deliver(chat.Batch{Events: []chat.Event{posted("m1", "@helper go"), posted("m2", "!stop"),
			aged(time.Hour, posted("m3", "@helper now")), aged(time.Hour, posted("m4", "!compact @helper"))}})
		r.want(r.inChannel(), "stopped by Ann Lee before it began", "did not get to this message in time", "did not get !compact in time")
	})
}

func TestAQueuedRunWaitsUntilItsBridgeHasCaughtUp(t *testing.T) {
	for name, outage := range map[string]func(*rig){
		"of the service": func(r *rig) { r.outside.set(func() { r.outside.down = true }) },
		"of the server": func(r *rig) {
			r.stop()
			ok(r.Start(ctx, "first"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.link("ann", r.ann)
				corrected := r.write("ann", "@helper drop table orders")
				order := r.last()
				withdrawn := r.write("ann", "@helper drop table users")
				outage(r)
				r.edit("ann", corrected, "@helper count orders")
				r.edit("ann", withdrawn, "never mind")
				r.say(r.bob, "@helper from the console")
				r.want(r.startRuns(), "from the console")
				r.want(r.explain(order), "It came from", "until the bridge has caught up")
				r.stop()
				r.outside.set(func() { r.outside.down = false })
				r.start("first")
				r.want(r.startRuns(), "count orders")
			})
		})
	}
}

func TestAnUnreadableMessageIsNamed(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		odd := replied("m1", "m2", "")
		odd.Unreadable = "it is a poll"
		r.deliver(chat.Batch{Events: []chat.Event{posted("m1", "@helper hello"), odd, posted("m3", "bye")}})
		r.want(r.inRoom(), "hello", "not copied from Chat: it is a poll", "bye")
		r.want(r.acts(), "hello")
	})
}

func TestAnOrderAfterAStopInTheSameBacklogRuns(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		deploy := r.write("ann", "@helper deploy")
		r.want(r.startRuns(), "deploy")
		r.deliver(chat.Batch{Events: []chat.Event{aged(time.Minute, replied(deploy, "m1", "!stop")),
			aged(time.Minute, replied(deploy, "m2", "@helper roll back"))}})
		r.want(r.inChannel(), "was asked to stop")
		r.want(r.orderStates(), "running stopped", "queued")
	})
}

func TestAProgramGetsWhatWasTypedInTheChannel(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.deliver(chat.Batch{Events: []chat.Event{posted("m1", "@helper purge \\~/logs/\\*.gz on `web\\*`")}})
		if got := r.startRuns(); len(got) != 1 || got[0] != "@helper purge ~/logs/*.gz on `web\\*`" {
			t.Errorf("ran %q", got)
		}
	})
}
