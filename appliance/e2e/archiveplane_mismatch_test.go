package e2e

import (
	"testing"

	"signalbox/appliance/appliancetest/needs"
)

func TestAMismatchThatAStepFindsEndsTheVerification(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for _, c := range []struct {
		name            string
		atTarget, older bool
		code, then      string
	}{
		{name: "source", code: "stale_fingerprint", then: "unproven [changed ]"},
		{name: "source copied before the upgrade", older: true, code: "stale_fingerprint", then: "unproven [changed ]"},
		{name: "target", atTarget: true, code: "integrity_failure", then: "unread [ changed]"},
		{name: "target copied before the upgrade", atTarget: true, older: true, code: "integrity_failure", then: "unread [ changed]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			r := newSafeRig(t, inClients)
			h := r.from
			if c.atTarget {
				h = r.to
			}
			if c.older {
				r.forgetReadings(h)
			}
			r.tag(h.Path("content", "pack/c"), true)
			r.fails(r.await(r.startJob(r.preview(r.evict(r.transferID, "pack", nil))).ID, "failed"), c.code)
			r.is(c.then)
			r.foundByAScrub()
		})
	}
}

func TestATransferThatFindsItsSourceEditedEndsItsVerification(t *testing.T) {
	t.Parallel()
	r := newSafeRig(t, inClients)
	r.forgetReadings(r.from)
	r.tag(r.from.Path("content", "pack/c"), true)
	third := r.holder("third", nil)
	third.Start()
	r.between(r.from, third)
	r.fails(r.hurry(r.startJob(r.copying("pack", nil)).ID, "failed"), "integrity_failure")
	r.is("unproven [changed ]")
	r.foundByAScrub()
}

func (r *safeRig) foundByAScrub() {
	r.t.Helper()
	r.scrubsBegin()
	r.Eventually("the scrub that nobody asked for", func() bool {
		return r.Count(`SELECT count(*) FROM archive_copies WHERE rotten_since IS NOT NULL`) == 1
	})
}
