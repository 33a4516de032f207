package bridge_test

import (
	"testing"

	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/timeline"
)

func TestAReplyAfterAColleaguesNeedsAMention(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.link("bob", r.bob)
		root := r.write("ann", "@helper deploy web")
		reply := func(account, text string) { r.event(account, chat.Event{ThreadID: root, Text: text}) }
		r.want(r.answerRuns(), "deploy web")
		reply("bob", "is that the new checkout?")
		for _, text := range []string{"yes", "ok", "great, thanks Bob", "retry"} {
			reply("ann", text)
		}
		r.want(r.answerRuns())
		r.want(r.inChannel(), "done", "replies of `Bob`", "replies of `Ann Lee`")
		r.want(r.pushed(), "done")

		reply("ann", "@helper deploy db")
		r.want(r.answerRuns(), "deploy db")
		reply("ann", "and the cache")
		r.want(r.answerRuns(), "and the cache")
		r.post(timeline.Draft{Actor: r.helper, ThreadID: r.last().ID.String(), Body: "Shall I go on?"})
		reply("bob", "hm")
		reply("ann", "looks good")
		r.want(r.answerRuns())
		r.want(r.inChannel()[3:], "done", "done", "go on?", "replies of `Ann Lee`")
	})
}

func TestAColleaguesReplyLeavesObjectionsAndStopsWorking(t *testing.T) {
	for text, notice := range map[string]string{"no, don't": "because they objected", "stop": "was stopped", "!stop": "was stopped"} {
		scenario(t, func(r *rig) {
			r.link("ann", r.ann)
			root := r.write("ann", "@helper deploy web")
			r.event("gus", chat.Event{ThreadID: root, Text: "is that wise?"})
			r.event("ann", chat.Event{ThreadID: root, Text: text})
			r.want(r.startRuns())
			r.want(r.inChannel(), notice)
		})
	}
}

func TestAColleaguesReplyLeavesDecisionsOnAnAlertWorking(t *testing.T) {
	for _, mentions := range []bool{true, false} {
		scenario(t, func(r *rig) {
			r.link("ann", r.ann)
			alert := timeline.Notification{Headline: "Task failed"}
			if mentions {
				alert.Mention = r.helper.ID
			}
			r.alert(alert)
			root := r.postID("Task failed")
			r.event("ann", chat.Event{ThreadID: root, Text: "@helper why?"})
			r.answerRuns()
			for _, text := range []string{"retry", "approve", "decline"} {
				r.event("gus", chat.Event{ThreadID: root, Text: "again?"})
				r.event("ann", chat.Event{ThreadID: root, Text: text})
				r.want(r.answerRuns(), text)
			}
		})
	}
}
