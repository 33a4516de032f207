package e2e

import (
	"os"
	"slices"
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

const drawerPolicy = "/archive/policies/drawer"

// chainTo adds a third daemon, and policies that copy from the first to the second and from there to the third.
// All three have the folders already.
func (r folderRig) chainTo(folders ...string) (usb *holder) {
	usb = r.addThird("usb", folders...)
	r.chainOver(r.to, usb)
	return usb
}

// addThird starts another daemon, and gives all three the folders.
func (r folderRig) addThird(name string, folders ...string) *holder {
	third := r.holder(name, nil)
	third.Options.Dialer, third.Config.Roots[0].Disk = mounting{mounting{third.Options.Dialer}}, name
	for _, h := range r.holders {
		for _, folder := range folders {
			h.seed(r.t, folder, 10)
		}
	}
	r.from.Restart()
	r.to.Restart()
	third.Start()
	return third
}

// chainOver enables the policy keep from the source to nas, and the policy drawer from there to usb.
func (r folderRig) chainOver(nas, usb *holder) {
	r.between(nas, usb)
	r.between(r.from, nas)
	for i, pair := range [][2]*holder{{r.from, nas}, {nas, usb}} {
		name := []string{"keep", "drawer"}[i]
		rule := shape.PolicyRule{Source: shape.UUID(pair[0].ID.String()), Copies: 2, Refresh: true, KeepFreeBytes: 1,
			On: []shape.PolicyPlace{{Daemon: shape.UUID(pair[1].ID.String())}}}
		rule.Select.All = true
		r.Do("POST", "/archive/policies", shape.NewArchivePolicy{Name: name, Rule: rule}, 201, nil)
		r.Do("POST", "/archive/policies/"+name+"/enable", `{"revision":1}`, 200, nil)
	}
}

// chainIsMet waits until both policies have recorded so many folders, and are met.
func (r folderRig) chainIsMet(folders int) {
	r.t.Helper()
	for _, policy := range []string{keepPolicy, drawerPolicy} {
		r.Eventually(policy+" to be met", func() bool {
			var plan shape.PolicyPlan
			r.Do("POST", policy+"/dry-run", nil, 200, &plan)
			return plan.Counts["met"] == folders && r.Count(`SELECT count(*) FROM archive_policy_content`) == 2*folders
		})
	}
}

func TestAWipedSourceIsReportedThoughTwoCopiesRemain(t *testing.T) {
	r := newSharedFolderRig(t)
	r.chainTo("music", "photos")
	r.chainIsMet(2)
	r.from.Stop()
	must(t, os.RemoveAll(r.from.at("music")))
	must(t, os.RemoveAll(r.from.at("photos")))
	r.from.Start()
	r.online(r.from.machine)
	r.plans("music unmet: from no longer has it", "`signalbox policies restore keep` copies it back")
	r.Eventually("the shortfall", func() bool { return r.Count(`SELECT count(*) FROM archive_policy_shortfalls`) > 0 })
	r.Do("POST", keepPolicy+"/forget", map[string]any{}, 200, nil)
	r.plans()
}

func TestThumbnailsInTheCopyOfADeletedFolderStartNoJob(t *testing.T) {
	r := newSharedFolderRig(t)
	r.to.put("photos/@eaDir/00.jpg", "thumbnail")
	r.chainTo("music", "photos")
	r.chainIsMet(2)
	must(t, os.Rename(r.from.at("photos"), t.TempDir()+"/photos"))
	r.Eventually("the deletion to be met", func() bool {
		var plan shape.PolicyPlan
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, &plan)
		if n := r.Count(`SELECT count(*) FROM archive_batch_items`); n > 0 {
			t.Fatalf("%d jobs were queued: %+v", n, plan.Items)
		}
		kept := slices.ContainsFunc(plan.Items, func(d shape.PolicyDecision) bool { return strings.Contains(d.Why, "it stays at to and usb") })
		return kept && plan.Counts["met"] == len(plan.Items)
	})
	r.quiet()
}
