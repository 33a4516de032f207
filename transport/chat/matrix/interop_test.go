//go:build interop

package matrix_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/transport/chat/chattest"
	"signalbox/transport/chat/matrix"
	"signalbox/transport/chat/matrix/matrixtest"
)

type object = matrixtest.Object

type scene struct {
	*testing.T
	synapse  *matrixtest.Server
	bot, ann *matrixtest.Person
	service  *matrix.Service
	inbox    *chattest.Inbox
}

func TestInteropSynapse(t *testing.T) {
	synapse := matrixtest.Start(t, matrixtest.NoRateLimit)
	open := func(t *testing.T) *scene {
		suffix := uuid.NewString()[:8]
		s := &scene{T: t, synapse: synapse, bot: synapse.Register(t, "bot"+suffix)}
		s.ann = synapse.Register(t, "ann"+suffix).CreateRoom("Ops", s.bot.ID)
		s.service = s.connect(s.bot.Token)
		return s
	}
	chattest.Run(t, func(t *testing.T) chattest.World {
		s := open(t)
		return chattest.World{Service: s.service, Channel: s.ann.RoomID, Peer: s.ann, BadCredentials: s.connect(chattest.BadToken)}
	})
	run := func(name string, play func(*scene)) {
		t.Run(name, func(t *testing.T) {
			s := open(t)
			s.inbox = chattest.NewInbox(s.join(s.ann.RoomID))
			play(s)
		})
	}
	run("addresses", (*scene).addresses)
	run("two rooms", (*scene).twoRooms)
	run("unknown cursor", (*scene).unknownCursor)
	run("direct chats", (*scene).directChats)
	run("threads", (*scene).threads)
	run("redaction", (*scene).redaction)
	run("redacted edit", (*scene).redactedEdit)
	run("media", (*scene).media)
	run("encrypted", (*scene).encrypted)
	run("kicked", (*scene).kicked)
	run("corrections in shared history", func(s *scene) { s.corrections("shared") })
	run("corrections in hidden history", func(s *scene) { s.corrections("joined") })
	run("upgraded", (*scene).upgraded)
	run("outage, new token and rate limit", (*scene).outage) // last: it restores the rate limit
}

func (s *scene) connect(token string) *matrix.Service {
	return testkit.Must(matrix.New(matrix.Options{URL: s.synapse.URL, Token: token}))
}

func (s *scene) join(name string) chat.Channel {
	s.Helper()
	c, err := s.service.Join(s.Context(), name)
	testkit.NoError(s, err)
	return c
}

func (s *scene) text(threadID, text string) chat.Outgoing {
	return chat.Outgoing{Key: uuid.New(), ChannelID: s.ann.RoomID, ThreadID: threadID, SenderName: "triage", Text: text}
}

func (s *scene) send(m chat.Outgoing) string {
	s.Helper()
	id, err := s.service.Send(s.Context(), m)
	testkit.NoError(s, err)
	return id
}

func (s *scene) check(what string, ok bool, got any) {
	s.Helper()
	if !ok {
		s.Errorf("%s: got %+v", what, got)
	}
}

func (s *scene) addresses() {
	s.ann.Call("PUT", "/directory/room/%23ops:chat.test", object{"room_id": s.ann.RoomID})
	s.ann.Post("", "before the pairing")
	for _, name := range []string{"ops", " #ops:chat.test", "https://element.test/#/room/%23ops:chat.test/$event",
		"https://matrix.to/#/" + s.ann.RoomID + "?via=chat.test", s.ann.RoomID} {
		c := s.join(name)
		s.check(name, c.ID == s.ann.RoomID && c.Name == "Ops" && c.Private && c.Members == 2, c)
		s.inbox = chattest.NewInbox(c)
	}
	s.inbox.Listen(s, s.service)
	s.check("no history and no gap", s.inbox.All().Events == nil && s.inbox.All().Gap == "", s.inbox.All())
}

// router hands each batch to the inbox of its room.
type router struct {
	chat.Inbox
	rooms map[string]*chattest.Inbox
}

func (r router) Store(ctx context.Context, b chat.Batch) error {
	return r.rooms[b.ChannelID].Store(ctx, b)
}

func (s *scene) twoRooms() {
	missed := s.ann.Post("", "missed")
	other := s.ann.CreateRoom("Dev", s.bot.ID)
	other.Post("", "before the pairing")
	second := chattest.NewInbox(s.join(other.RoomID))
	both := router{second, map[string]*chattest.Inbox{s.ann.RoomID: s.inbox, other.RoomID: second}}
	subscriptions := append(second.Subscriptions(), s.inbox.Subscriptions()...)
	var receiver sync.WaitGroup
	s.Cleanup(receiver.Wait)
	receiver.Go(func() { _ = s.service.Receive(s.Context(), subscriptions, both) })
	s.inbox.Await(s, chat.Posted, missed)
	s.ann.InRoom("POST", "/ban", object{"user_id": s.bot.ID})
	testkit.Eventually(s, "the ban is noticed", func() bool { return s.inbox.All().Broken != "" })
	second.Await(s, chat.Posted, other.Send(object{"msgtype": "m.text", "body": "odd fields", "info": 1, "url": []int{1}}))
	s.check("the other room goes on", len(second.All().Events) == 1 && second.All().Broken == "", second.All())
}

func (s *scene) unknownCursor() {
	s.ann.Post("", "old")
	in := chattest.NewInbox(chat.Channel{ID: s.ann.RoomID, Cursor: "of-another-server"})
	in.Listen(s, s.service)
	in.Await(s, chat.Posted, s.ann.Post("", "new"))
	s.check("a gap", in.All().Gap != "" && len(in.All().Events) == 1, in.All())
}

func (s *scene) directChats() {
	invite := func(direct bool) string {
		return s.ann.Call("POST", "/createRoom", object{"is_direct": direct, "invite": []string{s.bot.ID}})["room_id"].(string)
	}
	membership := func(roomID string) object {
		return s.ann.Call("GET", "/rooms/"+roomID+"/state/m.room.member/"+s.bot.ID, nil)
	}
	awaitRefusal := func(roomID string) {
		testkit.Eventually(s, "the invitation is declined", func() bool { return membership(roomID)["membership"] == "leave" })
		s.check("with a reason", strings.Contains(fmt.Sprint(membership(roomID)["reason"]), "paired room"), membership(roomID))
	}
	toPair, missed := invite(false), invite(true)
	s.inbox.Listen(s, s.service)
	awaitRefusal(missed)
	awaitRefusal(invite(true))
	s.check("another invitation stays", membership(toPair)["membership"] == "invite", membership(toPair))
}

func (s *scene) threads() {
	root := s.ann.Post("", "root")
	plain := s.ann.Send(object{"msgtype": "m.text", "body": "reply", "m.relates_to": object{"m.in_reply_to": object{"event_id": root}}})
	deleted := s.ann.Post("", "deleted")
	s.ann.Delete(deleted)
	for parent, want := range map[string]string{s.ann.Post(root, "nested"): root, plain: plain, deleted: deleted, "$purged": ""} {
		id := s.send(s.text(parent, "answer"))
		all := s.ann.Messages()
		s.check("a notification in thread "+want, all[len(all)-1].ThreadID == want && s.ann.Pushed(id), all)
	}
}

func (s *scene) redaction() {
	ctx, room := s.Context(), s.ann.RoomID
	own, moderated, foreign := s.send(s.text("", "hunter2")), s.send(s.text("", "hunter2")), s.ann.Post("", "hunter2")
	for _, id := range []string{own, own, moderated} {
		testkit.NoError(s, s.service.Edit(ctx, id, s.text("", "hunter2 edited")))
	}
	s.ann.Edit(foreign, "hunter2 edited")
	s.ann.Delete(moderated)
	s.inbox.Listen(s, s.service)
	err := s.service.Delete(ctx, room, foreign)
	s.check("another's message needs a moderator", errors.Is(err, chat.ErrRejected), err)
	levels := s.ann.InRoom("GET", "/state/m.room.power_levels", nil)
	levels["redact"] = 0
	s.ann.InRoom("PUT", "/state/m.room.power_levels", levels)
	s.check("joining no longer warns", s.join(room).CannotDelete == "", nil)
	created := s.bot.Call("POST", "/createRoom", object{"room_version": "12"})["room_id"].(string)
	s.check("nor in the account's own room", s.join(created).CannotDelete == "", nil)
	for _, id := range []string{own, foreign, "$purged"} {
		testkit.NoError(s, s.service.Delete(ctx, room, id))
	}
	err = s.service.Edit(ctx, own, s.text("", "hunter2 too late"))
	s.check("a deleted message is not edited", errors.Is(err, chat.ErrRejected), err)
	left := bytes.Count(s.ann.History(), []byte("hunter2"))
	s.check("no version is readable", left == 0, left)
}

func (s *scene) redactedEdit() {
	s.inbox.Listen(s, s.service)
	id := s.ann.Post("", "dump db")
	first := s.ann.SendEdit(id, "copy db")
	edit := s.inbox.Await(s, chat.Edited, id)
	s.check("an edit has its own id", edit.EditID == first, edit)
	second := s.ann.SendEdit(id, "drop db")
	for _, want := range []struct{ text, editID string }{{"drop db", second}, {"copy db", first}, {"dump db", ""}} {
		got := testkit.Must(s.service.Current(s.Context(), s.ann.RoomID, id))
		s.check("the channel shows "+want.text, got.Text == want.text && got.EditID == want.editID && got.MessageID == id, got)
		deleted := cmp.Or(want.editID, id)
		s.ann.Delete(deleted)
		s.inbox.Await(s, chat.Deleted, deleted)
	}
	for _, gone := range []string{id, "$purged"} {
		_, err := s.service.Current(s.Context(), s.ann.RoomID, gone)
		s.check("a message that is gone has no text", errors.Is(err, chat.ErrRejected), err)
	}
}

func (s *scene) media() {
	for _, handle := range []string{"mxc://chat.test/gone", "mxc://../config", s.synapse.URL} {
		_, err := s.service.Download(s.Context(), chat.File{Handle: handle})
		s.check(handle, errors.Is(err, chat.ErrRejected), err)
	}
	for size, want := range map[int64]error{0: nil, 2 << 20: chat.ErrRejected} {
		m := s.text("", "")
		m.Upload = &chat.Upload{Name: "ü &.txt", Size: size,
			Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(make([]byte, size))), nil }}
		_, err := s.service.Send(s.Context(), m)
		s.check(fmt.Sprint(size, " bytes"), errors.Is(err, want), err)
	}
}

// breaks checks that a change is noticed while connected, and also after an outage, and that nothing is sent afterwards.
func (s *scene) breaks(reason string, change func()) {
	offline := chattest.NewInbox(s.join(s.ann.RoomID))
	for range 21 { // more than one sync returns
		s.ann.Post("", "last words")
	}
	s.inbox.Listen(s, s.service)
	change()
	testkit.Eventually(s, reason, func() bool { return strings.Contains(s.inbox.All().Broken, reason) })
	offline.Listen(s, s.service)
	s.check("after an outage", strings.Contains(offline.All().Broken, reason) && len(offline.All().Events) == 21, offline.All())
	_, err := s.service.Send(s.Context(), s.text("", "private"))
	s.check("a message waits", strings.Contains(fmt.Sprint(err), reason) && !errors.Is(err, chat.ErrRejected), err)
}

func (s *scene) encrypted() {
	s.breaks("encrypted", func() { s.ann.InRoom("PUT", "/state/m.room.encryption", object{"algorithm": "m.megolm.v1.aes-sha2"}) })
	_, err := s.service.Join(s.Context(), s.ann.RoomID)
	s.check("pairing is refused", strings.Contains(fmt.Sprint(err), "encrypted"), err)
	farewell := s.text("", "the bridge has stopped")
	farewell.Farewell = true
	s.send(farewell)
}

func (s *scene) kicked() {
	s.breaks("removed", func() { s.ann.InRoom("POST", "/kick", object{"user_id": s.bot.ID}) })
	_, err := s.service.Join(s.Context(), s.ann.RoomID)
	s.check("pairing needs an invitation", strings.Contains(fmt.Sprint(err), "invite"), err)
	s.ann.InRoom("POST", "/invite", object{"user_id": s.bot.ID})
	s.join(s.ann.RoomID)
	s.inbox.Await(s, chat.Posted, s.ann.Post("", "welcome back"))
	s.check("the absence is a gap", s.inbox.All().Gap != "", s.inbox.All())
}

func (s *scene) corrections(visibility string) {
	s.ann.InRoom("PUT", "/state/m.room.history_visibility", object{"history_visibility": visibility})
	deleted, edited, kept := s.ann.Post("", "hunter2"), s.ann.Post("", "hunter3"), s.ann.Post("", "kept")
	s.ann.InRoom("POST", "/kick", object{"user_id": s.bot.ID})
	s.ann.Delete(deleted)
	s.ann.Edit(edited, "never mind")
	for range 105 { // more than a page
		s.ann.Post("", "meanwhile")
	}
	s.ann.InRoom("POST", "/invite", object{"user_id": s.bot.ID})
	s.join(s.ann.RoomID)
	events := testkit.Must(s.service.Corrections(s.Context(), s.inbox.Subscriptions()[0]))
	kinds := map[string]chat.EventKind{}
	for _, e := range events {
		kinds[e.MessageID] = e.Kind
		s.check("who did it", e.Sender.ID == s.ann.ID, e)
	}
	s.check("the deletion and no other", kinds[deleted] == chat.Deleted && kinds[kept] == "" && len(kinds) <= 2, events)
	s.check("the edit, unless it is hidden", (kinds[edited] == chat.Edited) == (visibility == "shared"), events)
}

func (s *scene) upgraded() {
	s.breaks("upgraded", func() { s.ann.InRoom("POST", "/upgrade", object{"new_version": "11"}) })
	old := s.ann.RoomID
	_, err := s.service.Join(s.Context(), old)
	s.check("the new room needs an invitation", strings.Contains(fmt.Sprint(err), "invite it first"), err)
	s.ann.RoomID, _, _ = strings.Cut(strings.TrimPrefix(fmt.Sprint(err), "upgraded to "), ": ")
	s.ann.InRoom("POST", "/invite", object{"user_id": s.bot.ID})
	moved := s.join(old)
	s.check("the old id leads to the new room", moved.ID == s.ann.RoomID && moved.ID != old, moved)
	s.send(s.text("", "backlog"))
}

// To a new device, transaction ids are as unknown as they are to any after 24 hours.
func (s *scene) outage() {
	m := s.text("", "once")
	first := s.send(m)
	s.check("the transaction id alone stops a repeat", s.send(m) == first, nil)
	var want, got []string
	for i := range 105 { // more than a page
		want = append(want, s.ann.Post("", fmt.Sprint(i)))
	}
	s.bot.Call("POST", "/logout", object{})
	s.synapse.Restart()
	err := s.service.Receive(s.Context(), s.inbox.Subscriptions(), s.inbox)
	s.check("the old token", strings.Contains(fmt.Sprint(err), "signed out"), err)
	_, err = matrix.Login(s.Context(), nil, s.synapse.URL, s.bot.ID, "wrong")
	s.check("a wrong password", strings.Contains(fmt.Sprint(err), "password"), err)
	s.service = s.connect(testkit.Must(matrix.Login(s.Context(), nil, s.synapse.URL, s.bot.ID, matrixtest.Password)))
	m.FirstAttempt = time.Now().Add(-25 * time.Hour)
	s.check("the history stops a repeat", s.send(m) == first, nil)
	s.inbox.Listen(s, s.service)
	for _, e := range s.inbox.All().Events {
		got = append(got, e.MessageID)
	}
	s.check("all missed messages in order", slices.Equal(got, want), len(got))

	sent := 0
	for err = nil; err == nil && sent < 100; sent++ {
		m = s.text("", "burst")
		_, err = s.service.Send(s.Context(), m)
	}
	limit, ok := errors.AsType[*chat.RateLimitError](err)
	if !ok {
		s.Fatalf("no rate limit after %d messages: %v", sent, err)
	}
	<-time.After(limit.RetryAfter) // that this wait suffices is under test
	s.send(m)
	s.check("each message once", len(s.ann.Messages()) == 1+len(want)+sent, sent)
}
