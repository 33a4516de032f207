package bridge_test

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/room/timeline"
)

func TestAnIncidentThatJoinsAThreadIsQuiet(t *testing.T) {
	scenario(t, func(r *rig) {
		r.alert(timeline.Notification{Topic: "failure", Headline: "Task failed"})
		r.alert(timeline.Notification{Topic: "first", Joins: "failure", Headline: "surge", InChannel: true})
		pass(time.Hour)
		r.alert(timeline.Notification{Topic: "second", Joins: "failure", Headline: "surge by itself", InChannel: true})
		r.alert(timeline.Notification{Topic: "failure", Headline: "Task failed again"})
		r.alert(timeline.Notification{Topic: "third", Joins: "failure", Headline: "surge again", InChannel: true})
		r.want(r.inChannel(), "<>", "<0>", "<>", "<0>", "<0>")
		r.want(r.pushed(), "Task failed", "by itself", "failed again")
		if posts := r.outside.sent(); posts[1].InChannel || !posts[4].InChannel {
			t.Errorf("only a reply in an old thread belongs in the channel: %+v", posts)
		}
	})
}

func TestARepairedPairIsNotToldThatItHasStopped(t *testing.T) {
	scenario(t, func(r *rig) {
		r.repairAfter()
		r.want(r.notices("The bridge to Chat stopped"), "until an admin pairs the room again")
		if channel := strings.Join(r.inChannel(), "\n"); strings.Contains(channel, "Chat stopped") || !strings.Contains(channel, "repaired") {
			t.Error(channel)
		}
	})
}
