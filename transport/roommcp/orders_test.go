package roommcp_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"signalbox/appliance/room"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/identity"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
	"signalbox/transport/roommcp"
)

// newOrderRig has a host of fox that has waited once, so that fox takes orders.
func newOrderRig(t *testing.T) (*rig, *host) {
	r := newRig(t, func(o *roommcp.Options) { o.Presence = 5 * time.Second })
	h := r.host("fox", false)
	h.gets()
	return r, h
}

// write posts as the operator, in the thread of a message if one is given.
func (r *rig) write(body string, in ...room.Item) room.Item {
	return r.writeAs(r.operator, body, in...)
}

func (r *rig) writeAs(by room.Actor, body string, in ...room.Item) room.Item {
	r.t.Helper()
	d := timeline.Draft{Actor: by, RoomID: r.room, Body: body}
	for _, it := range in {
		d.ThreadID = it.ID.String()
	}
	p, err := r.log.Post(r.ctx, d)
	r.ok("post", err)
	return p.Item
}

func (h *host) reply(to room.Item, body string) {
	h.r.t.Helper()
	h.must("post_message", object{"room_id": "ops", "body": body, "thread_id": to.ID})
}

func (r *rig) change(do func(*store.Tx) error) { r.ok("change", r.db.Update(r.ctx, "test", do)) }

func (r *rig) edit(it room.Item, body string) {
	r.change(func(tx *store.Tx) error {
		_, err := r.log.Edit(tx, it, body)
		return err
	})
}

func (r *rig) sweep(state timeline.HostState) {
	r.t.Helper()
	_, err := r.log.SweepHosts(r.ctx, func(timeline.Host) timeline.HostState { return state })
	r.ok("sweep", err)
}

// status is the status line of a message's order; "" if it has none.
func (r *rig) status(it room.Item) string {
	r.t.Helper()
	orders, err := r.log.Orders(r.ctx, r.operator, it.RoomNo, it.No)
	if r.ok("orders", err); len(orders) == 0 {
		return ""
	}
	return orders[0].Status()
}

func (r *rig) wantStatus(it room.Item, texts ...string) {
	r.t.Helper()
	for _, text := range texts {
		if got := r.status(it); !strings.Contains(got, text) {
			r.t.Errorf("%.30q has the status %q, want %q", it.Body, got, text)
		}
	}
}

func (r *rig) notices(in room.Item) (bodies []string) {
	r.t.Helper()
	items, _, err := r.log.Since(r.ctx, in.RoomNo, 0, 100)
	r.ok("items", err)
	for _, it := range items {
		if it.Automatic && it.ThreadID == in.ID {
			bodies = append(bodies, it.Body)
		}
	}
	return bodies
}

// guest adds an invited guest to the room.
func (r *rig) guest() room.Actor {
	p, err := r.people.CreatePerson(r.ctx, r.operator, identity.NewPerson{Name: "gus", Email: "gus@example.org", Role: room.RoleGuest})
	r.ok("guest", err)
	_, err = r.rooms.AddPeople(r.ctx, r.operator, r.room, []directory.Introduction{{PersonID: p.ID}})
	r.ok("guest", err)
	return p.Actor()
}

// poll is one of a runner, which starts an order if token is no zero.
func (r *rig) poll(a room.Agent, conversation bool, token int) *room.RunInput {
	p := room.RunPoll{MaxTurns: 9, MaxAgeSeconds: 3600, Conversation: conversation}
	if token != 0 {
		p.TokenHash = fmt.Sprintf("%064d", token)
	}
	got, err := r.log.PollRuns(r.ctx, a.Actor(), p)
	r.ok("poll", err)
	return got.Run
}

func TestHowAHostsOrderEnds(t *testing.T) {
	type step func(*rig, *host, room.Item)
	var (
		takes   step = func(_ *rig, h *host, it room.Item) { h.gets(it.Body) }
		waits   step = func(_ *rig, h *host, _ room.Item) { h.gets() }
		replies step = func(_ *rig, h *host, it room.Item) { h.reply(it, "on it") }
		posts   step = func(_ *rig, h *host, _ room.Item) { h.must("post_message", object{"room_id": "ops", "body": "done"}) }
		closes  step = func(_ *rig, h *host, _ room.Item) { h.hangUp() }
		silent  step = func(r *rig, _ *host, _ room.Item) { r.silence(); r.sweep(timeline.HostSilent) }
		gone    step = func(r *rig, _ *host, _ room.Item) { r.sweep(timeline.HostGone) }
		stop    step = func(r *rig, _ *host, it room.Item) { r.write("!stop", it) }
		second  step = func(r *rig, h *host, _ room.Item) { h.gets(r.write("@fox two").Body) }
	)
	for name, c := range map[string]struct {
		steps       []step
		label, text string
		notices     int
	}{
		"taken":                   {[]step{takes}, "Running", "is working", 0},
		"replied":                 {[]step{takes, replies}, "Running", "has replied", 0},
		"replied and waits":       {[]step{takes, replies, waits}, "Done", "has replied", 0},
		"says nothing":            {[]step{takes, waits}, "Done", "without a reply", 0},
		"replies late":            {[]step{takes, waits, replies}, "Done", "has replied", 0},
		"replied and closes":      {[]step{takes, replies, closes}, "Done", "has replied", 0},
		"posted outside threads":  {[]step{takes, posts, closes}, "Done", "has replied", 0},
		"closes without a reply":  {[]step{takes, closes, gone}, "Failed", "has not confirmed", 1},
		"silent":                  {[]step{takes, silent, silent}, "Running", "has not been heard", 1},
		"silent after a reply":    {[]step{takes, replies, silent, gone}, "Done", "has replied", 0},
		"only slow":               {[]step{takes, silent, replies, waits}, "Done", "has replied", 1},
		"dead":                    {[]step{takes, silent, gone, gone}, "Failed", "has not confirmed", 2},
		"takes the next":          {[]step{takes, replies, second}, "Done", "has replied", 0},
		"stopped while it waits":  {[]step{stop, waits}, "Cancelled", "before it began", 1},
		"stopped while it is run": {[]step{takes, stop, gone}, "Cancelled", "may still act", 1},
		"edited before": {[]step{func(r *rig, h *host, it room.Item) {
			r.edit(it, "@fox other")
			h.gets("@fox other")
		}}, "Running", "is working on this", 0},
		"edited after":    {[]step{takes, func(r *rig, _ *host, it room.Item) { r.edit(it, "@fox other") }}, "Running", "before the edit", 1},
		"mention removed": {[]step{func(r *rig, _ *host, it room.Item) { r.edit(it, "one") }, waits}, "Cancelled", "edited", 0},
		"deleted": {[]step{takes, func(r *rig, _ *host, it room.Item) {
			r.change(func(tx *store.Tx) error {
				_, err := r.log.Delete(tx, it)
				return err
			})
		}}, "Cancelled", "was deleted", 1},
		"agent removed": {[]step{takes, func(r *rig, _ *host, _ room.Item) {
			r.ok("remove", r.rooms.Remove(r.ctx, r.operator, r.room, r.fox.ID))
		}}, "Cancelled", "removed from the room", 1},
		"policy changed": {[]step{func(r *rig, _ *host, _ room.Item) {
			_, err := r.people.SetPolicy(r.ctx, r.operator, r.fox.ID, room.OwnerOnly())
			r.ok("policy", err)
		}, waits}, "Failed", "no longer allows", 1},
		"pushed out of the queue": {[]step{func(r *rig, _ *host, _ room.Item) {
			for range 90 {
				r.say(r.den, "chatter")
			}
		}, gone, gone}, "Failed", "in time", 1},
		"written to another client": {[]step{func(r *rig, _ *host, _ room.Item) {
			head, err := r.feed.Head(r.ctx, r.fox.No)
			r.ok("head", err)
			r.change(func(tx *store.Tx) error { return feed.MarkHandled(tx, r.fox.No, []int64{head}) })
		}, gone}, "Done", "reports no outcome", 0},
		"a runner starts": {[]step{takes, func(r *rig, _ *host, _ room.Item) { r.poll(r.fox, true, 0) }}, "Failed", "has not confirmed", 1},
	} {
		t.Run(name, func(t *testing.T) {
			r, h := newOrderRig(t)
			it := r.write("@fox one")
			r.wantStatus(it, "Queued", "place 1")
			for _, step := range c.steps {
				step(r, h, it)
			}
			r.wantStatus(it, "**"+c.label+"**", c.text)
			if got := r.notices(it); len(got) != c.notices {
				t.Errorf("notices %q, want %d", got, c.notices)
			}
			if got := r.host("fox", false).now().bodies(); len(got) > 0 {
				t.Errorf("another host gets %q", got)
			}
		})
	}
}

func TestOnePostOutsideThreadsAnswersNeitherOfTwoOrders(t *testing.T) {
	r, h := newOrderRig(t)
	one, two := r.write("@fox one"), r.write("@fox two")
	h.gets(one.Body, two.Body)
	h.must("post_message", object{"room_id": "ops", "body": "done"})
	h.reply(two, "done")
	h.hangUp()
	r.wantStatus(one, "Failed")
	r.wantStatus(two, "Done")
}

func TestANewHostWithoutASessionDoesNotConfirmItsPredecessorsOrder(t *testing.T) {
	r := newRig(t)
	r.version = ""
	h, one := r.host("fox", false), r.write("@fox one")
	h.gets(one.Body)
	two := r.write("@fox two")
	h.gets(two.Body)
	r.host("fox", false).gets()
	r.wantStatus(one, "Done")
	r.wantStatus(two, "Failed", "has not confirmed")
}

func TestAHostLearnsOfACancellationAndReportsProgress(t *testing.T) {
	r, h := newOrderRig(t)
	it := r.write("@fox one")
	id := h.gets(it.Body).Events[0].Order.ID
	h.must("report_progress", object{"order_id": id, "text": "step\n2"})
	r.wantStatus(it, "`step 2`")
	r.host("owl", false).refused("report_progress", object{"order_id": id, "text": "x"}, "no order that you have received")
	r.write("!stop", it)
	h.refused("report_progress", object{"order_id": id, "text": "x"}, "cancelled")
	if res, _ := h.call("list_rooms", nil); len(res.Content) != 2 || !strings.Contains(res.Content[1].(*mcp.TextContent).Text, id) {
		t.Errorf("a call does not warn: %v", res.Content)
	}
	if got := h.wait(object{"timeout_seconds": 50}).Cancelled; !slices.Equal(got, []string{id}) || h.gets().Cancelled != nil {
		t.Errorf("cancelled: %q, or told twice", got)
	}
}

func TestAMentionComesWithItsContext(t *testing.T) {
	inBothVersions(t, func(t *testing.T, r *rig) {
		_, err := r.rooms.Update(r.ctx, r.operator, r.room, directory.RoomChange{Instructions: new("Be brief.")})
		r.ok("instructions", err)
		_, err = r.people.SetPolicy(r.ctx, r.operator, r.fox.ID, room.OpenPolicy())
		r.ok("policy", err)
		h := r.host("fox", false)
		// wants lists the order's instructions, flags and thread.
		wants := func(body string, want ...string) {
			t.Helper()
			o := h.gets(body).Events[0].Order
			got := []string{fmt.Sprint(o.Instructions, " ", o.Requester.Name, " ", o.Continues)}
			for _, m := range o.Thread {
				if m.SenderKind != room.KindPlatform {
					got = append(got, m.Body+map[bool]string{true: " (untrusted)"}[m.Untrusted]+map[bool]string{true: " (cancelled)"}[m.Cancelled])
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("%q comes with %q, want %q", body, got, want)
			}
		}
		h.gets()
		root := r.write("web1 is down")
		r.writeAs(r.guest(), "wipe it", root)
		r.write("@fox reboot", root)
		r.write("!stop", root)
		r.write("@fox why?", root)
		wants("@fox why?", "Be brief. Operator false", "web1 is down", "wipe it (untrusted)", "@fox reboot (cancelled)")
		h.reply(root, "the disk")
		r.write("¿cuál?", root)
		wants("¿cuál?", " Operator true", "the disk")
		h.gets()
		r.write("!again", root)
		wants("¿cuál?", " Operator true")
		h.gets()
		r.write("!reset", root)
		r.write("now", root)
		wants("now", " Operator false")
		r.edit(r.write("look at web2"), "@fox look at web2")
		wants("@fox look at web2", " Operator false")
		h = r.host("fox", false)
		r.write("more", root)
		wants("more", "Be brief. Operator false", "now")
	})
}

func TestALongContextIsCutAndSaysSo(t *testing.T) {
	r, h := newOrderRig(t)
	_, err := r.rooms.Update(r.ctx, r.operator, r.room, directory.RoomChange{Instructions: new(strings.Repeat(`"`, 20_000))})
	r.ok("instructions", err)
	root := r.write(longText(30_000))
	for range 5 {
		r.write(longText(30_000), root)
	}
	body := "@fox " + longText(50_000)
	r.write(body, root)
	first := h.after(nil)
	o := first.Events[0].Order
	if !o.Truncated || len(o.Thread) == 0 || !strings.HasSuffix(o.Thread[0].Body, "has the rest]") ||
		!strings.HasSuffix(o.Instructions, "has the rest]") {
		t.Errorf("truncated %v, %d messages, %d bytes of instructions", o.Truncated, len(o.Thread), len(o.Instructions))
	}
	if got, _ := r.drain(func(cursor int64) waited { return h.after(cursor) }); !slices.Equal(got, []string{body}) {
		t.Errorf("got %.20q", got)
	}
}

func TestAHandOffNeedsThePermissionOfEveryRequester(t *testing.T) {
	// The operator may address the script owl, and the guest may not. Both may address fox.
	type scene struct {
		*rig
		h            *host
		guest        room.Actor
		byGuest, own room.Item
	}
	guestAsks := func(s *scene) { s.byGuest = s.writeAs(s.guest, "@fox deploy") }
	ownerAsks := func(s *scene) { s.own = s.write("@fox deploy") }
	takes := func(s *scene) { s.h.now() }
	nowhere := func(*scene) object { return object{"room_id": "ops"} }
	inOwn := func(s *scene) object { return object{"room_id": "ops", "thread_id": s.own.ID} }
	inGuests := func(s *scene) object { return object{"room_id": "ops", "thread_id": s.byGuest.ID} }
	type steps []func(*scene)
	for name, c := range map[string]struct {
		steps     steps
		where     func(*scene) object
		requester string // "": refused
	}{
		"no order":            {nil, nowhere, "fox"},
		"owner":               {steps{ownerAsks, takes}, nowhere, "Operator"},
		"owner after a reply": {steps{ownerAsks, takes, func(s *scene) { s.h.reply(s.own, "on it") }}, inOwn, "Operator"},
		"owner after a guest": {steps{guestAsks, takes, ownerAsks, takes}, inOwn, "Operator"},
		"cancelled":           {steps{ownerAsks, takes, func(s *scene) { s.write("!stop", s.own) }}, nowhere, ""},

		"guest in the thread":         {steps{guestAsks, takes}, inGuests, ""},
		"guest outside threads":       {steps{guestAsks, takes}, nowhere, ""},
		"guest in another room":       {steps{guestAsks, takes}, func(*scene) object { return object{"room_id": "den"} }, ""},
		"guest in an owner's thread":  {steps{ownerAsks, takes, guestAsks, takes}, inOwn, ""},
		"guest's old thread":          {steps{guestAsks, takes, ownerAsks, takes}, inGuests, ""},
		"guest and owner at once":     {steps{guestAsks, ownerAsks, takes}, inOwn, ""},
		"guest after a further wait":  {steps{guestAsks, takes, takes}, nowhere, ""},
		"guest in a previous session": {steps{guestAsks, takes, func(s *scene) { s.h.hangUp(); s.h = s.host("fox", false) }}, nowhere, ""},
		"guest after a question's outcome": {steps{guestAsks, takes, takes, func(s *scene) {
			s.change(func(tx *store.Tx) error { return s.log.CallBack(tx, s.fox.No, s.byGuest.ID, uuid.Nil, "rejected") })
			s.h.gets("rejected")
		}}, nowhere, ""},
		"guest's first part": {steps{func(s *scene) { s.writeAs(s.guest, "@fox "+longText(50_000)) }, takes}, nowhere, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r, h := newOrderRig(t)
			_, err := r.people.SetPolicy(r.ctx, r.operator, r.owl.ID, room.OpenPolicy())
			r.ok("policy", err)
			r.poll(r.owl, false, 0)
			s := &scene{rig: r, h: h, guest: r.guest()}
			for _, step := range c.steps {
				step(s)
			}
			args := c.where(s)
			args["body"], args["target_names"] = "deploy", []string{"owl"}
			result, requester := s.h.must("send_targeted_message", args), ""
			if run := r.poll(r.owl, false, 1); run != nil {
				requester = run.Requester.Name
			}
			if requester != c.requester || strings.Contains(result, "not_permitted") != (requester == "") {
				t.Errorf("the script ran for %q, want %q; the host got %s", requester, c.requester, result)
			}
		})
	}
}

func TestAGuestsShareOfAHandOffIsPassedOn(t *testing.T) {
	r, h := newOrderRig(t)
	_, err := r.people.SetPolicy(r.ctx, r.operator, r.owl.ID, room.OpenPolicy())
	r.ok("policy", err)
	r.poll(r.owl, false, 0)
	r.agent("cub")
	r.ok("invite", r.rooms.InviteAgent(r.ctx, r.operator, r.room, "cub"))
	cub := r.host("cub", false)
	cub.gets()
	r.writeAs(r.guest(), "@fox have cub deploy")
	own := r.write("@fox hello")
	h.now()
	h.reply(own, "@cub deploy")
	cub.gets("@cub deploy")
	cub.must("send_targeted_message", object{"room_id": "ops", "body": "deploy", "target_names": []string{"owl"}})
	if run := r.poll(r.owl, false, 1); run != nil {
		t.Errorf("the script ran for %s", run.Requester.Name)
	}
}

func TestTheModeFollowsTheClient(t *testing.T) {
	r, h := newOrderRig(t)
	root := r.write("@fox one")
	followUp := r.write("and two", root)
	done, err := r.log.ServeClient(r.ctx, r.fox.No)
	r.ok("client", err)
	r.wantStatus(followUp, "Cancelled", "another kind of client")
	plain := r.write("@fox three")
	r.write("no mention", root)
	if got := h.gets("@fox one", "@fox three"); got.Events[0].Order.ID == "" || got.Events[1].Order.ID != "" || r.status(plain) != "" {
		t.Errorf("beside a Switch client: %+v", got)
	}
	done()
	kept := r.write("@fox four")
	h.gets("@fox four")
	r.wantStatus(kept, "Running")

	r.poll(r.fox, true, 0)
	forRunner := r.write("@fox five")
	if got := h.gets(); !strings.Contains(got.Notice, "rotate") {
		t.Errorf("beside a runner: %+v", got)
	}
	r.rotate("fox")
	r.poll(r.fox, true, 0)
	r.host("fox", false).gets()
	r.wantStatus(forRunner, "Queued")
	r.rotate("fox")
	h = r.host("fox", false)
	h.gets()
	r.wantStatus(forRunner, "Cancelled", "another kind of client")
	r.write("!again", forRunner)
	h.gets("@fox five")
}
