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
				r.want(slices.DeleteFunc(r.inChannel(), func(line string) bool { return !strings.Contains(line, "stops nothing") }), "Send it as a new message")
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
