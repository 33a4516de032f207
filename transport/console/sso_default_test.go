package console_test

import (
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/config"
)

func TestSSOUsersAreSuspendedByDefault(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	const day = 24 * time.Hour
	r := newSSORig(t, func(c *config.Config) {
		forStaff(c)
		c.OIDC.Roles = []config.GroupRole{{Group: "staff", Role: "viewer"}}
	})
	ada := r.signIn(memberOfGroups("ada", "staff"))
	for _, path := range []string{"/account", "/keys/new"} {
		ada.get(path).shows("at least every 30 days")
	}
	r.Clock.Advance(29 * day)
	r.wantSuspension("ada", "")
	r.Clock.Advance(2 * day)
	r.wantSuspension("ada", "unconfirmed")
	r.signIn(memberOfGroups("ada", "staff"))
	r.wantSuspension("ada", "")
}
