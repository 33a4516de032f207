package console_test

import (
	"net/http"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
)

func TestLargeFormsNeedASession(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	const editor = "/p/default/schedules/new"
	args := `["` + strings.Repeat("é", 30_000) + `"]`
	v := signedIn(t, s, "operator")
	v.fillIn(v.get(editor), "name", "large", "task_name", "t", "engine", "celery", "expression", "30 2 * * *", "args", args)
	var stored shape.Page[shape.Schedule]
	s.Do("GET", "/projects/default/schedules", nil, http.StatusOK, &stored)
	if len(stored.Items) != 1 || string(stored.Items[0].Args) != args {
		t.Error("the editor did not store 60 kB of arguments")
	}
	stranger(t, s).post(editor, "args", args).is(http.StatusUnauthorized)
	stranger(t, s).post("/in", "email", args).is(http.StatusRequestEntityTooLarge)
}
