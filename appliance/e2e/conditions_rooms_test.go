package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/attention/condition"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/proposal"
	"signalbox/appliance/room"
)

var roomCases = map[*condition.Condition]conditionCase{
	condition.ProposalPending: func(r *conditionRig) func() {
		r.start()
		r.failTask()
		bot := r.RoomAgent("bot")
		ops := r.Room("ops", bot)
		r.Do("POST", "/room-grants", map[string]any{"agent_id": bot.AgentID, "room_ids": []any{ops}, "project": "default"}, http.StatusCreated, nil)
		_, refusal := appliancetest.Propose(r.t, r.URL(), bot.Token.Reveal(), map[string]any{"room_id": "ops", "action": "retry", "id": "t-0"})
		if refusal != "" {
			r.t.Fatal(refusal)
		}
		return func() { r.pass(proposal.Lifetime) }
	},
	condition.BridgeFailing:    bridgeDown,
	condition.RoomAgentLoop:    agentsTalk(0),
	condition.TurnLimit:        agentsTalk(2),
	condition.RoomAgentDeaf:    deadRunner,
	condition.RoomAgentFailing: failingRunner,
}

func failingRunner(r *conditionRig) func() {
	r.start()
	bot := r.RoomAgent("bot")
	ops, own := r.Room("ops", bot), "/agents/"+bot.AgentID.String()
	start := func() *room.RunInput {
		testkit.Must(r.Say(ops, "@bot work"))
		poll := room.RunPoll{TokenHash: secret.RoomKeyHash(uuid.NewString()), MaxTurns: 1, MaxAgeSeconds: 3600}
		body := string(testkit.Must(json.Marshal(poll)))
		got := request(r.t, r.Server, "POST", own+"/runs/poll", body, "Authorization", "Bearer "+bot.Token.Reveal())
		var out room.RunPolled
		must(r.t, json.Unmarshal([]byte(got.body), &out))
		return out.Run
	}
	for _, reason := range []room.RunFailure{room.RunFailed, room.RunNoOutput, room.RunFailed, room.RunInterrupted, room.RunTimedOut, room.RunFailed} {
		if r.entry() != nil {
			r.t.Fatal("listed before the third failure in a row")
		}
		must(r.t, bot.Do(limit(r.t), "POST", own+"/runs/fail", room.RunReport{ID: start().ID, Reason: reason}, nil, nil))
	}
	return func() {
		run := start()
		reply := fmt.Sprintf(`{"room_id":%q,"thread_id":%q,"content":"done"}`, ops, run.ThreadID)
		got := request(r.t, r.Server, "POST", own+"/message", reply, "Authorization", "Bearer "+bot.Token.Reveal(), room.HeaderRun, run.ID.String())
		if got.status != http.StatusOK {
			r.t.Fatalf("the reply: %d %s", got.status, got.body)
		}
	}
}

func agentsTalk(turnLimit int) conditionCase {
	return func(r *conditionRig) func() {
		r.start()
		a := newAccessRig(r.t, r.Server)
		agents := []string{"ping", "pong"}
		for _, name := range agents {
			a.create(name, "local", `POST /api/v1/room-agents {"name":"`+name+`","open":true}`)
		}
		a.create("ops", "local", `POST /api/v1/rooms {"name":"ops","agent_ids":["$ping","$pong"]}`)
		a.want(200, "local", fmt.Sprintf(`PATCH /api/v1/rooms/$ops {"turn_limit":%d}`, turnLimit))
		for _, name := range agents {
			a.connect(name, "ops")
		}
		for i := range 20 {
			a.want(200, agents[i%2], "POST /agents/$"+agents[i%2]+`/ops/post_message {"body":"@ping @pong over"}`)
		}
		return func() { testkit.Must(r.Say(uuid.MustParse(a.ids["ops"]), "enough")) }
	}
}

func deadRunner(r *conditionRig) func() {
	r.start()
	bot := r.RoomAgent("bot")
	ops := r.Room("ops", bot)
	poll := func() {
		body := testkit.Must(json.Marshal(room.RunPoll{TokenHash: secret.RoomKeyHash(uuid.NewString()), MaxTurns: 1, MaxAgeSeconds: 3600}))
		request(r.t, r.Server, "POST", "/agents/"+bot.AgentID.String()+"/runs/poll", string(body), "Authorization", "Bearer "+bot.Token.Reveal())
	}
	poll()
	testkit.Must(r.Say(ops, "@bot work"))
	return poll
}

func TestADeadRunnerIsListedAfterItsEventsHaveExpired(t *testing.T) {
	t.Parallel()
	r := &conditionRig{t: t, row: condition.RoomAgentDeaf}
	poll := deadRunner(r)
	r.step = 12 * time.Hour
	r.until("the events expire", func() bool { return r.Count(`SELECT count(*) FROM room_events_unrolled WHERE flag = 1`) == 0 })
	r.Restart()
	r.awaitListed(true)
	poll()
	r.awaitListed(false)
}

func TestOnlyAPrivateRoomsMembersAreNotified(t *testing.T) {
	t.Parallel()
	team := newTeamRig(t, frozen())
	r := &conditionRig{t: t, row: condition.RoomAgentDeaf}
	r.attach(team.Server)
	team.apiKey("public", "local", `"role":"admin","scopes":["notifications:write","public-rooms:read"]`)
	want := map[string]int{"ann": 1, "ben": 0, "public": 0}
	for who := range want {
		team.create("channel", who, fmt.Sprintf(`POST $n/channels {"name":%q,"kind":"webhook","settings":{"url":%q}}`, who, newHook(t).URL))
		team.want(201, who, fmt.Sprintf(`POST $n/rules {"name":%q,"trigger":"needs_attention","channels":["$channel"]}`, who))
	}
	r.create("/rules", `{"name":"deaf","trigger":"room_agent_deaf","action":"notify","channels":["all"]}`)
	team.want(201, "ann", `POST /api/v1/rooms/$ops/messages {"body":"@ann_bot hello","request_id":"1"}`)
	r.until("the delivery", func() bool { return r.delivered() > 0 })

	for who, n := range want {
		inHistory := strings.Contains(team.want(200, who, "GET $n"), "not listening")
		if r.collected(who, r.row.Trigger) != n || inHistory != (n > 0) {
			t.Errorf("%s: %d alerts, in the history: %t", who, r.collected(who, r.row.Trigger), inHistory)
		}
	}
	sent := fmt.Sprint(r.own.accepted())
	if strings.Contains(sent, "ops") || strings.Contains(sent, "ann_bot") || r.Count(`SELECT count(*) FROM automation_runs`) > 0 {
		t.Errorf("a name was sent, or an automation rule has learnt of the room: %s", sent)
	}
}
