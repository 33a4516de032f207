package services

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
)

// keyOfDefault makes an admin's key that is bound to the project "default".
func keyOfDefault(s *appliancetest.Server) string {
	var p struct{ ID string }
	s.Do("GET", project, nil, 200, &p)
	var key struct{ Token string }
	s.Do("POST", "/api-keys", map[string]any{"name": "bound", "role": "admin", "project_id": p.ID}, 201, &key)
	return key.Token
}

func callAs(t *testing.T, s *appliancetest.Server, token, method, path, body string) (int, string) {
	t.Helper()
	r := testkit.Must(http.NewRequestWithContext(t.Context(), method, s.URL()+"/api/v1"+path, strings.NewReader(body)))
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Content-Type", "application/json")
	response := testkit.Must(s.Client().Do(r))
	defer response.Body.Close()
	return response.StatusCode, string(testkit.Must(io.ReadAll(response.Body)))
}

func wantExcluded(t *testing.T, s *appliancetest.Server, want string) {
	t.Helper()
	_, body := s.Admin("GET", project+"/notifications/rules", nil)
	if !strings.Contains(string(body), `"excluded_projects":`+want) {
		t.Errorf("want %s in %s", want, body)
	}
}

func TestARuleLeavesOutAProject(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithFakeClock(noon))
	s.NewProject("staging")
	rule := addRule(t, s, "pager", "needs_attention")
	addRule(t, s, "chat", "needs_attention")
	s.Do("PATCH", rule, `{"excluded_projects":["staging","staging"]}`, 200, nil)
	s.Do("PATCH", "/projects/staging", `{"slug":"preview"}`, 200, nil)
	s.Restart()
	wantExcluded(t, s, `["preview"]`)

	sent := func(rule, task string) int {
		return s.Count(`SELECT count(*) FROM notifications JOIN notification_rules USING (rule_no) WHERE name = ? AND instr(body, ?)`, rule, task)
	}
	await := func(rule, task string) {
		t.Helper()
		s.Eventually(rule+" reports "+task, func() bool {
			s.Clock.Advance(5 * time.Second)
			return sent(rule, task) > 0
		})
	}
	fail(t, s, s.MintIn("preview", "web"), "try.out")
	await("chat", "try.out")
	fail(t, s, s.Mint("web"), "billing.charge")
	await("pager", "billing.charge")
	if sent("pager", "try.out") > 0 {
		t.Error("the rule reported the project that it leaves out")
	}

	s.Do("PATCH", rule, `{"excluded_projects":[]}`, 200, nil)
	await("pager", "try.out")
}

func TestExcludedProjectsAreCheckedAndNotRevealed(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	s.NewProject("staging")
	rule := addRule(t, s, "all", "needs_attention")
	s.Do("PATCH", rule, `{"excluded_projects":["staging"]}`, 200, nil)
	key := keyOfDefault(s)
	refused := func(body, want string) {
		t.Helper()
		status, text := callAs(t, s, key, "PATCH", rule, body)
		if status != 422 || !strings.Contains(text, "excluded_projects") || !strings.Contains(text, want) {
			t.Errorf("%s: %d %s", body, status, text)
		}
	}
	refused(`{"excluded_projects":["nowhere"]}`, "there is no project")
	refused(`{"excluded_projects":["staging"]}`, "there is no project")
	refused(`{"trigger":"task_failed","excluded_projects":["default"]}`, "needs_attention")

	_, changed := callAs(t, s, key, "PATCH", rule, `{"excluded_projects":["default"]}`)
	_, listed := callAs(t, s, key, "GET", project+"/notifications/rules", "")
	_, audited := callAs(t, s, key, "GET", project+"/audit", "")
	if strings.Contains(changed+listed+audited, "staging") {
		t.Errorf("the project is revealed: %s %s %s", changed, listed, audited)
	}
	wantExcluded(t, s, `["default","staging"]`)

	s.Do("PATCH", rule, `{"trigger":"task_failed"}`, 200, nil)
	wantExcluded(t, s, `[]`)
}
