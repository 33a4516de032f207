package console_test

import (
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

func TestWhatWaitsInAFoldedThreadShowsInTheRoom(t *testing.T) {
	t.Parallel()
	r := newProposalRig(t)
	say := func(body, thread string) string {
		var posted shape.Posted
		r.s.Do("POST", r.room+"/messages", shape.NewMessage{Body: body, ThreadID: thread, RequestID: body}, 201, &posted)
		return posted.Item.ID
	}
	root := say("**mail** is <down>", "")
	reply := say("an early reply", root)
	r.fail("celery:t1", "mail.send", "to")
	proposal := r.propose("retry", "t1", "thread_id", root)
	r.olga.get(r.room).shows("2 replies 2 new needs approval").lacks("an early reply", "Decline")

	for n := range 50 {
		say(strings.Repeat("x", n+1), "")
	}
	r.olga.post(r.room+"/read", "position", "999", "folded", "true").shows("2 new needs approval", "mail is <down>").lacks("2 replies")
	r.olga.get(r.room+"?thread="+reply).shows("xxx", "an early reply", "Decline").first(`(name="thread_id" value="` + root + `")`)
	r.olga.post(r.room+"/read", "position", "999", "thread_id", root).shows("needs approval").lacks("2 new", "Mark all read")
	r.olga.post(proposal + "/decline").shows().lacks("needs approval")

	say("a late reply", root)
	r.olga.get(r.room).shows("Mark all read").lacks("Older unread")
	for n := range 100 {
		say(strings.Repeat("y", n+1), root)
	}
	r.olga.get(r.room).shows("Older unread threads")
	r.olga.post(r.room+"/read", "position", "999").shows().lacks("mail is")
}

func TestADirectChatIsNotFolded(t *testing.T) {
	t.Parallel()
	r := newRoomRig(t)
	chat := r.ada.post("/room-agents/" + r.s.RoomAgent("help-bot").AgentID.String() + "/chat").path
	root := r.ada.post(chat+"/say", "body", "question").first(`data-id="([^"]+)"`)
	r.ada.post(chat+"/say", "body", "first detail", "thread_id", root)
	r.ada.post(chat+"/say", "body", "second detail", "thread_id", root).shows("first detail", "second detail").lacks("Close thread", "replies")
}
