package slack_test

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/transport/chat/slack/slacktest"
)

func TestAnOddMessageCostsNoOther(t *testing.T) {
	type object = map[string]any
	for _, live := range []bool{false, true} {
		r := newRig(t)
		if live {
			r.inbox.Listen(t, r.service)
		}
		root := r.Post("", "root")
		var odd []string
		for _, fields := range []object{
			{"attachments": []any{object{"id": "one", "ts": true, "title": 7, "fields": []any{object{"value": 5}}}}},
			{"blocks": []any{object{"type": "section", "text": "plain"}}},
			{"metadata": object{"event_payload": []any{}}},
		} {
			for _, thread := range []string{"", root} {
				odd = append(odd, r.mock.Post(r.channel, slacktest.Message{UserID: r.user, ThreadID: thread, Text: "odd", Fields: fields}))
			}
		}
		unreadable := r.mock.Post(r.channel, slacktest.Message{UserID: r.user, Fields: object{"text": 7}})
		if !live {
			r.inbox.Listen(t, r.service)
		}
		for _, id := range odd {
			if e := r.inbox.Await(t, chat.Posted, id); !strings.HasPrefix(e.Text, "odd") {
				t.Errorf("got %+v", e)
			}
		}
		if e := r.inbox.Await(t, chat.Posted, unreadable); e.Unreadable == "" {
			t.Errorf("got %+v", e)
		}
		_, err := r.service.Join(t.Context(), r.channel)
		testkit.NoError(t, err)
	}
}

func TestARetriedEventComesWithWhatFollowedIt(t *testing.T) {
	r := newRig(t)
	root := r.Post("", "an old thread, to which the history no longer leads")
	for range 450 {
		r.Post("", "later")
	}
	r.mock.Advance(time.Minute)
	r.inbox.Listen(t, r.service)()
	testkit.Eventually(t, "the socket has closed", func() bool { return r.mock.Sockets() == 0 })
	var order, stop string
	err := r.service.Receive(t.Context(), r.inbox.Subscriptions(), failingInbox{r.inbox, func() {
		order = r.Post(root, "@bot drop table orders")
		stop = r.Post(root, "!stop")
	}})
	wantError(t, err, "disk is full")
	testkit.Eventually(t, "the socket has closed", func() bool { return r.mock.Sockets() == 0 })
	r.mock.Advance(4 * time.Minute)
	r.inbox.Listen(t, r.service)
	r.mock.Retry()
	e := r.inbox.Await(t, chat.Posted, order)
	if !r.inbox.CameTogether(order, stop) || e.Age < 3*time.Minute {
		t.Errorf("it came alone, or without its age by Slack's clock: %+v", e)
	}
}

func TestCorrectionsOfRecentMessages(t *testing.T) {
	// After two days, the workspace's retention may have removed the message.
	for away, want := range map[time.Duration]int{time.Hour: 2, 48 * time.Hour: 1} {
		r := newRig(t)
		edited, deleted := r.Post("", "edited"), r.Post("", "deleted")
		r.Post("", "kept")
		r.inbox.Listen(t, r.service)()
		r.Edit(edited, "changed")
		r.Delete(deleted)
		r.mock.Advance(away)
		events := testkit.Must(r.service.Corrections(t.Context(), r.inbox.Subscriptions()[0]))
		if len(events) != want || events[0].Text != "changed" || want == 2 && events[1].MessageID != deleted {
			t.Errorf("after %v: got %+v", away, events)
		}
	}
}
