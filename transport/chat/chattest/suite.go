package chattest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room/bridge/chat"
)

// Run plays each case in a world of its own, one after the other.
func Run(t *testing.T, open func(*testing.T) World) {
	for name, play := range map[string]func(*scene){
		"bad input":     (*scene).badInput,
		"inbound":       (*scene).inbound,
		"outbound":      (*scene).outbound,
		"catch up":      (*scene).catchUp,
		"check":         (*scene).answersChecks,
		"failed commit": (*scene).failedCommit,
		"deletions":     (*scene).deletions,
		"removal":       (*scene).removal,
		"reactions":     (*scene).reactions,
		"send once":     (*scene).sendOnce,
		"mentions":      (*scene).mentions,
		"long text":     (*scene).longText,
	} {
		t.Run(name, func(t *testing.T) {
			s := &scene{T: t, World: open(t)}
			channel, err := s.Service.Join(t.Context(), s.Channel)
			testkit.NoError(t, err)
			s.channelID, s.inbox = channel.ID, NewInbox(channel)
			play(s)
		})
	}
}

type scene struct {
	*testing.T
	World
	channelID string
	inbox     *Inbox
}

var fileContent = []byte("\x00\xffnot text\n")

func (s *scene) text(threadID, text string) chat.Outgoing {
	return chat.Outgoing{Key: uuid.New(), ChannelID: s.channelID, ThreadID: threadID, SenderName: "triage", Text: text}
}

func (s *scene) file(threadID string) chat.Outgoing {
	m := s.text(threadID, "")
	m.Upload = &chat.Upload{Name: "dump.bin", MediaType: "application/octet-stream", Size: int64(len(fileContent)),
		Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(fileContent)), nil }}
	return m
}

func (s *scene) send(m chat.Outgoing) string {
	s.Helper()
	id, err := s.Service.Send(s.Context(), m)
	testkit.NoError(s, err)
	return id
}

func (s *scene) last() Message {
	s.Helper()
	all := s.Peer.Messages()
	if len(all) == 0 {
		s.Fatal("the channel is empty")
	}
	return all[len(all)-1]
}

func (s *scene) check(what string, ok bool, got any) {
	s.Helper()
	if !ok {
		s.Errorf("%s: got %+v", what, got)
	}
}

func (s *scene) badInput() {
	_, err := s.BadCredentials.Identify(s.Context())
	s.check("a bad token is refused and not shown", err != nil && !strings.Contains(err.Error(), BadToken), err)
	_, err = s.BadCredentials.Send(s.Context(), s.text("", "hello"))
	s.check("a message waits for a good token", err != nil && !errors.Is(err, chat.ErrRejected), err)
	_, err = s.Service.Join(s.Context(), "#no-such-channel")
	s.check("an unknown channel is refused", err != nil, err)
}

func (s *scene) inbound() {
	s.inbox.Listen(s, s.Service)
	root := s.Peer.Post("", "why did it fail?")
	e := s.inbox.Await(s, chat.Posted, root)
	s.check("a post", e.Text == "why did it fail?" && e.ThreadID == "" && !e.At.IsZero(), e)
	s.check("its sender", e.Sender.ID == s.Peer.UserID() && e.Sender.Name != "" && !e.Sender.Bot, e)
	reply := s.Peer.Post(root, "order 1")
	e = s.inbox.Await(s, chat.Posted, reply)
	s.check("a reply", e.ThreadID == root && e.Text == "order 1", e)
	s.Peer.Edit(reply, "order 2")
	e = s.inbox.Await(s, chat.Edited, reply)
	s.check("an edit", e.Text == "order 2" && e.Sender.ID == s.Peer.UserID(), e)
	s.Peer.Delete(reply)
	s.inbox.Await(s, chat.Deleted, reply)

	e = s.inbox.Await(s, chat.Posted, s.Peer.Upload("dump.bin", fileContent))
	if len(e.Files) != 1 || e.Files[0].Name != "dump.bin" || e.Files[0].Size != int64(len(fileContent)) {
		s.Fatalf("a file: got %+v", e)
	}
	body, err := s.Service.Download(s.Context(), e.Files[0])
	testkit.NoError(s, err)
	defer body.Close()
	content, err := io.ReadAll(body)
	s.check("its content", err == nil && bytes.Equal(content, fileContent), content)
}

func (s *scene) outbound() {
	unread := &Inbox{all: s.inbox.All()}
	stop := s.inbox.Listen(s, s.Service)
	root := s.send(s.text("", "it failed"))
	m := s.last()
	s.check("a post", m.ID == root && strings.Contains(m.Text, "it failed") && strings.Contains(m.SenderName+m.Text, "triage"), m)
	reply := s.send(s.text(root, "pending"))
	edit := s.text(root, "approved")
	testkit.NoError(s, s.Service.Edit(s.Context(), reply, edit), s.Service.Edit(s.Context(), reply, edit))
	m = s.last()
	s.check("an edited reply", m.ID == reply && m.ThreadID == root && strings.Contains(m.Text, "approved"), m)
	file := s.send(s.file(root))
	m = s.last()
	s.check("a file", m.ThreadID == root && m.FileName == "dump.bin" && bytes.Equal(m.File, fileContent), m)
	for _, id := range []string{reply, reply, file, file} {
		testkit.NoError(s, s.Service.Delete(s.Context(), s.channelID, id))
	}
	s.check("only the root is left", s.last().ID == root, s.last())

	end := s.Peer.Post("", "thanks")
	s.inbox.Await(s, chat.Posted, end)
	stop()
	unread.Listen(s, s.Service)
	for _, e := range slices.Concat(s.inbox.All().Events, unread.All().Events) {
		// Not every service says who deleted a message.
		s.check("no echo, live or from the history", e.MessageID == end || e.Kind == chat.Deleted || e.Kind == chat.FileDeleted, e)
	}
}

// The peer is a moderator, and the account is not.
func (s *scene) deletions() {
	channel := testkit.Must(s.Service.Join(s.Context(), s.Channel))
	err := s.Service.Delete(s.Context(), s.channelID, s.Peer.Post("", "hunter2"))
	s.check("another's message stays", errors.Is(err, chat.ErrRejected), err)
	s.check("as joining has warned", channel.CannotDelete != "", channel)

	stop := s.inbox.Listen(s, s.Service)
	live, missed, own := s.send(s.text("", "hunter2")), s.send(s.text("", "hunter2")), s.send(s.text("", "hunter2"))
	s.Peer.Delete(live)
	s.inbox.Await(s, chat.Deleted, live)
	stop()
	s.Peer.Delete(missed)
	// To a server that was restored from a backup, the account's own deletion is news.
	testkit.NoError(s, s.Service.Delete(s.Context(), s.channelID, own))
	s.inbox.Listen(s, s.Service)
	s.inbox.Await(s, chat.Deleted, missed)
	s.inbox.Await(s, chat.Deleted, own)
}

func (s *scene) removal() {
	s.inbox.Listen(s, s.Service)
	leaver := s.Peer.RemoveSomebody()
	s.inbox.Await(s, chat.Posted, s.Peer.Post("", "done"))
	e := s.inbox.All().Events[0]
	s.check("who was removed", e.Kind == chat.Removed && e.Sender.ID == leaver && e.MessageID != "", e)
}

func (s *scene) reactions() {
	stop := s.inbox.Listen(s, s.Service)
	liked, order := s.Peer.Post("", "nice"), s.Peer.Post("", "deploy")
	live, missed := s.text(order, "queued"), s.text(order, "running")
	liveID, missedID := s.send(live), s.send(missed)
	s.Peer.React(liked, "👍")
	s.Peer.React(order, "🛑")
	s.Peer.React(liveID, "🛑")
	e := s.inbox.Await(s, chat.StopReaction, order)
	s.check("a reaction", e.Sender.ID == s.Peer.UserID() && e.Sender.Name != "" && e.ReactionID != "" && e.Key == uuid.Nil, e)
	e = s.inbox.Await(s, chat.StopReaction, liveID)
	s.check("one to the account's message", e.Key == live.Key, e)
	stop()

	late := s.Peer.Post("", "deploy again")
	s.Peer.React(late, "🛑")
	s.Peer.React(missedID, "🛑")
	s.inbox.Listen(s, s.Service)
	s.check("a missed one comes with its message", s.inbox.cameWith(late, is(chat.StopReaction, late)), s.inbox.All())
	e = s.inbox.Await(s, chat.StopReaction, missedID)
	s.check("a missed one in a thread", e.Key == missed.Key && e.Sender.ID == s.Peer.UserID(), e)
	s.check("no other reaction", !slices.ContainsFunc(s.inbox.All().Events, is(chat.StopReaction, liked)), s.inbox.All())
}

func (s *scene) catchUp() {
	stop := s.inbox.Listen(s, s.Service)
	want := []string{s.Peer.Post("", "before the outage")}
	s.inbox.Await(s, chat.Posted, want[0])
	stop()
	for i := range 101 { // more than a page
		want = append(want, s.Peer.Post("", fmt.Sprint("missed ", i)))
	}
	want = append(want, s.Peer.Post(want[0], "missed in an old thread"))
	s.inbox.Listen(s, s.Service)
	var got []string
	for _, e := range s.inbox.All().Events {
		got = append(got, e.MessageID)
	}
	s.check(fmt.Sprint("want ", want), slices.Equal(got, want), got)
	s.check("the backlog is one batch", s.inbox.CameTogether(want[1], want[len(want)-1]), got)
}

func (s *scene) answersChecks() {
	s.inbox.Listen(s, s.Service)
	confirmed := func() chat.Batch {
		stored := make(chan chat.Batch, 1)
		s.inbox.checks <- func() { stored <- s.inbox.All() }
		select {
		case all := <-stored:
			return all
		case <-time.After(20 * time.Second): // less than a long poll
			s.Fatal("the check was not confirmed")
			return chat.Batch{}
		}
	}
	confirmed()
	id := s.Peer.Post("", "!stop")
	all := confirmed()
	s.check("what was posted before the check is stored", slices.ContainsFunc(all.Events, is(chat.Posted, id)), all)
}

// fullDisk can store no event.
type fullDisk struct{ *Inbox }

func (d fullDisk) Store(ctx context.Context, b chat.Batch) error {
	if len(b.Events) > 0 {
		return errors.New("the disk is full")
	}
	return d.Inbox.Store(ctx, b)
}

func (s *scene) failedCommit() {
	id := s.Peer.Post("", "keep this")
	ctx, cancel := context.WithTimeout(s.Context(), testkit.Timeout)
	defer cancel()
	err := s.Service.Receive(ctx, s.inbox.Subscriptions(), fullDisk{s.inbox})
	s.check("Receive fails", err != nil && ctx.Err() == nil, err)
	s.inbox.Listen(s, s.Service)
	s.inbox.Await(s, chat.Posted, id)
}

func (s *scene) sendOnce() {
	began := time.Now()
	root := s.Peer.Post("", "root")
	neverArrived := s.text("", "same")
	neverArrived.FirstAttempt = began
	for _, m := range []chat.Outgoing{s.text("", "same"), s.text(root, "same"), s.file(root), neverArrived} {
		first := s.send(m)
		m.FirstAttempt = began
		second := s.send(m)
		s.check("a repeat returns "+first, second == first, second)
	}
	all := s.Peer.Messages()
	s.check("five messages", len(all) == 5, all)
}

func (s *scene) mentions() {
	peer := s.Peer.UserID()
	loud := "@room @channel @here @everyone <!channel> <!here> `@room` <@" + peer + "> " + peer
	id := s.send(s.text("", loud))
	s.check("text notifies nobody", len(s.last().Notifies) == 0, s.last())
	testkit.NoError(s, s.Service.Edit(s.Context(), id, s.text("", loud+" again")))
	s.check("nor does an edit", len(s.last().Notifies) == 0, s.last())
	m := s.text("", "@ann please look")
	m.Mentions = []chat.Mention{{Text: "@ann", UserID: peer}}
	s.send(m)
	s.check("a mention notifies", slices.Equal(s.last().Notifies, []string{peer}), s.last())

	self, err := s.Service.Identify(s.Context())
	testkit.NoError(s, err)
	s.inbox.Listen(s, s.Service)
	e := s.inbox.Await(s, chat.Posted, s.Peer.Mention(self.ID, "hello"))
	s.check("a mention arrives", len(e.Mentions) == 1 && e.Mentions[0].UserID == self.ID && strings.HasPrefix(e.Text, e.Mentions[0].Text), e)
}

func (s *scene) longText() {
	long := strings.Repeat("a <é> & \"b\"\n", 20_000)
	id := s.send(s.text("", long))
	testkit.NoError(s, s.Service.Edit(s.Context(), id, s.text("", "edited "+long)))
	got := s.last().Text
	s.check("the text is cut, and says so", len(got) < len(long) && strings.Contains(strings.ToLower(got), "cut"), got[max(len(got)-200, 0):])
}
