package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

// A move between two folders takes two jobs, which run in any order.
func TestAMoveSendsNothingWhereverTheOtherJobIs(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		stopAt string // where the job that removes the files waits
		goesOn bool   // it goes on as soon as the other job has found them
	}{
		{"not yet removed", "refresh: checked", false},
		{"removed once found", "refresh: checked", true},
		{"removed and not logged", "refresh: retired", false},
		{"logged", "commit: checked", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newFolderRig(t)
			r.from.fill("inbox/day", 5)
			r.from.fill("inbox/rest", 20) // enough that the removal is not held
			r.from.fill("summer", 2)
			r.keeps(refreshing)
			r.plans("inbox met", "summer met")
			// From here on the files share their inodes with versions.
			r.atOnce(func() { r.rename(r.from, "inbox/day", "inbox/monday") })
			r.plans("inbox met", "summer met")

			var stopped atomic.Bool
			released := make(chan struct{})
			release := sync.OnceFunc(func() { close(released) })
			defer release()
			r.to.on(c.stopAt, func() {
				if !stopped.Swap(true) {
					<-released
				}
			})
			outside := filepath.Join(t.TempDir(), "monday")
			must(t, os.Rename(r.from.at("inbox/monday"), outside))
			r.Eventually("the job that removes the files", func() bool {
				r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
				return stopped.Load()
			})
			if c.goesOn {
				retired := make(chan struct{})
				r.to.on("refresh: retired", sync.OnceFunc(func() { close(retired) }))
				r.to.on("transfer: located", func() {
					release()
					select {
					case <-retired:
					case <-t.Context().Done():
					}
				})
			}
			must(t, os.Rename(outside, r.from.at("summer/monday")))
			r.Eventually("the files in their new folder", func() bool {
				r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
				_, err := os.Lstat(r.to.at("summer/monday/04.jpg"))
				return err == nil
			})
			release()
			r.plans("inbox met", "summer met")
			sameListing(t, listing(t, r.to.at("")), listing(t, r.from.at("")))
			if n := r.jobsThatReused(5); n != 2 {
				t.Errorf("%d of both moves sent nothing; the last job says %s", n, r.lastSent())
			}
		})
	}
}

// jobsThatReused counts the transfers whose target already had that many of their files.
func (r folderRig) jobsThatReused(files int) (n int) {
	var jobs shape.Page[shape.Job]
	r.Do("GET", "/jobs?state=completed&operation=transfer", nil, 200, &jobs)
	for _, listed := range jobs.Items {
		j := r.job(listed.ID)
		_, evidence := j.step("transfer")
		if strings.Contains(fmt.Sprint(evidence), fmt.Sprintf("the target had them: %d files", files)) {
			n++
		}
	}
	return n
}

// By the time that a scrub looks for the old name, the inventory has forgotten that it ever listed it.
func TestACopyRenamedByHandIsNotMissedMonthsLater(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("holiday", 3)
	r.keeps(refreshing)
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
