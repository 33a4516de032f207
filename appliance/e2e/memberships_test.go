package e2e

import (
	"net/http"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
)

// newMemberRig is a rightsRig whose key belongs to ann: a viewer of all projects, who is in the room.
func newMemberRig(t *testing.T) *rightsRig {
	r := newRightsRig(t)
	r.Do("POST", "/people", map[string]any{"name": "ann", "email": "ann@example.org"}, http.StatusCreated, &r.person)
	r.Do("POST", r.path("/rooms/{room}/people"), map[string]any{"person_ids": []string{r.person.ID}}, http.StatusOK, nil)
	r.Do("POST", "/memberships", map[string]any{"person": "ann", "role": "viewer"}, http.StatusOK, nil)
	r.Stop()
	r.Write(`UPDATE api_keys SET person_no = (SELECT person_no FROM people WHERE name = 'ann') WHERE name = 'reader'`)
	r.Restart()
	return r
}

func TestStreamEndsWithTheRightOfItsPerson(t *testing.T) {
	needs.WholeSuite(t)
	leave := byOperator("DELETE", "/rooms/{room}/people/{person}", nil)
	for op, change := range map[string]func(*rightsRig){
		"remove membership":       byOperator("DELETE", "/memberships/{person}", nil),
		"disable person":          byOperator("POST", "/people/{person}/disable", nil),
		"remove person from room": leave,
		"set role":                byOperator("PUT", "/people/{person}/role", map[string]any{"role": "user"}),
	} {
		for _, kind := range []string{"alone", "between posts"} {
			t.Run(op+"/"+kind, func(t *testing.T) {
				r := newMemberRig(t)
				if op == "set role" {
					r.Do("PUT", r.path("/people/{person}/role"), map[string]any{"role": "admin"}, http.StatusOK, nil)
					leave(r)
				}
				b := restStream("/rooms/{room}/messages/stream")(r)
				commitKinds[kind](r, op, change)
				b.endsWith("")
			})
		}
	}
}

func TestPasswordIsNoWayToAMembership(t *testing.T) {
	r := newMemberRig(t)
	var narrow, full struct{ Token string }
	r.Do("POST", "/api-keys", map[string]any{"name": "narrow", "scopes": []string{"users:write"}}, http.StatusCreated, &narrow)
	r.Do("POST", "/api-keys", map[string]any{"name": "full", "role": "admin"}, http.StatusCreated, &full)
	check := func(key string, allowed bool) {
		t.Helper()
		for what, method := range map[string]string{"password": "PUT", "password-link": "POST", "enable": "POST"} {
			req, err := http.NewRequest(method, r.URL()+r.path("/api/v1/people/{person}/"+what), strings.NewReader(`{"password":"long enough"}`))
			must(t, err)
			req.Header = keyHeader(key)
			resp, err := r.Client().Do(req)
			must(t, err)
			_ = resp.Body.Close()
			if allowed && resp.StatusCode/100 != 2 || !allowed && resp.StatusCode != http.StatusForbidden {
				t.Errorf("%s: %d, want allowed %v", what, resp.StatusCode, allowed)
			}
		}
	}
	check(narrow.Token, false)
	check(full.Token, true)
	r.Do("DELETE", "/memberships/ann", nil, http.StatusNoContent, nil)
	check(narrow.Token, true)
}
