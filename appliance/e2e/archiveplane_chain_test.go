package e2e

import (
	"os"
	"testing"

	"signalbox/transport/api/shape"
)

const drawerPolicy = "/archive/policies/drawer"

// chainTo adds a third daemon, and policies that copy from the first to the second and from there to the third.
// All three have the folders already.
func (r folderRig) chainTo(change func(*shape.PolicyRule), folders ...string) (usb *holder) {
	usb = r.addThird("usb", folders...)
	r.chainOver(r.to, usb, change)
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
func (r folderRig) chainOver(nas, usb *holder, change func(*shape.PolicyRule)) {
	r.between(nas, usb)
	r.between(r.from, nas)
	for i, pair := range [][2]*holder{{r.from, nas}, {nas, usb}} {
		name := []string{"keep", "drawer"}[i]
		rule := shape.PolicyRule{Source: shape.UUID(pair[0].ID.String()), Copies: 2, KeepFreeBytes: 1,
			On: []shape.PolicyPlace{{Daemon: shape.UUID(pair[1].ID.String())}}}
		rule.Select.All = true
		change(&rule)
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
	r.chainTo(addingOnly, "music", "photos")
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
