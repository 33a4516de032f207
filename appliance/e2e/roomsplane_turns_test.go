package e2e

import (
	"strings"
	"testing"
)

func TestTurnsBetweenAgents(t *testing.T) {
	t.Parallel()
	r := newTeamRig(t, frozen()) // the streams send no beats
	agents := []string{"ann_bot", "ben_bot"}
	for _, a := range agents {
		r.connect(a, "ops")
	}
	talk := func(turns int) {
		for i := range turns {
			r.want(200, agents[i%2], "POST /agents/$"+agents[i%2]+`/ops/post_message {"body":"@ann_bot @ben_bot over"}`)
		}
	}
	listed := func(caller string, want bool) {
		t.Helper()
		if body := r.want(200, caller, "GET /api/v1/attention"); strings.Contains(body, "room_agent_loop") != want {
			t.Errorf("listed for %s should be %v: %s", caller, want, body)
		}
	}
	const notices = `room_items WHERE automatic`
	talk(19)
	r.want(200, "ann_bot", `POST /agents/$ann_bot/ops/post_message {"body":"for nobody"}`)
	listed("ann", false)
	talk(1)
	listed("ann", true)
	listed("ben", false)

	r.want(200, "ann", `PATCH /api/v1/rooms/$ops {"turn_limit":21}`)
	talk(3)
	r.want(200, "ann", `PATCH /api/v1/rooms/$ops {"description":"changes nothing"}`)
	r.want(200, "ann", `POST /api/v1/rooms/$ops/people {"person_ids":["$ben"]}`)
	talk(1)
	r.counts(21, addressedEvents)
	r.counts(1, notices)
	r.responds(200, "local", "GET /api/v1/attention", "reached the turn limit in ops")
	r.name("last", r.want(200, "ann", "GET /api/v1/rooms/$ops/messages?limit=1"))
	r.responds(200, "ann", "GET /api/v1/rooms/messages/$last/explain?agent=$ben_bot", `"value":false,"rule":"turn_limit"`)

	r.want(201, "ann", `POST /api/v1/rooms/$ops/messages {"body":"go on","request_id":"1"}`)
	listed("ann", false)
	r.want(200, "ann", `PATCH /api/v1/rooms/$ops {"turn_limit":1}`)
	talk(2)
	r.counts(22, addressedEvents)
	r.counts(2, notices)
	listed("ann", true)
	r.want(200, "ann", `PATCH /api/v1/rooms/$ops {"turn_limit":0}`)
	listed("ann", false)
	talk(1)
	r.counts(23, addressedEvents)
}
