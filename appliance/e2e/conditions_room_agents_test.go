package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/condition"
	"signalbox/appliance/room"
	"signalbox/transport/sim/roomclient"
)

// newHostRig gives an agent the room plaza and an MCP host.
func newHostRig(r *conditionRig, bot roomclient.Config) *mentionRig {
	m := &mentionRig{t: r.t, s: r.Server, version: mcpWithSessions, bot: &bot, plaza: r.Room("plaza", bot).String()}
	m.host = m.connect(m.bot)
	return m
}

func TestAnAlwaysOnHostIsWatchedOnceItHasConnected(t *testing.T) {
	t.Parallel()
	r := &conditionRig{t: t, row: condition.RoomAgentOffline}
	r.start()
	r.Room("builds", r.AlwaysOnRoomAgent("poster"))
	m := newHostRig(r, r.AlwaysOnRoomAgent("bot"))
	m.gets()
	const opening = "opened room agent bot is offline"
	r.wantTitles(opening)
	r.repeat = func() { m.gets() }
	r.wantTitles(opening, "recovered Resolved: room agent bot is back")
}

func TestAHostThatWorksOnAMentionIsNotCalledDeaf(t *testing.T) {
	t.Parallel()
	r := &conditionRig{t: t, row: condition.RoomAgentDeaf}
	r.start()
	m := newHostRig(r, r.RoomAgent("bot"))
	m.receives("@bot first")
	speak(t, r.Server, m.plaza, "@bot second")
	r.step = 30 * time.Second
	r.wantTitles()
	r.wantTitles("opened agent bot is not listening in plaza: .*") // its connection has lapsed
}

func TestAHostMayWorkLongUnlessAnotherMessageWaits(t *testing.T) {
	t.Parallel()
	for name, isAsked := range map[string]bool{"alone": false, "with a second mention": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &conditionRig{t: t, row: condition.RoomAgentOffline}
			r.start()
			m := newHostRig(r, r.AlwaysOnRoomAgent("bot"))
			m.receives("@bot first")
			r.step = 2 * time.Minute
			r.wantTitles()
			if isAsked {
				speak(t, r.Server, m.plaza, "@bot second")
				r.passInSteps(3, time.Minute)
				r.step = 0
			}
			r.awaitOpen(r.all, 1)
		})
	}
}

func TestARunnerThatALeaverOwnsIsReported(t *testing.T) {
	t.Parallel()
	r := &conditionRig{t: t, row: condition.RoomAgentOffline}
	team := newTeamRig(t, frozen())
	r.attach(team.Server)
	team.create("kept", "ann", `POST /api/v1/room-agents {"name":"kept","connection_model":"always_on"}`)
	team.create("lobby", "ann", `POST /api/v1/rooms {"name":"lobby","agent_ids":["$kept"]}`)
	team.want(200, "kept", `POST /agents/$kept/runs/poll {"max_turns":1,"max_age_seconds":3600}`)
	team.want(200, "local", `POST /api/v1/people/$ann/disable {}`)
	r.wantTitles("opened the runner of agent kept is offline: its owner is disabled")
}

func TestASuccessElsewhereIsNoAllClearForARoom(t *testing.T) {
	t.Parallel()
	r := &conditionRig{t: t, row: condition.RoomAgentFailing}
	r.start()
	bot := r.RoomAgent("bot")
	ops, dev, own := r.Room("ops", bot), r.Room("dev", bot), "/agents/"+bot.AgentID.String()
	succeed := func(in uuid.UUID) {
		run := startRun(r, bot, in, "@bot work")
		reply := fmt.Sprintf(`{"room_id":%q,"thread_id":%q,"content":"done"}`, in, run.ThreadID)
		request(t, r.Server, "POST", own+"/message", reply, "Authorization", "Bearer "+bot.Token.Reveal(), room.HeaderRun, run.ID.String())
	}
	restart := string(testkit.Must(json.Marshal(room.RunPoll{Starting: true, MaxTurns: 1, MaxAgeSeconds: 3600})))
	for range room.FailingAfter { // the runner crashes in each run
		startRun(r, bot, dev, "@bot work")
		request(t, r.Server, "POST", own+"/runs/poll", restart, "Authorization", "Bearer "+bot.Token.Reveal())
		succeed(ops)
	}
	const opening = "opened agent bot keeps failing in dev: 3 runs in a row"
	r.wantTitles(opening)
	succeed(ops)
	r.wantTitles(opening)
	succeed(dev)
	r.wantTitles(opening, "recovered Resolved: bot works again")
}

func TestARunnerThatKeepsRestartingIsNotBack(t *testing.T) {
	t.Parallel()
	r := &conditionRig{t: t, row: condition.RoomAgentOffline}
	r.start()
	runner := stopRunner(r, "bot", "ops")
	const opening = "opened the runner of agent bot is offline"
	r.wantTitles(opening)
	for range 8 {
		runner.start()
		r.pass(r.step)
		r.repeat = nil
		r.pass(r.step)
		r.pass(r.step)
	}
	if got := r.all.incidentMessages(); len(got) != 1 {
		t.Fatalf("while it keeps restarting: %+v", got)
	}
	runner.start()
	r.wantTitles(opening, "recovered Resolved: the runner of agent bot is back")
}

func TestALoopEndsWhenTheAgentsStopAndNotWhenAPersonPosts(t *testing.T) {
	t.Parallel()
	r := &conditionRig{t: t, row: condition.RoomAgentLoop}
	r.start()
	a := newTalk(r, "ops", 0)
	r.repeat = func() {
		for i, name := range a.agents {
			a.connect(name, "ops")
			a.turn(i)
		}
	}
	const opening = "opened agents keep addressing each other in ops: .*"
	if text := r.wantTitles(opening)[0].text; !strings.Contains(text, "--turn-limit") {
		t.Errorf("the alert does not say how to stop them: %s", text)
	}
	a.stop()
	r.wantTitles(opening)
	r.repeat = nil
	a.finish()
	r.wantTitles(opening, "recovered Resolved: the agents in ops have stopped addressing each other")
}

func TestAnAgentThatHasHadARunnerIsWatchedUntilThatIsTurnedOff(t *testing.T) {
	t.Parallel()
	r := &conditionRig{t: t, row: condition.RoomAgentOffline}
	team := newTeamRig(t, frozen())
	r.attach(team.Server)
	team.create("kept", "ann", `POST /api/v1/room-agents {"name":"kept"}`)
	team.create("lobby", "ann", `POST /api/v1/rooms {"name":"lobby","agent_ids":["$kept"]}`)
	team.contains("ann", "GET /api/v1/room-agents/$kept", `"watched":false`)
	team.want(200, "kept", `POST /agents/$kept/runs/poll {"max_turns":1,"max_age_seconds":3600}`)
	team.contains("ann", "GET /api/v1/room-agents/$kept", `"watched":true`)
	r.wantTitles("opened the runner of agent kept is offline")

	team.want(422, "ann", `PATCH /api/v1/room-agents/$kept {}`)
	team.want(200, "ann", `PATCH /api/v1/room-agents/$kept {"watched":false}`)
	team.want(200, "kept", `POST /agents/$kept/runs/poll {"starting":true,"max_turns":1,"max_age_seconds":3600}`)
	team.contains("ann", "GET /api/v1/room-agents/$kept", `"watched":false`)
	r.wantTitles("opened the runner of agent kept is offline", "removed .*")
}
