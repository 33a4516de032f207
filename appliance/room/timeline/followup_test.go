package timeline_test

import (
	"testing"
	"time"

	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
)

const (
	annMissed = "bot did not get Ann's message"
	benMissed = "bot did not get Ben's message"
)

// answeredThread starts a thread in which bot has answered Ann.
func (r *runRig) answeredThread() *room.RunInput {
	r.t.Helper()
	run := r.ask(r.ann, "@bot is web up?")
	r.post(r.replyOf(run))
	return run
}

func TestUnclearFollowUpGetsANoticeAndNoRun(t *testing.T) {
	r := newRunRig(t)
	r.person("Carol")
	run := r.answeredThread()
	for _, body := range []string{"restart web and tell @ben", "restart web, cc @carol", "restart web and tell @bne", "tell @everyone"} {
		d := timeline.Draft{Actor: r.ann, RoomID: r.in.ID, ThreadID: run.ThreadID.String(), Body: body, RequestID: body}
		const notice = annMissed + ", because it mentions somebody else. If it is for bot, send it again with `@bot`."
		r.answered(r.post(d), notice)
		r.answered(r.post(d), notice)
		r.next("")
	}
	r.notices(4, annMissed)
	r.answered(r.follow(run, r.ann, "@bot restart web and tell @ben"))
	r.next("@bot restart web and tell @ben")
}

func TestReplyToAColleagueGetsNoNotice(t *testing.T) {
	r := newRunRig(t)
	run := r.answeredThread()
	for _, body := range []string{"@ben can you look at this?", "Ben, ask @carol"} {
		r.answered(r.follow(run, r.ann, body))
	}
	withoutAgent := &room.RunInput{ThreadID: r.say(r.in, r.ann, "lunch?").Item.ID}
	r.answered(r.follow(withoutAgent, r.ann, "are you coming, @ben?"))
	r.next("")
}

func TestPeopleWhoChatGetOneNoticeEach(t *testing.T) {
	r := newRunRig(t)
	run := r.answeredThread()
	r.answered(r.follow(run, r.ann, "what do you think, @ben?"), annMissed)
	r.answered(r.follow(run, r.ben, "looks fine, @ann"), benMissed)
	r.answered(r.follow(run, r.ann, "are you sure, @ben?"))
	r.answered(r.follow(run, r.ann, "it was slow, @ben"))
	r.answered(r.follow(run, r.ben, "yes, @ann"))

	r.follow(run, r.ann, "check again")
	r.post(r.replyOf(r.next("check again")))
	r.answered(r.follow(run, r.ben, "@ann see?"))
	r.answered(r.follow(run, r.ann, "restart web and tell @ben"), annMissed)

	r.answered(r.follow(run, r.ben, "@ann later"))
	r.clock.Advance(11 * time.Minute)
	r.answered(r.follow(run, r.ann, "restart db and tell @ben"), annMissed)
}

func TestUnclearFollowUpOfARefusedUserGivesTheReason(t *testing.T) {
	r := newRunRig(t)
	r.policy(r.bot, room.OwnerOnly())
	run := r.answeredThread()
	r.answered(r.follow(run, r.ben, "restart web and tell @ann"), benMissed+". Ben may not direct bot.")
	r.next("")
}
