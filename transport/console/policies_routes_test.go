package console_test

import (
	"testing"

	"signalbox/appliance/appliancetest"
)

func TestANewPolicyGetsItsRoute(t *testing.T) {
	t.Parallel()
	r := newArchiveRig(t, func(_, _ *appliancetest.Machine) {})
	policy := r.post("/policies/new", "name", "back", "rule.source", r.attic.ID.String(), "rule.select.all", "true", "rule.copies", "2").
		shows("Created and tested 1 route")
	r.post(policy.path + "/routes").shows("No route is missing")
	r.get("/routes").shows("auto-attic-to-nas")
}
