package e2e

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
)

func TestGrantedToolsReturnWhatTheRoutesDo(t *testing.T) {
	t.Parallel()
	r := newGrantRig(t)
	r.ids["p"] = "/api/v1/projects/default"
	r.reportFailure(`{"exception":"Oops","kwargs":{"password":"hunter2"},"task_name":"add"}`, "a/b?c")
	r.create("failure", "local", "GET $p/failures")
	r.create("schedule", "local", `POST $p/schedules {"name":"s","engine":"celery","kind":"cron","expression":"0 3 * * *","task_name":"add"}`)
	r.want(201, "local", granting("default", "ops"))
	h := r.host(r.runIn("ops"), "")
	for call, path := range map[string]string{
		`read_failures {"state":"open","cursor":null,"id":""}`: "/failures",
		`read_failures {"id":"$failure"}`:                      "/failures/$failure",
		`read_tasks {"failure":"$failure"}`:                    "/tasks?brief=true",
		`read_tasks {"kind":"count","time":"activity"}`:        "/task-counts",
		`read_tasks {"kind":"count","until":"7d"}`:             "/task-counts?until=2001-01-01",
		`read_failures {"until":"2100-01-01"}`:                 "/failures?until=2100-01-01",
		`read_tasks {"state":"success"}`:                       "/tasks?brief=true&state=success",
		`read_tasks {"id":"a/b?c"}`:                            "/tasks/a%2Fb%3Fc",
		`read_tasks {"kind":"attempts","id":"a/b?c"}`:          "/tasks/celery/a%2Fb%3Fc/related",
		`explain {"kind":"task","id":"celery:a/b?c"}`:          "/tasks/celery/a%2Fb%3Fc/explain",
	} {
		if text := h.reads(call, strings.TrimSpace(r.want(200, "local", "GET $p"+path))); strings.Contains(text, "hunter2") {
			t.Errorf("%s is not redacted: %s", call, text)
		}
	}
	h.reads("get_status", "$failure")
	h.reads("read_workers", "celery@one")
	h.reads(`read_schedules {"enabled":true}`, "$schedule")
	h.reads(`explain {"kind":"schedule","id":"$schedule"}`, "sentences")
	for call, why := range map[string]string{
		`read_tasks {"state":"sad"}`:                  "state: must be one of",
		`read_tasks {"format":"csv"}`:                 `"format" does not apply`,
		`read_tasks {"limit":101}`:                    "limit: must be",
		`read_tasks {"name":["add"]}`:                 "must be a string",
		`read_tasks {"kind":"command","id":"stream"}`: "id: must be a UUID",
		`read_tasks {"kind":"attempts"}`:              "id: is required",
		`read_tasks {"project":"absent"}`:             noGrant,
		`read_tasks []`:                               "must be a JSON object",
		`explain {"id":"x"}`:                          "kind: is required",
		`explain {"kind":"x","id":"x"}`:               "kind: must be one of",
	} {
		h.isRefused(call, why)
	}
	r.want(201, "local", granting("other", "ops"))
	h.isRefused("read_tasks", "project: is required")
}

func TestGrantedToolsReadTheArchive(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := auditedArchive(t)
	r.seatBot()
	r.want(201, "local", granting("archive", "ops"))
	r.create("preview", "key", "POST /api/v1/job-previews?wait=120 $transfer")
	r.create("job", "key", `POST /api/v1/jobs {"preview_id":"$preview"}`)
	h := r.host("bot", "")
	h.reads(`connect_to_room {"room_id":"ops"}`, "participants")
	h.reads(`read_jobs {"daemon":"$nas"}`, "$job")
	h.reads(`read_jobs {"kind":"daemon","id":"$vault"}`, "vault")
	h.reads(`explain {"kind":"job","id":"$job"}`, "sentences")
	h.reads(`read_copies {"text":"films"}`, "films")
}

func TestGrantedToolsAnnounceCutsAndSkipNoRow(t *testing.T) {
	t.Parallel()
	r := newGrantRig(t)
	const schedules = 12
	long := strings.Repeat("word ", 1000)
	for i := range schedules {
		args := strings.Repeat(`"`+long+`",`, 1+i/(schedules-1)*9) // the last is too large even alone
		r.want(201, "local", `POST /api/v1/projects/default/schedules {"name":"s`+strconv.Itoa(i)+
			`","engine":"celery","kind":"cron","expression":"0 3 * * *","task_name":"add","args":[`+args+`1]}`)
	}
	r.apiKey("key", "local", `"role":"viewer","project_id":"$default"`)
	h, seen, all, cursor := r.host("key", ""), map[string]bool{}, "", ""
	for range schedules {
		text := h.reads(`read_schedules {"cursor":"`+cursor+`"}`, "items")
		var page struct {
			Result struct {
				Items []struct{ Name string }
				Next  string `json:"next_cursor"`
			}
		}
		if must(t, json.Unmarshal([]byte(text), &page)); len(text) > 33<<10 {
			t.Errorf("a result has %d bytes", len(text))
		}
		for _, s := range page.Result.Items {
			seen[s.Name] = true
		}
		if all, cursor = all+text, page.Result.Next; cursor == "" {
			break
		}
	}
	for _, notice := range []string{"limit was lowered", "were shortened", " more]"} {
		if len(seen) != schedules || !strings.Contains(all, notice) {
			t.Errorf("saw %v, want all and %q", seen, notice)
		}
	}
}

func TestGrantedToolsHoldAnAPIKeyToItsRules(t *testing.T) {
	t.Parallel()
	r := newGrantRig(t)
	r.apiKey("key", "local", `"role":"admin"`)
	h := r.host("key", "")
	if others := h.lists(bothTools); len(others) > 0 {
		t.Errorf("an API key is offered %s", others[0].Name)
	}
	r.create("said", "local", `POST /api/v1/rooms/$ops/messages {"body":"@bot hi","request_id":"1"}`)
	h.reads(`explain {"kind":"message","id":"$said","agent":"$bot"}`, "code")
	for _, addr := range onlyOn { // it must be on the lists of both agents and the API
		r.headers["key"].Set("X-Forwarded-For", addr)
		r.want(403, "key", "POST /mcp")
	}
	r.want(204, "local", "DELETE /api/v1/api-keys/$key")
	h.isRefused("get_status", "Unauthorized")
}
