package bridge_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/room/bridge/chat"
)

func TestChangingAnOrderThatAClientHasSaysSo(t *testing.T) {
	for name, change := range map[string]func(r *rig, id string){
		"edited":  func(r *rig, id string) { r.edit("ann", id, "@helper deploy staging") },
		"deleted": func(r *rig, id string) { r.remove("ann", id) },
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.withoutRunner()
				order := r.write("ann", "@helper deploy prod")
				r.want(r.newClient().mentions(), "deploy prod")
				change(r, order)
				r.want(r.notices("already received"), "may still act on")
			})
		})
	}
}

func TestEditingAnOrderThatNoClientHasNeedsNoNotice(t *testing.T) {
	scenario(t, func(r *rig) {
		r.withoutRunner()
		r.edit("ann", r.write("ann", "@helper deploy prod"), "@helper deploy staging")
		r.want(r.newClient().mentions(), "deploy staging")
		r.want(r.notices("already received"))
	})
}

func TestAMentionThatAnEditAddedCanBeTakenBack(t *testing.T) {
	for name, takeBack := range map[string]func(r *rig, id string){
		"by a bare stop": func(r *rig, _ string) { r.write("ann", "!stop") },
		"by a deletion":  func(r *rig, id string) { r.remove("ann", id) },
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.withoutRunner()
				order := r.write("ann", "@hepler deploy prod")
				r.edit("ann", order, "@helper deploy prod")
				takeBack(r, order)
				r.want(r.newClient().mentions())
			})
		})
	}
}

func TestAMentionThatAnEditAddedExpiresWithANotice(t *testing.T) {
	scenario(t, func(r *rig) {
		r.withoutRunner()
		r.edit("ann", r.write("ann", "@hepler deploy prod"), "@helper deploy prod")
		pass(r.feed.RetainedAge() + time.Minute)
		must(r.feed.Sweep(ctx))
		r.want(r.notices("in time"), "helper did not get to this message in time")
	})
}

func TestAnEditIntoAStopSaysThatItStopsNothing(t *testing.T) {
	for _, typo := range []string{"!stpo", "stop"} {
		t.Run(typo, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.link("ann", r.ann)
				order := r.write("ann", "@helper deploy prod")
				r.edit("ann", r.event("ann", chat.Event{ThreadID: order, Text: typo}), "!stop")
				r.want(r.saidInChannel("stops nothing"), "Send it as a new message")
			})
		})
	}
}

func TestQuotingAnOrderDoesNotRunItAgain(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.write("ann", "> @helper restart db\n\nwho asked for this?")
		r.write("ann", "> the disk is full\n\n@helper look at that")
		r.want(r.startRuns(), "look at that")
	})
}

func TestEditingAStoppedOrderSaysThatItStaysStopped(t *testing.T) {
	for name, prepare := range map[string]func(*rig){
		"runner": func(r *rig) { r.link("ann", r.ann) },
		"client": (*rig).withoutRunner,
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				prepare(r)
				order := r.write("ann", "@helper restart db")
				r.edit("ann", order, "@helper restart db1")
				r.want(r.saidInChannel("No agent starts"))
				r.event("ann", chat.Event{ThreadID: order, Text: "!stop"})
				r.edit("ann", order, "@helper restart db2")
				r.want(r.saidInChannel("No agent starts"), "ask again in a new message")
			})
		})
	}
}

func TestABareStopInABacklogWithdrawsEarlierOrdersToo(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.write("ann", "@helper deploy web1")
		r.write("ann", "@helper deploy web2")
		r.deliver(chat.Batch{Events: []chat.Event{aged(time.Minute, posted("m3", "@helper deploy web3")), posted("m4", "!stop")}})
		r.want(r.notices("2 queued"), "helper will not start on 2 queued orders")
		r.want(r.startRuns())
	})
}

func TestRemovingAnAgentSaysWhatItLeavesUndone(t *testing.T) {
	for name, prepare := range map[string]func(*rig){
		"runner": func(r *rig) { r.link("ann", r.ann) },
		"client": (*rig).withoutRunner,
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				prepare(r)
				r.write("ann", "@helper renew certs")
				ok(r.rooms.Remove(ctx, r.admin, r.room.ID, r.helper.ID))
				r.want(r.notices("removed from the room"), "helper did not")
			})
		})
	}
}

func (r *rig) saidInChannel(text string) []string {
	return slices.DeleteFunc(r.inChannel(), func(line string) bool { return !strings.Contains(line, text) })
}

func TestStopFromTheChannelTakesANameWithoutAt(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.write("ann", "@helper deploy web1")
		r.write("ann", "!stop helper")
		r.want(r.inChannel(), "helper will not start on 1 queued order")
	})
}
