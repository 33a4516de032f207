package timeline_test

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/room"
	"signalbox/store"
)

func (r *runRig) given(messages []room.RunMessage, want string) {
	r.t.Helper()
	var got []string
	for _, m := range messages {
		if m.Untrusted {
			m.Body = "?" + m.Body
		}
		got = append(got, m.Body)
	}
	if strings.Join(got, "|") != want {
		r.t.Fatalf("the run got %q, want %q", got, want)
	}
}

func (r *runRig) rewrite(it *room.Item, body string) {
	r.t.Helper()
	r.update(func(tx *store.Tx) (err error) {
		*it, err = r.log.Edit(tx, *it, body)
		return err
	})
}

func (r *runRig) remove(it room.Item) {
	r.update(func(tx *store.Tx) error {
		_, err := r.log.Delete(tx, it)
		return err
	})
}

func TestDirectChatIsOneConversation(t *testing.T) {
	r := newRunRig(t)
	r.in = r.room(room.ChannelDirect, r.ann, r.bot)
	first := r.ask(r.ann, "port 81")
	for _, line := range []string{"which", "port", "was it?"} {
		r.say(r.in, r.ann, line)
	}
	r.next("")
	r.post(r.replyOf(first))
	second := r.next("which\nport\nwas it?")
	r.given(second.Thread, "port 81|done")
	r.say(r.in, r.ann, "!reset")
	r.notices(1, "was asked to stop by Ann")
	r.confirmStop(second)
	third := r.ask(r.ann, "hello")
	r.given(third.Thread, "")
	if first.ConversationID != second.ConversationID || third.ConversationID == first.ConversationID || len(second.MessageIDs) != 3 {
		t.Fatalf("%+v\n%+v\n%+v", first, second, third)
	}
	r.say(r.in, r.ann, "more")
	if err := r.log.CancelOrder(ctx, r.ann, r.in.No, third.ID); err != nil {
		t.Fatal(err)
	}
	r.next("")
}

func TestRunGetsWhatTheRoomSaidBefore(t *testing.T) {
	r := newRunRig(t)
	r.policy(r.bot, room.OwnerOnly())
	r.say(r.room(room.ChannelPublic, r.ann, r.bot), r.ann, "another room")
	r.remove(r.say(r.in, r.ann, "deleted").Item)
	above := r.say(r.in, r.ben, "KeyError").Item
	r.say(r.in, r.ben, "@bot deploy")
	r.say(r.in, r.ben, "!reset @bot")
	r.say(r.in, r.ann, "odd")
	run := r.ask(r.ann, "@bot why?")
	r.given(run.Earlier, "?KeyError|odd")
	if given, err := r.log.RunnersGiven(ctx, above); err != nil || len(given) != 1 || run.Withheld != 1 || run.EarlierTruncated {
		t.Fatalf("given to %v, %v: %+v", given, err, run)
	}
	r.post(r.replyOf(run))
	r.follow(run, r.ann, "!reset")
	r.follow(run, r.ann, "anew")
	fresh := r.next("anew")
	r.given(append(fresh.Earlier, fresh.Thread...), "?bot starts a new conversation in this thread, without the earlier messages.")

	for range 3 {
		r.say(r.in, r.ann, strings.Repeat("é", 20_000)+"end")
	}
	run = r.ask(r.ann, "@bot and this?")
	if len(run.Earlier) != 1 || !run.EarlierTruncated || !strings.Contains(run.Earlier[0].Body, "[cut: ") {
		t.Fatalf("%d messages, truncated: %t", len(run.Earlier), run.EarlierTruncated)
	}
}

func TestWaitingLinesOfOneSenderShareARun(t *testing.T) {
	r := newRunRig(t)
	r.next("")
	root := r.say(r.in, r.ann, "@bot a").Item
	thread := &room.RunInput{ThreadID: root.ID}
	for _, line := range []string{"b", "c", "d"} {
		r.follow(thread, r.ann, line)
	}
	r.follow(thread, r.ben, "e")
	merged := r.follow(thread, r.ann, "f").Item
	r.follow(thread, r.ann, "g")
	run := r.next("@bot a\nb\nc\nd")
	r.given(run.Thread, "")
	r.rewrite(&root, "@bot A")
	r.notices(1, "bot is working on the text before the edit")
	marked := r.post(r.replyOf(run)).Item.Body
	plain := r.post(r.replyOf(r.next("e"))).Item.Body
	if !strings.Contains(marked, "question was edited") || plain != "done" {
		t.Fatalf("replies: %q, %q", marked, plain)
	}
	r.next("f\ng")
	r.remove(merged)
	r.notices(1, "message was deleted")
	r.next("")
}

func TestEditAddressesAnAgentOnce(t *testing.T) {
	r := newRunRig(t)
	r.policy(r.bot, room.OwnerOnly())
	r.next("")
	it := r.say(r.in, r.ann, "@bto @pere hi").Item
	r.expireEvents(48 * time.Hour)
	r.rewrite(&it, "@bot @peer hi")
	r.post(r.replyOf(r.next("@bot @peer hi")))
	if !r.events(r.peer)[0].flag {
		t.Fatal("an agent without a runner was not addressed")
	}
	reached := r.say(r.in, r.ann, "@peer hi").Item
	r.expireEvents(time.Hour)
	r.rewrite(&it, "hi")
	r.rewrite(&it, "@bot @peer again")
	r.rewrite(&reached, "hi")
	r.rewrite(&reached, "@peer again")
	if len(r.events(r.peer)) > 0 {
		t.Fatalf("addressed again: %+v", r.events(r.peer))
	}
	refused := r.say(r.in, r.ben, "hi").Item
	r.rewrite(&refused, "@bot hi")
	r.next("")
}

func TestWhatStartsNoRun(t *testing.T) {
	r := newRunRig(t)
	for _, body := range []string{"before any runner: `@bot`", "type `@bot hi`", "``a ` @bot``", "```\n@bot\n```", "~~~py\n@bot\n~~~",
		"see:\n\n    x\n    @bot", "````\n```\n@bot\n```\n````"} {
		r.say(r.in, r.ann, body)
		r.next("")
	}
	for _, body := range []string{"ssh root@bot", "see https://example.org/@bot", "npm i @bot/cli", "> @bot deploy"} {
		r.say(r.in, r.ann, body)
		r.next("")
	}
	r.ask(r.ann, "`a` @bot `b`")
	r.ask(r.ann, "Have a look, @bot.")
}
