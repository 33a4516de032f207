package api

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestASecretInGivenArgumentsGetsAWarning(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.online()
	schedule := "/projects/one/schedules/" + g.schedule("a").ID
	for arguments, want := range map[string]bool{
		`"kwargs":{"password":"hunter2"}`:           true,
		`"args":["postgres://app:hunter2@db/shop"]`: true,
		`"args":[1.10],"kwargs":{"to":"a@b.test"}`:  false,
	} {
		command := fmt.Sprintf(`{"agent_id":%q,"action":"submit_task","payload":{"name":"x",%s}}`, g.agent.ID, arguments)
		g.ok(http.StatusOK, "PATCH", schedule, `{"args":[],"kwargs":{}}`, nil)
		for _, response := range []answer{
			g.ok(http.StatusAccepted, "POST", "/projects/one/commands", command, nil),
			g.ok(http.StatusOK, "PATCH", schedule, "{"+arguments+"}", nil),
		} {
			if strings.Contains(response.body, storedSecretWarning) != want {
				t.Errorf("%s: %s", arguments, response.body)
			}
		}
	}
}
