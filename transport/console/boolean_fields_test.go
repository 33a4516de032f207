package console_test

import (
	"net/http"
	"testing"

	"signalbox/transport/api/shape"
)

// Reading a mistyped hand_over or forget as false would destroy more than was asked for.
func TestMistypedBooleansAreRefused(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	t.Run("hand_over", func(t *testing.T) {
		var key shape.MintedAPIKey
		s.Do("POST", "/api-keys", map[string]any{"name": "old", "role": "admin"}, http.StatusCreated, &key)
		token := signedInWithKey(t, s, key.Token).post("/keys/new", "name", "ci", "role", "admin").capture(`(z4k_[\w-]{43})`)
		ci, admin := signedInWithKey(t, s, token), signedIn(t, s, "admin")
		admin.post("/keys/"+key.ID+"/revoke", "confirm", "old", "hand_over", "yes").is(http.StatusUnprocessableEntity)
		admin.post("/keys/"+key.ID+"/revoke", "confirm", "old", "hand_over", "1").shows("Revoked")
		ci.wantSignedIn(true)
	})
	t.Run("forget", func(t *testing.T) {
		var made shape.Schedule
		s.Do("POST", "/projects/default/schedules", map[string]any{"name": "n", "engine": "celery", "task_name": "t", "kind": "interval",
			"expression": "3600", "scheduler": "celery-beat"}, http.StatusCreated, &made)
		v, form := signedIn(t, s, "operator"), "/p/default/schedules/"+made.ID+"/delete"
		v.post(form, "confirm", "n", "forget", "yes").is(http.StatusUnprocessableEntity)
		v.post(form, "confirm", "n", "forget", "1").shows("Deleted")
	})
	t.Run("include_removed", func(t *testing.T) {
		signedIn(t, s, "viewer").get("/routes?include_removed=yes").is(http.StatusUnprocessableEntity)
	})
}
