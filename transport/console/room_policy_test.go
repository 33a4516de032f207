package console_test

import (
	"encoding/json"
	"io"
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

func TestAPolicyThatAdmitsEverybodyIsShownAsThat(t *testing.T) {
	t.Parallel()
	const ownerRule = `{"rules": [{"owner": true}]}`
	s := stoppedClock(t)
	ada := adminAccount(t, s, "ada@example.org")
	var made shape.RegisteredAgent
	s.Do("POST", "/room-agents", map[string]any{"name": "bot"}, 201, &made)
	page := "/room-agents/" + made.Agent.ID

	ada.post(page+"/policy", "who", "rules", "policy", "null").shows("policy is null", "Addressable by Everybody")
	ada.post(page+"/policy", "who", "rules", "policy", ownerRule).shows("users and agents are left out", "Addressable by Everybody")
	ada.get(page).shows("Addressable by Everybody", "owner has no effect")
	ada.get("/room-agents").shows("Everybody", "owner has no effect")
	ada.get(page+"/policy").shows("owner has no effect", `"owner": true`)
	ada.post(page+"/policy", "who", "everybody").shows("Addressable by Everybody").lacks("no effect", "null")

	var key shape.MintedRegistrationKey
	s.Do("POST", "/registration-keys", map[string]any{}, 201, &key)
	policy := json.RawMessage(ownerRule)
	registration := func(name string) map[string]any {
		return map[string]any{"name": name, "addressing_policy": policy, "current_password": goodPassword,
			"integration_profile": map[string]any{"connection_model": "always_on"}}
	}
	registrant := stranger(t, s)
	registrant.header.Set("Authorization", "Bearer "+key.Key)
	for name, body := range map[string]io.Reader{
		"set":               ada.atGateway("PUT", "/agents/"+made.Agent.ID+"/addressing-policy", map[string]any{"policy": policy}, 200).Body,
		"list":              ada.atGateway("GET", "/agents", nil, 200).Body,
		"register":          ada.atGateway("POST", "/agents/register", registration("second"), 200).Body,
		"register with key": registrant.sendJSON("POST", "/agents", registration("third"), 200).Body,
	} {
		if text, _ := io.ReadAll(body); !strings.Contains(string(text), `"policy_warnings":["policy.rules[0] admits everybody`) {
			t.Errorf("%s: no warning in %s", name, text)
		}
	}
}
