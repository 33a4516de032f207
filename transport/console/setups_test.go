package console_test

import (
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
)

func TestDisablingAUserOrKeyOffersWhatTheySetUp(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	var ben struct{ ID string }
	s.Do("POST", "/people", map[string]any{"name": "Ben", "email": "ben@example.org", "password": goodPassword}, 201, &ben)
	s.Do("POST", "/memberships", map[string]any{"person": ben.ID, "role": "admin"}, 200, nil)
	setUp := func(by *visitor, name string) (id string) {
		var made struct{ ID string }
		s.Do("POST", "/projects/default/schedules", map[string]any{"name": name, "engine": "celery", "kind": "cron", "expression": "0 3 * * *",
			"task_name": "add", "is_enabled": false}, 201, &made)
		by.post("/p/default/schedules/" + made.ID + "/enable").shows()
		return made.ID
	}
	admin, his := signedIn(t, s, "admin"), signedInAs(t, s, "ben@example.org", goodPassword)
	first, second := setUp(his, hostile), setUp(his, "second")
	eve := stranger(t, s)
	link := his.post("/invitations/new", "email", "eve@example.org", "role", "none", "project_id", "all").handedOut()
	eve.answer(eve.openLink(link), "name", "Eve", "password", goodPassword).shows()

	page := "/people/" + ben.ID + "/setups"
	admin.post("/people/"+ben.ID+"/disable").shows("Ben is disabled", "What Ben set up", "Schedule "+hostile, "changed by user Ben", "Person Eve")
	admin.post(page).is(422)
	admin.post(page, "ids", first).shows("Disabled 1 item.", "Schedule second").lacks(hostile)
	admin.post(page, "all", "true", "shown", second).shows("Disabled 1 item.", "Person Eve").lacks("Schedule second")

	setUp(signedIn(t, s, "operator"), "third")
	key := uuid.MustParse(s.Text("SELECT hex(id) FROM api_keys WHERE name = 'operator'")).String()
	admin.post("/keys/"+key+"/revoke", "confirm", "operator").shows("Revoked operator", "Schedule third")
	admin.get(admin.get("/keys/revoked").shows("operator").addressOf("What it set up")).shows("Schedule third")

	var narrow struct{ Token string }
	s.Do("POST", "/api-keys", map[string]any{"name": "narrow", "role": "admin", "scopes": []string{"auth:write", "projects:read"}}, 201, &narrow)
	signedInWithKey(t, s, narrow.Token).get("/keys/" + key + "/setups").shows("permission to see 1 more item").lacks("third")
}

func TestRevokingKeysWithAPasswordResetOffersWhatTheySetUp(t *testing.T) {
	t.Parallel()
	for _, who := range []string{"the user", "an admin"} {
		t.Run(who, func(t *testing.T) {
			t.Parallel()
			s := stoppedClock(t)
			id, keys := userWithKeys(t, s)
			s.Do("POST", "/memberships", map[string]any{"person": id, "role": "admin"}, 200, nil)
			v := signedInAs(t, s, "ben@example.org", goodPassword)
			var ticked, schedules []string
			for _, name := range []string{"ci", "cron"} {
				token := v.post("/keys/new", "name", name, "role", "admin").handedOut()
				var made struct{ ID string }
				s.Do("POST", "/projects/default/schedules", map[string]any{"name": "of-" + name, "engine": "celery", "kind": "cron",
					"expression": "0 3 * * *", "task_name": "add", "is_enabled": false}, 201, &made)
				signedInWithKey(t, s, token).post("/p/default/schedules/" + made.ID + "/enable").shows()
				schedules = append(schedules, made.ID)
				ticked = append(ticked, "revoke", uuid.MustParse(s.Text("SELECT hex(id) FROM api_keys WHERE name = '"+name+"'")).String())
			}
			ticked = append(ticked, "revoke", keys["enrol"])
			address := "/account/keys"
			if who == "an admin" {
				v, address = adminAccount(t, s, "ada@example.org"), "/people/"+id+"/reset"
			}
			v.answer(v.get(address), "revoke", keys["laptop"]).shows("Revoked 1 key").lacks("set up")
			list := v.answer(v.get(address), ticked...).shows("Revoked 3 keys")
			if who == "an admin" {
				list = v.get(list.shows("Reset link ready").addressOf("Review what the keys set up"))
			}
			list.shows("Schedule of-ci", "Schedule of-cron", "changed by API key cron")
			list = v.answer(list, "ids", schedules[1]).shows("Disabled 1 item.", "Schedule of-ci").lacks("of-cron")
			v.answer(list, "ids", schedules[0]).shows("Disabled 1 item.")
			if n := s.Count("SELECT count(*) FROM schedules WHERE is_enabled"); n != 0 {
				t.Errorf("%d schedules are still enabled", n)
			}
		})
	}
}
