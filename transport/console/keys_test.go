package console_test

import "testing"

func TestFormerAdminRevokesNoKeyThatWasHandedToHers(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	id := newAccount(s, "ada@example.org")
	s.Do("POST", "/memberships", map[string]any{"person": id, "role": "admin"}, 200, nil)
	ada := signedInAs(t, s, "ada@example.org", goodPassword)
	newKey := func(by *visitor, name string) *visitor {
		return signedInWithKey(t, s, by.post("/keys/new", "name", name, "role", "admin").capture(`(z4k_[\w-]{43})`))
	}
	revoke := func(by *visitor, name, handOver string) {
		t.Helper()
		var keys []struct{ ID, Name string }
		s.Do("GET", "/api-keys", nil, 200, &keys)
		for _, k := range keys {
			if k.Name == name {
				by.post("/keys/"+k.ID+"/revoke", "confirm", name, "hand_over", handOver).shows("Revoked")
			}
		}
	}
	root := signedIn(t, s, "admin")
	ci, hers := newKey(newKey(root, "old"), "ci"), newKey(ada, "hers")
	deploy, spare := newKey(ci, "deploy"), newKey(hers, "spare")
	revoke(hers, "old", "true")
	s.Do("POST", "/memberships", map[string]any{"person": id, "role": "viewer"}, 200, nil)

	revoke(ada, "hers", "")
	spare.wantSignedIn(false)
	ci.wantSignedIn(true)
	deploy.wantSignedIn(true)
	revoke(root, "ci", "")
	deploy.wantSignedIn(false)
}
