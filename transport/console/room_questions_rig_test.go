package console_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/roomclient"
)

// questionRig is a phoneRig in which Olga is the only approver of bot.
type questionRig struct {
	*phoneRig
	agent string // its path
}

func newQuestionRig(t *testing.T) *questionRig {
	r := &questionRig{phoneRig: newPhoneRig(t)}
	r.agent = "/room-agents/" + r.bot.AgentID.String()
	r.name("Olga")
	return r
}

func (r *questionRig) userID(name string) string {
	return uuid.MustParse(r.idOf(`people WHERE name = '` + name + `'`)).String()
}

func (r *questionRig) name(approvers ...string) {
	ids := []string{}
	for _, name := range approvers {
		ids = append(ids, r.userID(name))
	}
	r.s.Do("PUT", r.agent+"/approvers", map[string]any{"person_ids": ids}, 200, nil)
}

// asked is a question, and who has asked it.
type asked struct {
	ID   string `json:"question_id"`
	Code string
	by   roomclient.Config
	path string
}

func (r *questionRig) op(by roomclient.Config, txnID, name string, args, result any) error {
	by.Endpoint = r.s.URL()
	return by.Do(r.t.Context(), "POST", "/agents/"+by.AgentID.String()+"/ops/"+name, args, http.Header{"X-Switch-Client-Txn-Id": {txnID}},
		&struct{ Result any }{result})
}

func (r *questionRig) ask(by roomclient.Config, text string) asked {
	r.t.Helper()
	q := asked{by: by}
	if err := r.op(by, "", "ask_approval", map[string]any{"room_id": "ops", "question": text}, &q); err != nil {
		r.t.Fatal(err)
	}
	q.path = r.room + "/questions/" + q.ID
	return q
}

// gets checks what the agent is told.
func (r *questionRig) gets(q asked, txnID, state string) {
	r.t.Helper()
	var got struct {
		Approved bool
		State    string
	}
	err := r.op(q.by, txnID, "wait_for_approval", map[string]any{"question_id": q.ID, "timeout_seconds": 0}, &got)
	if err != nil || got.State != state || got.Approved != (state == "approved") {
		r.t.Errorf("the agent gets %+v, %v; want %s", got, err, state)
	}
}

// tool calls one with the official MCP client, in a session of its own.
func (r *questionRig) tool(name string, args map[string]any, want string) (q asked) {
	r.t.Helper()
	text, _ := appliancetest.CallTool(r.t, r.s.URL(), r.bot.Token.Reveal(), name, args)
	if !strings.Contains(text, want) {
		r.t.Errorf("%s: %s lacks %q", name, text, want)
	}
	_ = json.Unmarshal([]byte(text), &q) // a refusal is no JSON
	return q
}

// run is a program as its runner sees it.
type run struct {
	*room.RunInput
	as roomclient.Config
}

// poll acts as bot's runner.
func (r *questionRig) poll(p room.RunPoll) (run, room.RunPolled) {
	r.t.Helper()
	started := run{as: r.bot}
	started.as.Token = secret.NewRoomKey()
	p.TokenHash, p.MaxTurns, p.MaxAgeSeconds = secret.RoomKeyHash(started.as.Token.Reveal()), 1, 1<<20
	var out room.RunPolled
	if err := r.bot.Do(r.t.Context(), "POST", "/agents/"+r.bot.AgentID.String()+"/runs/poll", p, nil, &out); err != nil {
		r.t.Fatal(err)
	}
	started.RunInput = out.Run
	return started, out
}

func (r *questionRig) say(body, threadID string) {
	r.s.Do("POST", r.room+"/messages", shape.NewMessage{Body: body, ThreadID: threadID, RequestID: uuid.NewString()}, 201, nil)
}

func (r *questionRig) types(v *visitor, body string) {
	r.t.Helper()
	v.post(r.room+"/say", "body", body, "request_id", uuid.NewString()).shows()
}
