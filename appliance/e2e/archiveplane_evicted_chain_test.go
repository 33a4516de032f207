package e2e

import (
	"os"
	"strings"
	"testing"

	"signalbox/appliance/archive/jobsql"
	"signalbox/transport/api/shape"
)

// chainRig has the folder "old" with 10 files, which policies have copied from "from" to "to", and from there to "usb".
type chainRig struct {
	folderRig
	usb  *holder
	name string // of the folder at the copies
}

func newChainRig(t *testing.T) chainRig {
	r := chainRig{folderRig: newSharedFolderRig(t), name: "old"}
	r.usb = r.chainTo()
	r.whileStopped(func() { r.from.fill("old", 10) })
	r.chainIsMet(1)
	r.rest()
	return r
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

// changeCopy lets no job see half of a change to the first copy.
func (r chainRig) changeCopy(change func()) {
	r.rest()
	r.to.Stop()
	change()
	r.to.Start()
	r.online(r.to.machine)
}

func (r chainRig) damageCopy() {
	r.changeCopy(func() {
		must(r.t, os.Remove(r.to.at(r.name+"/03.jpg")))
		r.to.put(r.name+"/01.jpg", "other bytes than were evicted")
	})
}

// drawerHold waits until the refresh of the last copy is held. It fails if an evicted file has left that copy.
func (r chainRig) drawerHold() (hold shape.HeldRefresh) {
	r.t.Helper()
	r.Eventually("the hold", func() bool {
		var plan shape.PolicyPlan
		r.Do("POST", drawerPolicy+"/dry-run", nil, 200, &plan)
		if _, err := os.Stat(r.usb.at(r.name + "/03.jpg")); err != nil {
			r.t.Fatalf("the last copy of an evicted file is gone: %v", err)
		}
		for _, d := range plan.Items {
			if len(d.Held) > 0 && d.Step == nil {
				hold = d.Held[0]
			}
		}
		return hold.PreviewID != ""
	})
	return hold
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

func TestDamageToEvictedFilesIsNotCopiedOnward(t *testing.T) {
	r := newChainRig(t)
	r.evictFirst("old")
	r.damageCopy()
	why := r.drawerHold().Why
	for _, want := range []string{"2 files (old/01.jpg, old/03.jpg)", "`signalbox versions restore old/01.jpg --from usb --to to`"} {
		if !strings.Contains(why, want) {
			t.Errorf("the hold says %q, want %q", why, want)
		}
	}
	r.has(r.usb, "old/01.jpg", "the picture old1")

	r.between(r.usb, r.to)
	r.Eventually("the policy to bring the missing file", func() bool { // which would outdate the preview of the restore
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		_, err := os.Stat(r.to.at("old/03.jpg"))
		return err == nil && r.Count(`SELECT count(*) FROM archive_jobs WHERE `+jobsql.Transfer+` AND ended_at IS NULL`) == 0
	})
	r.restore(shape.NewRestore{Path: "old/01.jpg", From: shape.UUID(r.usb.ID.String()), To: shape.UUID(r.to.ID.String())})
	r.allMet()
	r.has(r.to, "old/01.jpg", "the picture old1")
	r.has(r.to, "old/03.jpg", "the picture old3")
}

func TestAnApprovedChangeToEvictedFilesEndsTheAlert(t *testing.T) {
	r := newChainRig(t)
	r.evictFirst("old")
	r.damageCopy()
	r.Do("POST", drawerPolicy+"/approve", fields{"previews": []string{r.drawerHold().PreviewID}}, 200, nil)
	r.allMet()
	r.has(r.usb, "old/01.jpg", "other bytes than were evicted")

	r.whileStopped(func() { r.from.put("old/new.jpg", "the folder refills") })
	r.Eventually("the new file", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		_, err := os.Stat(r.to.at("old/new.jpg"))
		return err == nil
	})
	r.allMet()
	r.has(r.to, "old/01.jpg", "other bytes than were evicted")

	// Only the last copy has a version of the removed file.
	r.between(r.usb, r.from)
	r.restore(shape.NewRestore{Path: "old/03.jpg"})
	r.has(r.from, "old/03.jpg", "the picture old3")
}

func TestDamageToFilesThatAPolicyEvictedIsHeld(t *testing.T) {
	r := newChainRig(t)
	r.between(r.from, r.usb)
	rule := shape.PolicyRule{Source: shape.UUID(r.from.ID.String()), Copies: 2, KeepFreeBytes: 1, GiveUp: &shape.PolicyGiveUp{RetentionSeconds: new(int64(0))},
		On: []shape.PolicyPlace{{Daemon: shape.UUID(r.to.ID.String())}, {Daemon: shape.UUID(r.usb.ID.String())}}}
	rule.Select.Paths = []string{"from-content/old"}
	r.Do("POST", "/archive/policies", shape.NewArchivePolicy{Name: "cold", Rule: rule}, 201, nil)
	r.Do("POST", "/archive/policies/cold/enable", `{"revision":1}`, 200, nil)
	r.Eventually("the eviction", func() bool {
		return r.Count(`SELECT count(*) FROM archive_jobs WHERE `+jobsql.Evict+` AND `+jobsql.Completed) == 1
	})
	r.damageCopy()
	hold := r.drawerHold()
	r.has(r.usb, "old/01.jpg", "the picture old1")
	r.plans("old unmet")

	r.Do("POST", drawerPolicy+"/approve", fields{"previews": []string{hold.PreviewID}}, 200, nil)
	r.allMet()
}

func TestEditsBesideEvictedFilesNeedNoApproval(t *testing.T) {
	r := newChainRig(t)
	r.evictFirst("old", "01.jpg")
	r.whileStopped(func() {
		r.from.put("old/02.jpg", "an ordinary edit")
		must(t, os.Remove(r.from.at("old/03.jpg")))
	})
	r.Eventually("the edit to reach the last copy", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		r.Do("POST", drawerPolicy+"/dry-run", nil, 200, nil)
		got, _ := os.ReadFile(r.usb.at("old/02.jpg"))
		return string(got) == "an ordinary edit"
	})
	r.has(r.usb, "old/01.jpg", "the picture old1")
}

func TestTheVersionOfAnEvictedFileDoesNotExpire(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("2025", 5)
	r.keeps(expiring)
	r.plans("2025 met")
	r.evictFirst("2025", "01.jpg")
	r.whileStopped(func() { r.from.fill("other", 2) })
	r.plans("2025 met", "2025 met", "other met")
	r.rest()
	r.await(r.startJob(r.preview(r.transfer("2025", fields{"refresh": true, "destination": fields{"root": "to-content"},
		"policies": fields{"keep_free_bytes": 1, "stage_methods": []string{"copy"}}}))).ID, "completed")
	r.onlyOtherVersionsExpire("2025 unmet: its source was evicted", "2025 met", "other met")
}
