package console_test

import (
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/roomclient"
)

// proposalRig is a room with the agent bot, which is granted the default project, and Olga, an operator there.
type proposalRig struct {
	*taskRig
	bot         roomclient.Config
	room, grant string // paths
	olga        *visitor
}

func newProposalRig(t *testing.T) *proposalRig { return withProposals(newTaskRig(t)) }

func withProposals(tasks *taskRig) *proposalRig {
	r := &proposalRig{taskRig: tasks, bot: tasks.s.RoomAgent("bot")}
	r.room = "/rooms/" + r.s.Room("ops", r.bot).String()
	r.grant = r.give("project", "default")
	r.olga = r.user("Olga", "/projects/default", "operator", true)
	return r
}

func (r *proposalRig) give(field string, value any) string {
	var grants []shape.Named
	r.s.Do("POST", "/room-grants", map[string]any{"agent_id": r.bot.AgentID, "room_ids": []string{strings.TrimPrefix(r.room, "/rooms/")},
		field: value}, 201, &grants)
	return "/room-grants/" + grants[0].ID
}

// user has a role below the path of a project, or with "" in all.
func (r *proposalRig) user(name, project, role string, inRoom bool) *visitor {
	r.t.Helper()
	var p shape.Named
	r.s.Do("POST", "/people", map[string]string{"name": name, "email": name + "@example.org", "password": "long enough"}, 201, &p)
	if err := r.s.Try("POST", project+"/memberships", map[string]string{"person": p.ID, "role": role}, nil); err != nil {
		r.t.Fatal(err)
	}
	if inRoom {
		r.s.Do("POST", r.room+"/people", map[string]any{"person_ids": []string{p.ID}}, 200, nil)
	}
	return signedInAs(r.t, r.s, name+"@example.org", "long enough")
}

func (r *proposalRig) try(action, id string, more ...any) (card, refusal string) {
	args := map[string]any{"room_id": "ops", "action": action, "id": id}
	for i := 0; i < len(more); i += 2 {
		args[more[i].(string)] = more[i+1]
	}
	return appliancetest.Propose(r.t, r.s.URL(), r.bot.Token.Reveal(), args)
}

// propose returns the proposal's path.
func (r *proposalRig) propose(action, id string, more ...any) string {
	r.t.Helper()
	card, refusal := r.try(action, id, more...)
	if refusal != "" {
		r.t.Fatalf("%s %s: %s", action, id, refusal)
	}
	return r.room + "/proposals/" + card
}

func (r *proposalRig) proposeRetry(id string) string {
	r.t.Helper()
	r.fail("celery:"+id, "mail.send", "to_"+id)
	return r.propose("retry", id)
}

func (r *proposalRig) refuses(why, action, id string, more ...any) {
	r.t.Helper()
	if _, refusal := r.try(action, id, more...); !strings.Contains(refusal, why) {
		r.t.Errorf("%s %s: refusal %q, want %q", action, id, refusal, why)
	}
}

func (r *proposalRig) roomSays(text string) {
	r.t.Helper()
	r.s.Eventually("the room says "+text, func() bool { return r.s.Count(`SELECT count(*) FROM room_items WHERE instr(body, ?)`, text) > 0 })
}

func (r *proposalRig) has(want int, rows string) {
	r.t.Helper()
	if got := r.s.Count(`SELECT count(*) FROM ` + rows); got != want {
		r.t.Errorf("%d of %s, want %d", got, rows, want)
	}
}

func (r *proposalRig) idOf(rows string) string { return r.s.Text(`SELECT lower(hex(id)) FROM ` + rows) }
