package e2e

import (
	"testing"
	"time"
)

// By the time that a scrub looks for the old name, the inventory has forgotten that it ever listed it.
func TestACopyRenamedByHandIsNotMissedMonthsLater(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("holiday", 3)
	r.keeps(addingOnly)
	r.plans("holiday met")
	r.shows("holiday safe")
	r.Do("POST", keepPolicy+"/disable", map[string]any{}, 200, nil)
	const made = `SELECT count(*) FROM archive_copies WHERE verified_job_no IS NOT NULL AND outdated = 0`
	r.Eventually("the report of the copy", func() bool { return r.Count(made+` AND report IS NOT NULL`) == 1 })
	r.rest()
	for _, h := range r.holders {
		r.rename(h, "holiday", "summer")
	}
	r.shows("summer")
	r.later(48 * time.Hour)
	r.Eventually("the old name to be pruned", func() bool { return r.Count(`SELECT count(*) FROM daemon_resources WHERE absent`) == 0 })

	r.later(100 * 24 * time.Hour)
	r.Eventually("the scrub of the old name", func() bool { return r.Count(made+` AND report IS NULL`) == 1 })
	if n := r.Count(`SELECT count(*) FROM archive_absences`); n > 0 {
		t.Errorf("%d copies are missed: %+v", n, r.copiesNow(r.from.machine, r.to.machine).Items)
	}
}
