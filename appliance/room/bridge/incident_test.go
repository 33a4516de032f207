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

func TestASummaryBelowAnOpenProposalIsQuiet(t *testing.T) {
	scenario(t, func(r *rig) {
		r.alert(timeline.Notification{Topic: "failure", Headline: "Task failed", Mention: r.helper.ID})
		r.want(r.answerRuns(), "Task failed")
		r.exec(`INSERT INTO room_proposals (item_no, room_agent_no, agent_id, agent_name, epoch, expires_at, state, plan)
			VALUES (?, ?, ?, 'helper', 'first', 1, 'pending', '{}')`, r.last().No, r.helper.No, r.helper.ID)
		pass(5 * time.Minute)
		r.alert(timeline.Notification{Topic: "failure", Headline: "198 more", Mention: r.helper.ID})
		r.want(r.answerRuns(), "198 more")
		r.want(r.pushed(), "Task failed", "done")
		pass(time.Hour)
		r.alert(timeline.Notification{Topic: "failure", Headline: "5 more"})
		r.want(r.pushed(), "Task failed", "done", "5 more")
	})
}
