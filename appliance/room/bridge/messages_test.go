package bridge_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

func TestThreadsGoBothWaysWithoutEcho(t *testing.T) {
	scenario(t, func(r *rig) {
		root := r.say(r.bob, "deploy?")
		reply := r.event("U1", chat.Event{ThreadID: "0", Text: "yes"})
		r.event("U1", chat.Event{ThreadID: reply, Text: "now"})
		r.post(timeline.Draft{Actor: r.helper, ThreadID: root.ID.String(), Body: "done"})
		r.event("U1", chat.Event{ThreadID: "older", Text: "one"})
		r.event("U1", chat.Event{ThreadID: "older", Text: "two"})
		r.want(r.explain(r.last()), "came from U1")
		r.post(timeline.Draft{Actor: r.bob, ThreadID: r.last().ID.String(), Body: "three"})
		r.want(r.inRoom(), "deploy? <>", "Ann Lee (Chat guest U1): yes <deploy?>", "now <deploy?>", "done", "one <>", "two <one>", "three")
		r.want(r.inChannel(), "Bob: deploy? <>", "helper: done <0>", "three <older>")
		r.want(r.explain(root), "Sent the text to #ops")
	})
}

func TestPairingCopiesNoHistory(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("U1", r.ann)
		ok(r.Unpair(ctx, r.admin, r.id, r.room.ID))
		old := r.say(r.bob, "private")
		r.write("U1", "@helper old")
		must(r.Pair(ctx, r.admin, r.id, r.room.ID, "#ops"))
		must(r.o.Editor.Edit(ctx, r.bob, old.ID, "still private"))
		for _, body := range []string{"one", "two"} {
			r.post(timeline.Draft{Actor: r.bob, ThreadID: old.ID.String(), Body: body})
		}
		r.want(r.inChannel(), "no longer paired", "paired this channel", "one <>", "two <3>")
		r.want(r.acts())
		r.want(r.explain(old), "before the room was paired")
	})
}

func TestEditsAndDeletions(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("U1", r.ann)
		theirs := r.write("U2", "hunter2")
		r.edit("U1", theirs, "forged")
		ours := r.say(r.bob, "draft")
		r.edit("U2", "1", "forged")
		r.want(r.inRoom(), "hunter2", "draft")
		r.event("U2", chat.Event{Kind: chat.Edited, MessageID: theirs, Text: "newer", At: time.Now()})
		r.event("U2", chat.Event{Kind: chat.Edited, MessageID: theirs, Text: "late", At: time.Now().Add(-time.Second)})
		must(r.o.Editor.Edit(ctx, r.bob, ours.ID, "final"))
		r.want(r.inRoom(), "newer", "final")
		r.want(r.inChannel(), "final")
		r.remove("U2", theirs)
		must(r.o.Editor.Delete(ctx, r.bob, ours.ID))
		r.want(r.inChannel())
		pass(time.Minute)
		r.notOnDisk("hunter2")
		r.notOnDisk("newer")

		r.say(r.bob, "a guest deletes this")
		r.remove("U2", "2")
		r.say(r.bob, "the room's owner deletes this")
		r.remove("U1", "4")
		r.want(r.inRoom(), room.DeletedBody, room.DeletedBody, "a guest", room.DeletedBody)
	})
}

func TestADeletionThatIsNotCopiedIsAnswered(t *testing.T) {
	for name, account := range map[string]string{"a guest": "U2", "a user without the permission": "U1", "nobody is named": ""} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.link("U1", r.bob)
				it := r.say(r.ann, "hunter2")
				r.want(r.inChannel(), "hunter2")
				id := r.column(`SELECT external_id FROM bridge_messages WHERE item_no IS NOT NULL ORDER BY item_no DESC LIMIT 1`)[0]
				r.remove(account, id)
				r.remove(account, id)
				r.want(r.inChannel(), "hunter2", "can still be read in Signalbox")
				r.want(r.inChannel(), "hunter2", "signalbox rooms delete-message "+it.ID.String()+"` <>")
			})
		})
	}
}

func TestConsoleChangesAMessageFromTheChannel(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("U1", r.ann)
		id := r.write("U1", "port 80")
		it := r.last()
		edit := chat.Event{Kind: chat.Edited, MessageID: id, Text: "port 80, hunter2", At: time.Now()}
		r.event("U1", edit)
		must(r.o.Editor.Edit(ctx, r.ann, it.ID, "port 81"))
		r.want(r.inChannel(), "port 81 <"+id)
		must(r.o.Editor.Edit(ctx, r.ann, it.ID, "port 82"))
		r.event("U1", edit)
		r.want(r.inRoom(), "port 82")
		r.want(r.inChannel(), "port 82")
		must(r.o.Editor.Delete(ctx, r.ann, it.ID))
		r.want(r.inChannel(), "Chat rejected the deletion")
	})
}

func TestFiles(t *testing.T) {
	scenario(t, func(r *rig) {
		upload := must(r.o.Media.Begin(ctx, r.bob, r.room.ID))
		defer upload.Close()
		ok(upload.Add(ctx, "a.txt", "", strings.NewReader("content")))
		it := r.post(timeline.Draft{Actor: r.bob, Body: "see", Attachments: must(upload.Save(ctx))})
		r.want(r.inChannel(), "see", "content")
		must(r.o.Editor.Delete(ctx, r.bob, it.ID))
		r.want(r.inChannel())

		r.fail(errDown)
		r.event("U1", chat.Event{Files: []chat.File{{Name: "b.txt", Handle: "log"}, {Name: "c", Handle: "unreachable"}}})
		r.event("U1", chat.Event{Files: []chat.File{{Name: "huge", Handle: strings.Repeat("x", 101)}}})
		r.write("U1", strings.Repeat("é\xff", 1000))
		pass(2 * time.Minute)
		r.want(r.inRoom(), room.DeletedBody, "c: connection refused", "room.media_size", "Cut:")
		r.want(r.column(`SELECT filename FROM room_media`), "b.txt")
	})
}

func TestMentions(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("U1", r.bob)
		r.write("U2", "hello")
		r.event("U1", chat.Event{Text: "@Rob. @Robin @helper @box", Mentions: []chat.Mention{
			{Text: "@box", UserID: "bot"}, {Text: "@Rob", UserID: "U1"}, {Text: "@helper", UserID: "U2"}}})
		r.want(r.inRoom(), "hello", "@Bob. @Robin helper @helper")
		for text, want := range map[string]string{
			"thanks @bob.":                          "[{@bob U1}]",
			"@Ann Lee (Chat guest U2) hi":           "U2}]",
			"@Ann `@Bob` @Bobby @everyone @channel": "[]",
		} {
			r.say(r.helper, text)
			sent := r.outside.sent()
			r.want([]string{fmt.Sprint(sent[len(sent)-1].Mentions)}, want)
		}
	})
}

func TestCardChangesInPlaceAndItsOutcomeIsANewMessage(t *testing.T) {
	scenario(t, func(r *rig) {
		var card room.Item
		n := timeline.Notification{RoomID: r.room.ID, Headline: "pending", Link: "https://box.example/room"}
		r.update(func(tx *store.Tx) (err error) {
			card, err = r.o.Timeline.PostCard(tx, r.helper, "", n)
			return err
		})
		r.want(r.inChannel(), n.Link)
		for _, n.Headline = range []string{"running", "failed again"} {
			r.update(func(tx *store.Tx) error { return r.o.Timeline.ReviseCard(tx, card.ID, n) })
			r.update(func(tx *store.Tx) error {
				return r.o.Timeline.PostCardNotice(tx, card.ID, n.Headline, n.Headline != "running")
			})
		}
		r.want(r.inChannel(), "failed again\n", "failed again <0>")
	})
}
