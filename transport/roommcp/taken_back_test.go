package roommcp_test

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
	"signalbox/transport/roommcp"
)

func newCrashRig(t *testing.T) *rig {
	return newRig(t, func(o *roommcp.Options) { o.Presence = 5 * time.Second })
}

// write posts as a person, in a thread unless threadID is "".
func (r *rig) write(threadID, body string) timeline.Posted {
	r.t.Helper()
	p, err := r.log.Post(r.ctx, timeline.Draft{Actor: r.operator, RoomID: r.room, ThreadID: threadID, Body: body})
	r.ok("post", err)
	return p
}

// notices counts those in the thread of a message that contain the text.
func (r *rig) notices(in room.Item, text string) (n int) {
	r.t.Helper()
	items, _, err := r.log.Since(r.ctx, in.RoomNo, 0, 100)
	r.ok("items", err)
	for _, it := range items {
		if it.Automatic && it.ThreadID == in.ID && strings.Contains(it.Body, text) {
			n++
		}
	}
	return n
}

func TestAHostDoesNotGetAnOrderThatWasTakenBack(t *testing.T) {
	inBothVersions(t, func(t *testing.T, r *rig) {
		order := r.write("", "@fox one").Item
		r.write("", "@fox two")
		r.write(order.ID.String(), "never mind")
		r.host("fox", false).gets("@fox two")
		if r.notices(order, "fox did not start on") != 1 {
			t.Error("the thread has no notice")
		}
	})
}

func TestAnOrderThatWasTakenBackIsNotDeliveredAgain(t *testing.T) {
	for _, text := range []string{"never mind", "cancel", "@fox one"} {
		for when, hasLeft := range map[string]bool{"reserved": false, "waiting": true} {
			t.Run(text+"/"+when, func(t *testing.T) {
				r := newCrashRig(t)
				order := r.write("", "@fox one").Item
				r.host("fox", false).gets("@fox one")
				if hasLeft {
					r.silence()
				}
				if text == order.Body {
					r.write("", text)
					next := r.host("fox", false)
					next.gets(text)
					next.gets()
				} else {
					r.write(order.ID.String(), text)
				}
				r.silence()
				r.host("fox", false).gets()
				if r.notices(order, "will not get it again") != 1 {
					t.Error("the thread has no notice")
				}
			})
		}
	}
}

func TestAStopReachesAnOrderThatALaterAnswerInItsThreadHasNotConfirmed(t *testing.T) {
	r := newCrashRig(t)
	thread := r.write("", "@fox one").Item.ID.String()
	r.host("fox", false).gets("@fox one")
	r.write(thread, "@fox are you there?")
	next := r.host("fox", false)
	next.gets("@fox are you there?")
	next.must("post_message", map[string]any{"room_id": "ops", "body": "yes", "thread_id": thread})
	r.write(thread, "!stop")
	r.silence()
	r.host("fox", false).gets()
}

func TestTheSameWordsInAnotherThreadAreAnotherOrder(t *testing.T) {
	r := newCrashRig(t)
	r.write(r.write("", "web1 is down").Item.ID.String(), "@fox restart it")
	r.host("fox", false).gets("@fox restart it")
	r.write(r.write("", "web2 is down").Item.ID.String(), "@fox restart it")
	r.silence()
	r.host("fox", false).gets("@fox restart it", "@fox restart it")
}

func TestTheSenderLearnsOfASecondDelivery(t *testing.T) {
	for _, version := range []string{withSessions, ""} {
		r := newCrashRig(t)
		r.version = version
		order := r.write("", "@fox one").Item
		h := r.host("fox", false)
		h.gets("@fox one")
		h.wait(map[string]any{"timeout_seconds": 0, "after": 0})
		if r.notices(order, "") != 0 {
			t.Errorf("version %q: a notice although the host only lost a response", version)
		}
		r.silence()
		r.host("fox", false).gets("@fox one")
		if r.notices(order, "delivered it again") != 1 {
			t.Errorf("version %q: the thread has no notice", version)
		}
	}
}
