package bridge_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// answerRuns answers each waiting question with "done", and returns the questions.
func (r *rig) answerRuns() (questions []string) {
	for {
		poll := room.RunPoll{TokenHash: secret.RoomKeyHash(uuid.NewString()), MaxTurns: 1, MaxAgeSeconds: 3600}
		run := must(r.o.Timeline.PollRuns(ctx, r.helper, poll)).Run
		if run == nil {
			return questions
		}
		questions = append(questions, run.Message.Body)
		r.post(timeline.Draft{Actor: r.helper, ThreadID: run.ThreadID.String(), Body: "done", RunID: run.ID})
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

func TestColleaguesCanTalkInAnAgentsThread(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.link("bob", r.bob)
		root := r.write("ann", "@helper first question")
		r.want(r.answerRuns(), "first question")
		r.event("bob", chat.Event{ThreadID: root, Text: "can somebody look at this?"})
		r.event("bob", chat.Event{ThreadID: root, Text: "never mind, on it"})
		r.event("gus", chat.Event{ThreadID: root, Text: "interesting, thanks all"})
		r.want(r.answerRuns())
		r.want(r.inChannel(), "done", "To ask it, mention `@helper`. <"+root)
		r.want(r.pushed(), "done")

		r.event("ann", chat.Event{ThreadID: root, Text: "@helper and the second?"})
		r.want(r.answerRuns(), "second")
		r.event("bob", chat.Event{ThreadID: root, RepliesTo: r.postID("done"), Text: "why?"})
		r.want(r.answerRuns(), "why?")
		r.event("bob", chat.Event{ThreadID: root, Text: "and when?"})
		r.want(r.answerRuns(), "when?")
	})
}

func TestABystandersObjectionLearnsHowToStop(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.link("bob", r.bob)
		root := r.write("ann", "@helper drop the db")
		r.want(r.startRuns(), "drop")
		r.event("bob", chat.Event{ThreadID: root, Text: "wait, don't"})
		r.want(r.pushed(), "To stop it, reply `!stop`.")
	})
}

func TestUnderAnAlertOnlyRetryNeedsNoMention(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("bob", r.bob)
		r.alert(timeline.Notification{Headline: "Task failed", Mention: r.helper.ID})
		r.want(r.answerRuns(), "Task failed")
		root := r.postID("Task failed")
		r.event("bob", chat.Event{ThreadID: root, RepliesTo: root, Text: "looking into it"})
		r.want(r.answerRuns())
		r.event("gus", chat.Event{ThreadID: root, Text: "retry"})
		r.want(r.pushed(), "Task failed", "done", "you are a guest")
		r.event("bob", chat.Event{ThreadID: root, Text: "Retry"})
		r.want(r.answerRuns(), "Retry")
	})
}
