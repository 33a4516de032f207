package timeline_test

import (
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
)

const (
	needsMention  = "To run it again, mention `@bot`."
	nothingToStop = "bot has nothing running or queued here"
)

// finishAsScript ends a run as a program that has not read its input.
func (r *runRig) finishAsScript(run *room.RunInput) {
	r.t.Helper()
	d := r.replyOf(run)
	d.NeedsMention = true
	r.post(d)
}

func (r *runRig) finishWith(run *room.RunInput, body string) {
	r.t.Helper()
	d := r.replyOf(run)
	d.Body = body
	r.post(d)
}

func TestAScriptNeedsAMention(t *testing.T) {
	for _, channel := range []room.ChannelType{room.ChannelPublic, room.ChannelDirect} {
		t.Run(string(channel), func(t *testing.T) {
			r := newRunRig(t)
			r.in = r.room(channel, r.ann, r.bot)
			run := r.ask(r.ann, "@bot deploy")
			r.finishAsScript(run)
			r.answered(r.follow(run, r.ann, "thanks"))
			r.answered(r.follow(run, r.ann, "nice work, @bot"))
			r.answered(r.follow(run, r.ann, "that was fast"), needsMention)
			r.answered(r.follow(run, r.ann, "restart db"), needsMention)
			r.next("")
			r.addresses(r.bot, 1)

			r.follow(run, r.ann, "@bot again")
			r.finishAsScript(r.next("@bot again"))
			r.answered(r.follow(run, r.ann, "slower this time"), needsMention)

			// Its owner has replaced the program.
			r.follow(run, r.ann, "@bot hello")
			r.post(r.replyOf(r.next("@bot hello")))
			r.follow(run, r.ann, "go on")
			r.next("go on")
		})
	}
}

func TestAScriptNeedsNoMentionOutsideTheThreadsOfADirectChat(t *testing.T) {
	r := newRunRig(t)
	r.in = r.room(room.ChannelDirect, r.ann, r.bot)
	r.finishAsScript(r.ask(r.ann, "deploy"))
	r.answered(r.say(r.in, r.ann, "thanks!"))
	r.answered(r.say(r.in, r.ann, "stop"), nothingToStop)
	r.ask(r.ann, "again")
}

func TestRemarksDuringTheFirstRunOfAScriptStartNoOther(t *testing.T) {
	for name, finish := range map[string]func(*runRig, *room.RunInput){
		"with output": (*runRig).finishAsScript,
		"silent": func(r *runRig, run *room.RunInput) {
			testkit.NoError(r.t, r.log.FailRun(ctx, r.bot.No, room.RunReport{ID: run.ID, Reason: room.RunNoOutput, NeedsMention: true}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRunRig(t)
			run := r.ask(r.ann, "@bot deploy")
			r.follow(run, r.ann, "this takes a while")
			remark := r.follow(run, r.ben, "as usual").Item
			finish(r, run)
			r.next("")
			r.notices(2, needsMention)
			r.rewrite(&remark, "@bot as usual")
			r.next("@bot as usual")
		})
	}
}

func TestARunnerCanAskForMentionsWhenItStarts(t *testing.T) {
	r := newRunRig(t)
	run := r.answeredThread()
	r.follow(run, r.ann, "queued before")
	r.poll(room.RunPoll{Starting: true, NeedsMention: true})
	r.next("")
}

func TestAFailureSaysNothingAboutFollowUps(t *testing.T) {
	r := newRunRig(t)
	run := r.answeredThread()
	crashed := r.ask(r.ann, "@bot other")
	testkit.NoError(t, r.log.FailRun(ctx, r.bot.No, room.RunReport{ID: crashed.ID, Reason: room.RunFailed, NeedsMention: true}))
	r.follow(run, r.ann, "go on")
	r.next("go on")
}

func TestAFollowUpDoesNotRunInPlaceOfAWithdrawnOrder(t *testing.T) {
	r := newRunRig(t)
	r.next("")
	order := r.say(r.in, r.ann, "@bot deploy")
	r.replyTo(order, r.ann, "this takes a while")
	r.rewrite(&order.Item, "never mind")
	r.next("")
	r.notices(1, "follows up on a message that did not run")
}

func TestCourtesyStartsNoRun(t *testing.T) {
	r := newRunRig(t)
	run := r.answeredThread()
	for _, body := range []string{"thanks", "Thank you!", "thanks @bot", "@bot thx 🎉", "thanks, bot", "thanks @ben",
		"👍", "👍🏽 ❤️", ":+1:", "@bot 👍"} {
		r.answered(r.follow(run, r.ann, body))
		r.next("")
	}
	for _, body := range []string{"nice", "Looks good to me.", "LGTM, thanks"} {
		r.follow(run, r.ann, body)
		r.next("")
	}
	r.notices(1, "bot did not run for this remark")
	r.policy(r.bot, room.OwnerOnly())
	r.answered(r.follow(run, r.ben, "thanks"))
	r.addresses(r.bot, 1)
}

// ssh reads its input, so a script that deploys with it seems to take follow-ups.
func TestAnAcknowledgementRepeatsNoRun(t *testing.T) {
	for _, body := range []string{"ok", "OK!", "okay 👍", "k", "ok thanks", "Thanks, got it.", "ok great", "alright", "noted", "sounds good"} {
		t.Run(body, func(t *testing.T) {
			r := newRunRig(t)
			run := r.answeredThread()
			r.answered(r.follow(run, r.ann, body), "bot did not run for this remark")
			r.next("")
		})
	}
}

func TestInADirectChatAnAcknowledgementRunsAScriptOnlyAsAnAnswer(t *testing.T) {
	r := newRunRig(t)
	r.in = r.room(room.ChannelDirect, r.ann, r.bot)
	r.finishAsScript(r.ask(r.ann, "deploy"))
	r.answered(r.say(r.in, r.ann, "ok"), "bot did not run for this remark")
	r.next("")

	d := r.replyOf(r.ask(r.ann, "deploy db"))
	d.Body, d.NeedsMention = "Restart too?", true
	r.post(d)
	r.ask(r.ann, "ok")
}

func TestShortAnswersStillReachAnAgent(t *testing.T) {
	r := newRunRig(t)
	run := r.answeredThread()
	for _, body := range []string{"yes", "@bot ok", "ok, now db", "no", "2", "?", "@bot", "yes, thanks", "thanks, now db", "stop web", "don't stop", "`stop`"} {
		r.follow(run, r.ann, body)
		r.post(r.replyOf(r.next(body)))
	}
	for _, body := range []string{"looks good to me", "cancel", "ok", "ok, thanks"} {
		r.follow(run, r.ann, "plan it")
		r.finishWith(r.next("plan it"), "**Shall I go ahead or cancel?** It takes an hour.")
		r.follow(run, r.ann, body)
		r.post(r.replyOf(r.next(body)))
	}
	r.post(timeline.Draft{Actor: r.ann, RoomID: r.in.ID, ThreadID: run.ThreadID.String(), Body: "thanks", Attachments: []room.Attachment{{}}})
	r.next("thanks")
	r.ask(r.ann, "@bot 🚀")
}

func TestAPlainStopIsAStop(t *testing.T) {
	for _, body := range []string{"stop", "STOP!!", "Cancel.", "please abort", "stop it, please", "@bot stop", "cancel, @bot.", "**stop** 🛑",
		"stop the bot", "@bot stop the bot", "no, stop!", "@bot no, stop!", "stop, wrong branch", "Cancel! It is Friday.", "!cancel"} {
		t.Run(body, func(t *testing.T) {
			r := newRunRig(t)
			run := r.ask(r.ann, "@bot deploy")
			r.follow(run, r.ann, "and restart")
			stop := timeline.Draft{Actor: r.ann, RoomID: r.in.ID, ThreadID: run.ThreadID.String(), Body: body, RequestID: "once"}
			for range 2 {
				r.answered(r.post(stop), "bot was asked to stop by Ann")
			}
			if !r.hasEnded(run) {
				t.Fatal("the run goes on")
			}
			r.next("")
		})
	}
}

func TestAPlainStopStopsOnlyWhatItMeans(t *testing.T) {
	r := newRunRig(t)
	r.policy(r.bot, room.OwnerOnly())
	run := r.ask(r.ann, "@bot deploy")
	r.answered(r.follow(run, r.ann, "@ben stop"))
	r.answered(r.say(r.in, r.ben, "cancel"), "Only users who may address it, its owner and admins can stop it.")
	for _, body := range []string{"don't stop", "stop.sh is broken", "when it is done, stop", "Ben, stop"} {
		r.say(r.in, r.ann, body)
	}
	r.answered(r.follow(run, r.ben, "stop"), "Ben may not direct bot")
	if r.hasEnded(run) {
		t.Fatal("the run was stopped")
	}
	r.say(r.in, r.ann, "@bot stop")
	if !r.hasEnded(run) {
		t.Fatal("the run goes on")
	}
}

func TestAPlainStopOutsideAThreadStopsTheSendersOwnOrder(t *testing.T) {
	r := newRunRig(t)
	run := r.ask(r.ann, "@bot deploy")
	r.answered(r.say(r.in, r.ann, "stop"), "bot was asked to stop by Ann")
	if !r.hasEnded(run) {
		t.Fatal("the run goes on")
	}
}

func TestAnObjectionLearnsThatTheOrderIsStillOpen(t *testing.T) {
	r := newRunRig(t)
	r.poll(room.RunPoll{Starting: true, NeedsMention: true})
	run := r.ask(r.ann, "@bot deploy")
	r.answered(r.follow(run, r.ann, "wait, don't deploy!"), "is still running or queued**. To stop it, reply `!stop`.")
	r.finishAsScript(run)
	r.answered(r.follow(run, r.ann, "@bot stop, wrong branch"), nothingToStop)
	r.next("")
}

func TestAPlainStopWithNothingToStopStartsNoRun(t *testing.T) {
	r := newRunRig(t)
	r.next("")
	r.answered(r.say(r.in, r.ann, "@bot stop"), nothingToStop)
	r.answered(r.follow(r.answeredThread(), r.ann, "stop"), nothingToStop)
	r.next("")

	run := r.ask(r.ann, "@bot deploy")
	d := r.replyOf(run)
	d.Body, d.NeedsMention = "Deployed. Anything else?", true
	r.post(d)
	r.answered(r.follow(run, r.ann, "@bot cancel"), nothingToStop)
	edited := r.say(r.in, r.ann, "@bot deploy").Item
	r.rewrite(&edited, "@bot stop")
	r.next("")
}

func TestAPlainStopWithdrawsAMention(t *testing.T) {
	r := newRunRig(t)
	r.answered(r.replyTo(r.say(r.in, r.ann, "@peer work"), r.ann, "stop"), "Ann withdrew 1 queued message")
	r.addresses(r.peer, 0)

	// A client that has the mention and takes no commands can be reached only by a message.
	order := r.say(r.in, r.ann, "@peer work")
	r.presence.delivered = map[int64]bool{int64(len(r.events(r.peer))): true}
	r.answered(r.replyTo(order, r.ann, "@peer stop"))
	r.addresses(r.peer, 2)
}

func TestAnAddressStartsNoRun(t *testing.T) {
	r := newRunRig(t)
	for _, text := range []string{
		"I did ssh root@bot and it hangs",
		"ann@bot:~$ df -h",
		"see https://blog.test/@bot/why and blog.test/@bot",
		"see [this post](https://blog.test/?by=@bot)",
		"npm ERR! 404 @bot/cli not found",
	} {
		r.say(r.in, r.ann, text)
		r.next("")
	}
	for _, text := range []string{"(@bot) go", "ok,@bot go", "请@bot go", "@ann/@bot go", "@bot/@ann go", "@bot ssh root@bot"} {
		r.post(r.replyOf(r.ask(r.ann, text)))
	}
}

func TestAnObjectionStartsNoScript(t *testing.T) {
	const notAnOrder = "does not begin like an order"
	r := newRunRig(t)
	r.finishAsScript(r.ask(r.ann, "@bot deploy"))
	run := r.ask(r.ann, "@bot deploy again")
	for _, text := range []string{"@bot wait", "@bot don’t!", "@bot no not prod", "@bot, hold on"} {
		r.answered(r.follow(run, r.ann, text), "is still running or queued")
	}
	r.finishAsScript(run)
	r.answered(r.say(r.in, r.ann, "thanks @bot, that fixed it"), notAnOrder)
	r.answered(r.say(r.in, r.ann, "@bot do not deploy today"), notAnOrder)
	r.answered(r.say(r.in, r.ann, "@bot stop boting"), nothingToStop)
	r.next("")
	for _, text := range []string{"@bot notify", "@bot no-cache build", "@bot stop staging", "@bot do it"} {
		r.finishAsScript(r.ask(r.ann, text))
	}
}

func TestAnAgentThatTakesFollowUpsHearsAnObjection(t *testing.T) {
	r := newRunRig(t)
	r.post(r.replyOf(r.ask(r.ann, "@bot write a poem")))
	r.ask(r.ann, "@bot no, not that one")
}

const objected = "bot did not start on Ann's order, because they objected. To run it, send it again with `@bot`."

func TestAnObjectionWithdrawsAnOrderThatHasNotStarted(t *testing.T) {
	for _, text := range []string{"@bot don't run that", "no, don't", "wait", "@bot wait", "never mind, I did it by hand", "no, @ben says so"} {
		t.Run(text, func(t *testing.T) {
			r := newRunRig(t)
			r.poll(room.RunPoll{Starting: true, NeedsMention: true})
			order := r.say(r.in, r.ann, "@bot wipe")
			r.answered(r.replyTo(order, r.ann, text), objected)
			r.next("")
			r.replyTo(order, r.ann, "@bot wipe")
			r.next("@bot wipe")
		})
	}
}

func TestOnlyItsSendersObjectionWithdrawsAnOrder(t *testing.T) {
	r := newRunRig(t)
	r.poll(room.RunPoll{Starting: true, NeedsMention: true})
	order := r.say(r.in, r.ann, "@bot wipe")
	r.replyTo(order, r.ben, "no, don't")
	for _, text := range []string{"thanks, that helps", "@ben wait", "@peer don't", "nothing else"} {
		r.replyTo(order, r.ann, text)
	}
	r.say(r.in, r.ben, "no, don't")
	run := r.next("@bot wipe")

	r.follow(run, r.ann, "@bot and restart")
	r.answered(r.follow(run, r.ann, "wait"), objected, "is still running or queued", "peer did not start")
	r.finishAsScript(run)
	r.next("")
}

func TestAnObjectionNeedsNoThreadInADirectChat(t *testing.T) {
	r := newRunRig(t)
	r.in = r.room(room.ChannelDirect, r.ann, r.bot)
	r.poll(room.RunPoll{Starting: true, NeedsMention: true})
	r.say(r.in, r.ann, "wipe")
	r.answered(r.say(r.in, r.ann, "no, don't"), objected)
	r.next("")
}

func TestAnObjectionCountsOnceTheAgentTurnsOutToBeAScript(t *testing.T) {
	r := newRunRig(t)
	r.replyTo(r.say(r.in, r.ann, "@bot wipe"), r.ann, "no, don't")
	r.poll(room.RunPoll{Starting: true, NeedsMention: true})
	r.next("")
	r.notices(1, objected)
}

func TestAColleaguesPlainStopLearnsWhatGoesOn(t *testing.T) {
	r := newRunRig(t)
	run := r.ask(r.ann, "@bot deploy")
	for _, text := range []string{"stop", "STOP! wrong branch"} {
		r.answered(r.say(r.in, r.ben, text), "bot **is still running or queued** for Ann. "+stopHint)
	}
	r.answered(r.say(r.in, r.ben, "@ann stop"))
	if r.hasEnded(run) {
		t.Fatal("the run was stopped")
	}
	r.finishAsScript(run)
	r.answered(r.say(r.in, r.ben, "stop"))
}
