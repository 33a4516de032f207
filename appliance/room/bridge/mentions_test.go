package bridge_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/feed"
)

// withoutRunner makes helper an agent whose clients read its events, and links Ann's account.
func (r *rig) withoutRunner() {
	r.setMode(room.ModeClient)
	r.link("ann", r.ann)
}

func TestABrokenPairEndsHeldRuns(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.write("ann", "@helper drop table orders")
		r.say(r.bob, "@helper from the console")
		r.deliver(chat.Batch{Broken: "the account was kicked"})
		r.want(r.startRuns(), "from the console")
		r.want(r.notices("did not start"), "helper did not start on this message: the channel was disconnected")
	})
}

func TestLosingTheChannelWithdrawsItsMentions(t *testing.T) {
	for name, lose := range map[string]func(*rig){
		"broken": func(r *rig) { r.deliver(chat.Batch{Broken: "the account was kicked"}) },
		"unpaired": func(r *rig) {
			r.enable(false)
			ok(r.Unpair(ctx, r.admin, r.id, r.room.ID))
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.withoutRunner()
				r.write("ann", "@helper delivered")
				r.connections.Handled(r.helper.No, must(r.feed.Head(ctx, r.helper.No)))
				root := r.write("ann", "@helper drop table orders")
				r.event("ann", chat.Event{ThreadID: root, Text: "@helper and users"})
				r.say(r.bob, "@helper from the console")
				lose(r)
				r.want(r.addressed(), "delivered", "from the console")
				r.want(r.notices("did not get"), "helper did not get this message")
			})
		})
	}
}

func TestAStopTypedWhileTheBridgeWasDisabledWithdrawsMentions(t *testing.T) {
	for name, c := range map[string]struct {
		account, text string
		inThread      bool
		left          []string
	}{
		"in the thread":     {"ann", "!stop", true, []string{"count orders", "from the console"}},
		"outside a thread":  {"ann", "!stop", false, []string{"from the console"}},
		"for another agent": {"ann", "!stop @other", true, []string{"drop table orders", "count orders", "from the console"}},
		"by a guest":        {"eve", "!stop", true, []string{"drop table orders", "count orders", "from the console"}},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.withoutRunner()
				order := r.write("ann", "@helper drop table orders")
				r.write("ann", "@helper count orders")
				r.enable(false)
				stop := chat.Event{Text: c.text}
				if c.inThread {
					stop.ThreadID = order
				}
				r.event(c.account, stop)
				r.say(r.ann, "@helper from the console")
				r.enable(true)
				r.want(r.addressed(), c.left...)
				r.want(r.notices("withdrew"), slices.Repeat([]string{"Ann Lee withdrew 1 queued message"}, 3-len(c.left))...)
			})
		})
	}
}

// client reads helper's events as a stream does: at once, and then whenever it is woken.
type client struct {
	r      *rig
	reader *feed.Reader
	woken  atomic.Bool
	cursor int64
}

func (r *rig) newClient() *client {
	c := &client{r: r}
	c.woken.Store(true)
	c.reader = r.feed.NewReader(r.helper.No, func() { c.woken.Store(true) })
	r.t.Cleanup(c.reader.Close)
	return c
}

// mentions returns the data of the new events that address the agent.
func (c *client) mentions() (got []string) {
	synctest.Wait()
	for more := c.woken.Swap(false); more; {
		page := must(c.reader.Next(ctx, c.cursor, 100))
		for _, e := range page.Events {
			if c.cursor++; e.Sequence != c.cursor {
				c.r.t.Fatalf("got event %d, want %d", e.Sequence, c.cursor)
			}
			if e.IsMention() {
				c.r.connections.Handled(c.r.helper.No, e.Sequence)
				got = append(got, string(e.AppendData(nil, nil)))
			}
		}
		if more = len(page.Events) > 0; !more {
			c.cursor = page.Head
		}
	}
	return got
}

func (r *rig) setDown(down bool) {
	r.outside.set(func() { r.outside.down = down })
	synctest.Wait()
}

func TestAMentionWaitsUntilItsBridgeHasCaughtUp(t *testing.T) {
	for name, outage := range map[string]func(*rig){
		"of the service": func(r *rig) { r.setDown(true) },
		"of the server": func(r *rig) {
			r.stop()
			ok(r.Start(ctx, "first"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.withoutRunner()
				r.say(r.bob, "@helper from the console")
				edited := r.write("ann", "@helper drop table orders")
				deleted := r.write("ann", "@helper drop table users")
				stopped := r.write("ann", "@helper drop table items")
				outage(r)
				r.edit("ann", edited, "@helper count orders")
				r.remove("ann", deleted)
				r.event("ann", chat.Event{ThreadID: stopped, Text: "!stop"})
				c := r.newClient()
				r.want(c.mentions(), "from the console")
				r.stop()
				r.setDown(false)
				r.start("first")
				r.want(c.mentions(), "count orders", room.DeletedBody)
				pass(time.Minute)
				r.want(r.notices("did not get"))
			})
		})
	}
}

func TestAMentionThatAnEditAddedWaitsForItsBridgeToo(t *testing.T) {
	for name, inThread := range map[string]bool{"at the top": false, "in a thread": true} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.withoutRunner()
				order := chat.Event{Text: "drop table orders"}
				if inThread {
					order.ThreadID = r.write("ann", "about the database")
				}
				r.edit("ann", r.event("ann", order), "@helper drop table orders")
				r.setDown(true)
				c := r.newClient()
				r.want(c.mentions())
				pass(time.Minute)
				r.want(c.mentions())
				r.want(r.notices("did not get"), "helper did not get this message")
			})
		})
	}
}

func TestCatchingUpWakesAClientThatWaits(t *testing.T) {
	scenario(t, func(r *rig) {
		r.withoutRunner()
		r.write("ann", "@helper count orders")
		r.setDown(true)
		c := r.newClient()
		r.want(c.mentions())
		r.setDown(false)
		pass(2 * time.Second)
		r.want(c.mentions(), "count orders")
	})
}

func TestADeadBridgeDelaysOtherEventsOnlyBriefly(t *testing.T) {
	for name, outage := range map[string]func(*rig){
		"failing":  func(r *rig) { r.setDown(true) },
		"disabled": func(r *rig) { r.enable(false) },
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.withoutRunner()
				r.write("ann", "@helper drop table orders")
				outage(r)
				r.say(r.bob, "@helper from the console")
				pass(time.Minute) // the wait begins when a client asks
				c := r.newClient()
				r.want(c.mentions())
				pass(9 * time.Second)
				r.want(c.mentions())
				pass(time.Second)
				r.want(c.mentions(), "from the console")
				r.want(r.notices("did not get"), "helper did not get this message: the bridge had not caught up")
			})
		})
	}
}

func TestADeadBridgeEndsTheOrderThatAnMCPHostWaitsFor(t *testing.T) {
	scenario(t, func(r *rig) {
		r.setMode(room.ModeMCP)
		r.link("ann", r.ann)
		r.write("ann", "@helper drop table orders")
		r.setDown(true)
		r.say(r.bob, "@helper from the console")
		c := r.newClient()
		r.want(c.mentions())
		pass(10 * time.Second)
		r.want(c.mentions(), "from the console")
		r.want(r.notices("had not caught up"), "helper did not start on this message: the bridge had not caught up")
		r.want(r.column(`SELECT state FROM room_orders ORDER BY order_no`), "failed", "queued")
	})
}

func TestADeadBridgeHoldsBackNothingElse(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(r *rig, id string)
		want    string
	}{
		"delivered before": {func(r *rig, _ string) { r.newClient().mentions() }, "count orders"},
		"deleted":          {func(r *rig, id string) { r.remove("ann", id) }, room.DeletedBody},
		"for a runner":     {func(r *rig, _ string) { r.setMode(room.ModeScript) }, "count orders"},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.withoutRunner()
				c.prepare(r, r.write("ann", "@helper count orders"))
				r.setDown(true)
				r.want(r.newClient().mentions(), c.want)
			})
		})
	}
}
