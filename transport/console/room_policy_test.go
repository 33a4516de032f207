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

func TestAnOpenAgentTakesOnlyTheGuestsThatAreTicked(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	ada := adminAccount(t, s, "ada@example.org")
	var made shape.RegisteredAgent
	var kim, plaza shape.Named
	s.Do("POST", "/room-agents", map[string]any{"name": "bot", "open": true}, 201, &made)
	s.Do("POST", "/people", map[string]any{"name": "Kim", "email": "kim@example.org"}, 201, &kim)
	s.Do("PUT", "/people/"+kim.ID+"/role", map[string]any{"role": "guest"}, 200, nil)
	s.Do("POST", "/rooms", map[string]any{"name": "plaza", "agent_ids": []string{made.Agent.ID}, "person_ids": []string{kim.ID}}, 201, &plaza)
	ask := func(id string) (p shape.Posted) {
		s.Do("POST", "/rooms/"+plaza.ID+"/messages", shape.NewMessage{Body: "@bot hi", As: kim.ID, RequestID: id}, 201, &p)
		return p
	}
	if p := ask("first"); len(p.Answers) != 1 || !strings.Contains(p.Answers[0].Body, "Kim may not direct bot") {
		t.Errorf("the guest is not refused: %+v", p)
	}
	page := "/room-agents/" + made.Agent.ID
	ada.get(page).shows("Addressable by Everybody except guests").lacks("Warning")
	ada.post(page+"/policy", "who", "open", "people", kim.ID).lacks("Warning")
	dialog := ada.get(page + "/policy").shows("Kim (guest)")
	dialog.first(`value="(open)"[^>]* checked`)
	dialog.first(`value="(` + kim.ID + `)"[^>]* checked`)
	if p := ask("second"); len(p.Statuses) != 1 || p.Statuses[0].Status == "not_permitted" {
		t.Errorf("the ticked guest is refused: %+v", p)
	}
}
