package bridge_test

import (
	"bytes"
	"context"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/identity"
	"signalbox/appliance/room/media"
	"signalbox/appliance/room/revision"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
	"signalbox/store/storetest"
)

var ctx = context.Background()

const token = "bot-s3cr3t-t0ken"

// rig is a paired room with Ann, Bob and Ann's agent helper, which has a runner and an open policy.
type rig struct {
	*bridge.Service
	t           *testing.T
	o           bridge.Options
	db          *store.DB
	rooms       *directory.Directory
	feed        *feed.Feed
	connections *connection.Registry
	outside     *service
	stop        func()
	mediaDir    string
	people      *identity.Identity
	mode        room.OrderMode // of helper
	offline     atomic.Bool    // of all agents

	admin, ann, bob, helper room.Actor
	room                    room.Room
	id                      uuid.UUID
}

type presence struct {
	timeline.Presence
	offline *atomic.Bool
}

func (p presence) Status(_ int64, m room.ConnectionModel, _ int64) room.Status {
	return room.AgentStatus(m, room.Presence{AnyLive: !p.offline.Load()})
}

func must[T any](v T, err error) T {
	ok(err)
	return v
}

func ok(err error) {
	if err != nil {
		panic(err)
	}
}

func master(letter string) secret.Bytes { return secret.NewBytes([]byte(strings.Repeat(letter, 32))) }

func scenario(t *testing.T, play func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, outside: &service{changed: make(chan struct{})}}
		r.populate(r.build())
		r.start("first")
		defer func() { r.stop() }()
		r.id = must(r.Create(ctx, r.admin, bridge.NewBridge{Kind: "chat", Credentials: bridge.Credentials{Token: secret.NewText(token)},
			RoomID: r.room.ID, Channel: "#ops"})).ID
		r.want(r.inChannel(), "paired this channel with the Signalbox room `ops`")
		r.clearChannel()
		play(r)
	})
}

// clearChannel makes the bridge's next post the first, with the id 0.
func (r *rig) clearChannel() {
	r.outside.set(func() { r.outside.posts = nil })
	r.exec(`DELETE FROM bridge_messages`)
	synctest.Wait()
}

func (r *rig) build(options ...storetest.Option) *identity.Identity {
	r.db = storetest.Open(r.t, options...)
	clk, hub, audits := clock.System(), wake.New(), audit.New(audit.NewKeys(master("a")))
	people := identity.New(r.db, audits, identity.Keys{Current: master("a")}, identity.Options{Clock: clk, CheapHashes: true})
	events := feed.New(r.db, feed.Options{Clock: clk})
	connections := connection.New(people, connection.Options{Clock: clk})
	r.feed, r.connections = events, connections
	log := timeline.New(r.db, events, presence{connections, &r.offline}, hub, timeline.Options{MaxBody: 1000,
		Appending:    func(tx *store.Tx, in *room.Room, it room.Item) error { return r.Appending(tx, in, it) },
		OrderChanged: func(tx *store.Tx, o room.Order) error { return r.OrderChanged(tx, o) },
		CaughtUp: func(ctx context.Context, agentNo, roomNo int64) (bool, error) {
			return r.CaughtUp(ctx, agentNo, roomNo)
		},
		Revising: func(tx *store.Tx, it room.Item) error { return r.Revising(tx, it) }})
	r.rooms = directory.New(directory.Parts{Store: r.db, Upkeep: r.db, Audit: audits, Log: log, Queue: events, Changes: connections, Hub: hub})
	log.UseDirectory(r.rooms)
	r.mediaDir = r.t.TempDir()
	files := must(media.New(ctx, r.db, media.Options{Dir: r.mediaDir, MaxFile: 100, Reserve: -1}))
	open := func(_ string, c bridge.Credentials) (chat.Service, error) {
		return session{r.outside, c.Token.Reveal()}, nil
	}
	r.o = bridge.Options{Store: r.db, Sealer: must(secret.NewSealer(master("a"))), Audit: audits, Hub: hub, Clock: clk, Rooms: r.rooms, Timeline: log,
		Editor: revision.New(r.db, log, files), Media: files, Adapters: map[string]bridge.Adapter{"chat": {Title: "Chat", Open: open}},
		Count: func(string, string) {}, Trouble: func(err error) { r.t.Log(err) }}
	r.Service = bridge.New(r.o)
	return people
}

func (r *rig) populate(people *identity.Identity) {
	r.people = people
	r.admin = must(people.Operator(ctx)).Actor()
	r.admin.Admin = true
	ann := must(people.CreatePerson(ctx, r.admin, identity.NewPerson{Name: "Ann Lee", Email: "ann@example.org"}))
	r.ann = ann.Actor()
	r.bob = must(people.CreatePerson(ctx, r.admin, identity.NewPerson{Name: "Bob", Email: "bob@example.org"})).Actor()
	profile := room.Profile{ConnectionModel: room.AlwaysOn, Commands: identity.NoCommands()}
	profile.Commands.Compact = room.CapabilityAlways
	r.helper = must(people.Register(ctx, identity.RegistrantOf(ann), identity.NewAgent{Name: "helper", Profile: profile})).Agent.Actor()
	r.exec(`UPDATE room_agents SET policy = NULL`)
	r.setMode(room.ModeConversation)
	r.room = r.newRoom(directory.NewRoom{Name: "ops", People: []directory.Introduction{{PersonID: r.bob.ID}}})
}

func (r *rig) newRoom(n directory.NewRoom) room.Room {
	n.Agents = []directory.Invitation{{Name: "helper"}}
	n.ReadVisibility, n.WriteVisibility = room.Private, room.Private
	must(r.rooms.Create(ctx, r.ann, n))
	return must(r.rooms.Find(ctx, r.ann, n.Name))
}

// start runs a new service, which knows only what the database holds.
func (r *rig) start(epoch string) {
	r.Service = bridge.New(r.o)
	ok(r.Start(ctx, epoch))
	running, cancel := context.WithCancel(ctx)
	var work sync.WaitGroup
	work.Go(func() { r.Run(running) })
	work.Go(func() { r.o.Timeline.RunHolds(running, r.o.Clock, r.o.Trouble) })
	work.Go(func() { r.o.Editor.Run(running, r.o.Clock, r.o.Trouble) })
	r.stop = func() {
		cancel()
		work.Wait()
	}
	synctest.Wait()
}

// pass moves the bubble's clock.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (r *rig) update(fn func(*store.Tx) error) { ok(r.db.Update(ctx, "test", fn)) }

func (r *rig) exec(query string, args ...any) {
	r.update(func(tx *store.Tx) error {
		_, err := tx.Exec(query, args...)
		return err
	})
}

func (r *rig) column(query string) (out []string) {
	synctest.Wait()
	ok(r.db.View(ctx, func(tx store.Reader) (err error) {
		out, err = store.Column[string](tx, query)
		return err
	}))
	return out
}

func (r *rig) post(d timeline.Draft) room.Item {
	defer synctest.Wait()
	d.RoomID = r.room.ID
	return must(r.o.Timeline.Post(ctx, d)).Item
}

func (r *rig) say(by room.Actor, body string) room.Item {
	return r.post(timeline.Draft{Actor: by, Body: body})
}

func (r *rig) last() room.Item {
	items, _, err := r.o.Timeline.Since(ctx, r.room.No, 0, 1000)
	return must(items, err)[len(items)-1]
}

func (r *rig) deliver(b chat.Batch) {
	r.outside.set(func() { r.outside.batches = append(r.outside.batches, b) })
	synctest.Wait()
}

// event delivers what an account does. Every account calls itself Ann Lee.
func (r *rig) event(account string, e chat.Event) string {
	if e.MessageID == "" {
		e.Kind, e.MessageID = chat.Posted, uuid.NewString()
	}
	e.Sender.ID, e.Sender.Name = account, "Ann Lee"
	r.deliver(chat.Batch{Events: []chat.Event{e}})
	return e.MessageID
}

func (r *rig) write(account, text string) string { return r.event(account, chat.Event{Text: text}) }

func (r *rig) edit(account, id, text string) {
	r.event(account, chat.Event{Kind: chat.Edited, MessageID: id, Text: text})
}

func (r *rig) remove(account, id string) {
	r.event(account, chat.Event{Kind: chat.Deleted, MessageID: id})
}

func (r *rig) fail(faults ...error) { r.outside.set(func() { r.outside.faults = faults }) }

func (r *rig) code(user room.Actor) string {
	return must(r.StartLink(ctx, user, r.id)).Message.Reveal()
}

// link also removes the bridge's reply from the channel.
func (r *rig) link(account string, user room.Actor) {
	r.write(account, r.code(user))
	ok(r.ConfirmLink(ctx, user, must(r.Links(ctx, user))[0].ID))
	r.outside.set(func() { r.outside.posts[len(r.outside.posts)-1].Text = "" })
}

// want checks that each line contains its part.
func (r *rig) want(lines []string, parts ...string) {
	r.t.Helper()
	if !slices.EqualFunc(lines, parts, strings.Contains) {
		r.t.Errorf("got  %q\nwant %q", lines, parts)
	}
}

// inRoom lists the messages after the first notice of pairing, as "sender: text <text of the thread's root>".
func (r *rig) inRoom() []string {
	return r.column(`SELECT i.sender_name || ': ' || i.body || ' <' || coalesce(t.body, '') || '>' FROM room_items i
		LEFT JOIN room_items t ON t.item_no = i.thread_root_no WHERE i.kind <> 'room_join' ORDER BY i.item_no`)[1:]
}

// inChannel lists the bridge's posts other than statuses, as "sender: text <thread>".
func (r *rig) inChannel() (lines []string) {
	synctest.Wait()
	for _, m := range r.outside.sent() {
		if !isStatus(m.Text) {
			lines = append(lines, m.SenderName+": "+m.Text+" <"+m.ThreadID+">")
		}
	}
	return lines
}

// acts lists the texts that started a run, addressed the agent or were commands.
func (r *rig) acts() []string {
	return r.column(`SELECT body FROM room_items WHERE kind = 'command' OR item_no IN
		(SELECT item_no FROM room_orders WHERE started_at IS NOT NULL OR ended_at IS NULL
		UNION SELECT item_no FROM room_events_unrolled WHERE flag) ORDER BY item_no`)
}

func (r *rig) status() []string {
	synctest.Wait()
	return []string{string(must(r.Get(ctx, r.admin, r.id)).Status)}
}

func (r *rig) explain(it room.Item) []string { return must(r.Explain(ctx, r.admin, it)).Sentences }

func (r *rig) refused(err error, reason string) {
	r.t.Helper()
	if err == nil || !strings.Contains(err.Error(), reason) {
		r.t.Errorf("got %v, want %q", err, reason)
	}
}

func errOf[T any](_ T, err error) error { return err }

func (r *rig) notOnDisk(text string) {
	r.t.Helper()
	for _, suffix := range []string{"", "-wal"} {
		if bytes.Contains(must(os.ReadFile(r.db.Path()+suffix)), []byte(text)) {
			r.t.Errorf("%q is in the database%s", text, suffix)
		}
	}
}

// postID is the channel's id of the bridge's first post with the text.
func (r *rig) postID(text string) string {
	r.inChannel()
	r.outside.mu.Lock()
	defer r.outside.mu.Unlock()
	return strconv.Itoa(slices.IndexFunc(r.outside.posts, func(m chat.Outgoing) bool { return strings.Contains(m.Text, text) }))
}

// pushed lists the bridge's posts that notify a phone.
func (r *rig) pushed() (texts []string) {
	r.inChannel()
	for _, m := range r.outside.sent() {
		if !m.Quiet {
			texts = append(texts, m.Text)
		}
	}
	return texts
}

func (r *rig) alert(n timeline.Notification) {
	n.ID, n.RoomID = uuid.New(), r.room.ID
	r.update(func(tx *store.Tx) error { return r.o.Timeline.Notify(tx, r.ann, n) })
	r.inChannel()
}
