package console_test

import (
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
)

func TestSSOUsersAreSuspendedByDefault(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	const day = 24 * time.Hour
	r := newSSORig(t, forStaff)
	r.signIn(memberOfGroups("ada", "staff"))
	r.Clock.Advance(29 * day)
	r.wantSuspension("ada", "")
	r.Clock.Advance(2 * day)
	r.wantSuspension("ada", "unconfirmed")
	r.signIn(memberOfGroups("ada", "staff"))
	r.wantSuspension("ada", "")
}
