package e2e

import (
	"signalbox/transport/api/shape"
)

// chainRig has the folder "old" with 10 files, which policies have copied from "from" to "to", and from there to "usb".
type chainRig struct {
	folderRig
	usb  *holder
	name string // of the folder at the copies
}

// evictFirst evicts and purges the folder that was copied first, or the named files of it.
func (r folderRig) evictFirst(name string, files ...string) {
	var jobs shape.Page[shape.Job]
	r.Do("GET", "/jobs?state=completed&operation=transfer", nil, 200, &jobs)
	request := fields{"policies": fields{"trash_retention_seconds": 0}}
	if len(files) > 0 {
		request["files"] = files
	}
	r.await(r.startJob(r.preview(r.evict(jobs.Items[len(jobs.Items)-1].ID, name, request))).ID, "completed")
	r.rest()
}

func (r chainRig) allMet() {
	r.t.Helper()
	for _, policy := range []string{drawerPolicy, keepPolicy} {
		r.Eventually(policy+" to be met", func() bool {
			var plan shape.PolicyPlan
			r.Do("POST", policy+"/dry-run", nil, 200, &plan)
			return len(plan.Items) > 0 && plan.Counts["met"] == len(plan.Items)
		})
	}
	defer func() {
		if r.t.Failed() {
			r.t.Logf("needs attention: %+v", statusOf(r.Server).Attention)
		}
	}()
	r.Eventually("the alerts to end", func() bool { return len(statusOf(r.Server).Attention) == 0 })
}
