// Package chattest is the suite that every adapter of a chat service must pass.
package chattest

import (
	"context"
	"slices"
	"sync"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room/bridge/chat"
)

// Peer is an outside person in one channel. Its methods fail the test on an error. Texts are plain.
type Peer interface {
	UserID() string
	// Post writes into a thread, or with "" into the channel.
	Post(threadID, text string) (id string)
	// Mention posts a mention of the account, followed by the text.
	Mention(userID, text string) (id string)
	Upload(name string, content []byte) (id string)
	Edit(id, text string)
	Delete(id string)
	React(id, emoji string)
	// RemoveSomebody has a new account join the channel, and removes it.
	RemoveSomebody() (userID string)
	// Messages lists what the person sees, oldest first: with replies and edits, without deleted messages.
	Messages() []Message
}

// Message is a message as a Peer sees it.
type Message struct {
	ID, ThreadID string
	SenderID     string
	SenderName   string // if the service shows one apart from the text
	Text         string
	Notifies     []string // ids of accounts, or Everyone
	FileName     string
	File         []byte
}

// Everyone stands for @room, @channel and @here in Message.Notifies.
const Everyone = "everyone"

// World is a new, empty channel that the service's account can join.
type World struct {
	Service chat.Service
	Channel string // as Join takes it
	Peer    Peer
	// BadCredentials is the same service with BadToken in its tokens.
	BadCredentials chat.Service
}

// BadToken must occur in no error.
const BadToken = "not-the-token"

// Inbox keeps in memory what a service delivers for one channel. Like a bridge, it drops repeated posts.
type Inbox struct {
	mu        sync.Mutex
	all       chat.Batch
	batches   []chat.Batch
	connected bool
	checks    chan func()
}

// NewInbox starts at the channel's cursor.
func NewInbox(c chat.Channel) *Inbox {
	return &Inbox{all: chat.Batch{ChannelID: c.ID, Cursor: c.Cursor}, checks: make(chan func(), 1)}
}

// Store implements chat.Inbox.
func (in *Inbox) Store(_ context.Context, b chat.Batch) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.batches = append(in.batches, b)
	for _, e := range b.Events {
		if e.Kind != chat.Posted || !slices.ContainsFunc(in.all.Events, is(chat.Posted, e.MessageID)) {
			in.all.Events = append(in.all.Events, e)
		}
	}
	if b.Cursor != "" {
		in.all.Cursor = b.Cursor
	}
	in.all.Gap += b.Gap
	in.all.Broken += b.Broken
	return nil
}

func is(kind chat.EventKind, id string) func(chat.Event) bool {
	return func(e chat.Event) bool { return e.Kind == kind && e.MessageID == id }
}

// Messages implements chat.Inbox.
func (in *Inbox) Messages(_ context.Context, _ string, limit int) (copies []chat.Copy, err error) {
	deleted := map[string]bool{}
	for _, e := range slices.Backward(in.All().Events) {
		if e.Kind == chat.Deleted {
			deleted[e.MessageID] = true
		}
		if e.Kind == chat.Posted && !deleted[e.MessageID] && len(copies) < limit {
			copies = append(copies, chat.Copy{ID: e.MessageID, ThreadID: e.ThreadID, AuthorID: e.Sender.ID})
		}
	}
	return copies, nil
}

// Connected implements chat.Inbox.
func (in *Inbox) Connected() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.connected = true
}

// Checks implements chat.Inbox.
func (in *Inbox) Checks() <-chan func() { return in.checks }

// All joins the batches so far.
func (in *Inbox) All() chat.Batch {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.all
}

// CameTogether reports whether the first batch with one post also had another.
func (in *Inbox) CameTogether(id, otherID string) bool {
	return in.cameWith(id, is(chat.Posted, otherID))
}

func (in *Inbox) cameWith(id string, other func(chat.Event) bool) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	at := slices.IndexFunc(in.batches, func(b chat.Batch) bool { return slices.ContainsFunc(b.Events, is(chat.Posted, id)) })
	return at >= 0 && slices.ContainsFunc(in.batches[at].Events, other)
}

// Subscriptions continues after what is stored.
func (in *Inbox) Subscriptions() []chat.Subscription {
	all := in.All()
	return []chat.Subscription{{ChannelID: all.ChannelID, Cursor: all.Cursor}}
}

// Listen receives until stop is called or the test ends. It returns once the service has caught up.
func (in *Inbox) Listen(t testing.TB, s chat.Service) (stop func()) {
	t.Helper()
	in.connected = false
	ctx, cancel := context.WithCancel(t.Context())
	var receiver sync.WaitGroup
	receiver.Go(func() {
		if err := s.Receive(ctx, in.Subscriptions(), in); ctx.Err() == nil {
			t.Errorf("Receive ended: %v", err)
		}
	})
	stop = func() {
		cancel()
		receiver.Wait()
	}
	t.Cleanup(stop)
	testkit.Eventually(t, "the service has caught up", func() bool {
		in.mu.Lock()
		defer in.mu.Unlock()
		return in.connected || t.Failed()
	})
	return stop
}

// Await returns the first event of that kind about the message.
func (in *Inbox) Await(t testing.TB, kind chat.EventKind, id string) chat.Event {
	t.Helper()
	at := -1
	testkit.Eventually(t, id+" is "+string(kind), func() bool {
		at = slices.IndexFunc(in.All().Events, is(kind, id))
		return at >= 0
	})
	return in.All().Events[at]
}
