package e2e

import (
	"net/http"
	"testing"

	"signalbox/appliance/appliancetest"
)

// Archive 5.3: listing makes a daemon read its disks, so connecting must not cause it.
func TestRegistrationAsksForNoInventory(t *testing.T) {
	// On a running clock, the history of free space would ask at a random moment of the first minute.
	s := appliancetest.Start(t, frozen())
	nas := s.NewMachine("nas")
	nas.Put("content", "films/a", []byte("a"))
	requests := func() int { return s.Count("SELECT count(*) FROM inventory_requests") }

	nas.Start()
	nas.Restart()
	if n := requests(); n != 0 {
		t.Errorf("two registrations made %d requests", n)
	}
	s.Do("POST", "/daemons/"+nas.ID.String()+"/inventory", fields{"scope": "resources"}, http.StatusOK, nil)
	if requests() == 0 {
		t.Error("a user's request was not counted")
	}
}
