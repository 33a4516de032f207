package console_test

import (
	"testing"

	"signalbox/appliance/appliancetest"
)

func TestUpgradedServerIsAskedForASizeLimit(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	s.Stop()
	s.Write(`UPDATE meta SET key = 'ballast', value = zeroblob(9000000) WHERE key = 'history_limit'`)
	s.Restart()
	admin := signedIn(t, s, "admin")
	admin.get("/").shows("size limit for history", "Choose")
	admin.get("/system").shows("healthy", "no size limit yet", "No forecast yet", "tasks and events")
	admin.post("/system/limit", "limit", "20").is(422, "at least 8MiB")
	admin.post("/system/limit", "limit", "8MiB").is(422, "permanently deleted")
	admin.get("/system").shows("no size limit yet")
	admin.post("/system/limit", "limit", "20GiB").shows("limit of 20.0 GiB").lacks("no size limit yet")
}
