package e2e

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/agentwire"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

// TestApprovalsSurviveKills kills the server amid approvals. Each must be stored with its command or not at all.
func TestApprovalsSurviveKills(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	const kills, each = 4, 8
	r := newRunnerRig(t)
	cards := r.proposeRetries(kills * each)
	post := r.signIn()
	approve := func(card string) bool { return post(r.room+"/proposals/"+card+"/approve", nil) }
	var confirmed sync.Map
	for round := range kills {
		first := make(chan struct{}, each)
		var clicks sync.WaitGroup
		for i, card := range cards[round*each:][:each] {
			clicks.Go(func() {
				<-time.After(time.Duration(i) * 2 * time.Millisecond) // spreads them over several commits
				confirmed.Store(card, approve(card))
				first <- struct{}{}
			})
		}
		<-first
		r.server.kill(rand.N(5 * time.Millisecond))
		clicks.Wait()
		r.server.start()
		r.checkApprovals(&confirmed)
	}
	for _, card := range cards {
		if confirmed.Store(card, true); !approve(card) {
			t.Errorf("the second click on %s failed", card)
		}
	}
	if n := r.checkApprovals(&confirmed); n != len(cards) {
		t.Errorf("%d commands for %d proposals", n, len(cards))
	}
}

func (r *runnerRig) proposeRetries(n int) (cards []string) {
	worker := r.server.mint("worker").cfg
	worker.Capabilities = map[string][]string{"celery": {"retry_task", "retry_by_reference_v1"}}
	ws, err := agentclient.DialWS(r.t.Context(), worker)
	if err != nil {
		r.t.Fatal(err)
	}
	defer ws.Abort()
	var events []agentclient.Event
	for i := range n {
		events = append(events, agentclient.Event{ID: uuid.New(), Kind: "task.failed", Engine: "celery", TaskID: fmt.Sprint("task-", i),
			OccurredAt: time.Now(), Data: `{"task_name":"mail.send"}`})
	}
	if err := ws.SendJSON(agentwire.TypeEventBatch, uuid.NewString(), string(agentclient.AppendEventBatch(nil, events))); err != nil {
		r.t.Fatal(err)
	}
	testkit.Eventually(r.t, "the failures are stored", func() bool {
		var tasks shape.Page[shape.Task]
		r.api("GET", "/projects/default/tasks", nil, nil, &tasks)
		return len(tasks.Items) == n
	})
	var agent struct {
		Key string `json:"api_key"`
	}
	r.api("POST", "/room-agents", nil, map[string]string{"name": "triage"}, &agent)
	for _, args := range [][]string{{"rooms", "invite", "plaza", "triage"},
		{"roomagents", "grants", "add", "triage", "--project", "default", "--room", "plaza"}} {
		if out, err := r.server.cli(args...); err != nil {
			r.t.Fatalf("%v: %v: %s", args, err, out)
		}
	}
	for _, e := range events {
		card, refusal := appliancetest.Propose(r.t, r.server.baseURL(), agent.Key, map[string]any{"room_id": "plaza", "action": "retry", "id": e.TaskID})
		if refusal != "" {
			r.t.Fatal(refusal)
		}
		cards = append(cards, card)
	}
	return cards
}

// signIn uses a one-time link. What it returns posts a form of the console, and reports whether that succeeded.
func (r *runnerRig) signIn() func(path string, form url.Values) bool {
	jar, _ := cookiejar.New(nil)
	client := &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	post := func(path string, form url.Values) bool {
		resp, err := client.PostForm(r.server.baseURL()+"/console"+path, form)
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusSeeOther
	}
	var made struct{ Link struct{ URL string } }
	out, err := r.server.cli("console", "link")
	if err != nil || json.Unmarshal(out, &made) != nil || !post("/in/link", url.Values{"code": {made.Link.URL}}) {
		r.t.Fatalf("cannot sign in: %v", err)
	}
	return post
}

// checkApprovals returns the number of commands.
func (r *runnerRig) checkApprovals(confirmed *sync.Map) int {
	var messages shape.ItemPage
	var commands shape.Page[shape.Command]
	r.api("GET", r.room+"/messages", url.Values{"limit": {"200"}}, nil, &messages)
	r.api("GET", "/projects/default/commands", url.Values{"limit": {"200"}}, nil, &commands)
	retries := map[string]int{}
	for _, c := range commands.Items {
		retries[*c.TargetID]++
	}
	for _, m := range messages.Items {
		if p := m.Proposal; p != nil {
			told, _ := confirmed.Load(m.ID)
			n := retries["celery:"+p.IDs[0]]
			if n > 1 || (n == 0) != (p.State == "pending") || told == true && n == 0 {
				r.t.Errorf("%s is %s with %d commands; confirmed: %v", p.IDs[0], p.State, n, told)
			}
		}
	}
	return len(commands.Items)
}
