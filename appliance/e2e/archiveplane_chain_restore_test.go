package e2e

import (
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

// awaitMet waits until a policy has so many decisions, and all are met.
func (r folderRig) awaitMet(policy string, decisions int) {
	r.t.Helper()
	r.Eventually(policy+" to be met", func() bool {
		var plan shape.PolicyPlan
		r.Do("POST", policy+"/dry-run", nil, 200, &plan)
		return plan.Counts["met"] == decisions && len(plan.Items) == decisions
	})
}

func TestARestorePrefersTheCopyThatHasFollowedADeletion(t *testing.T) {
	r := newSharedFolderRig(t)
	usb, nas := r.to, r.addThird("nas", "photos") // the stale copy is at the older daemon, which comes first in a tie
	r.between(nas, r.from)
	r.chainOver(nas, usb)
	r.chainIsMet(1)
	r.Do("POST", drawerPolicy+"/disable", "{}", 200, nil)
	must(t, os.Remove(r.from.at("photos/00.jpg")))
	r.Eventually("the NAS to follow", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		_, err := os.Stat(nas.at("photos/00.jpg"))
		return err != nil
	})
	r.plans("photos met")
	r.replaceDisk("content", "from-content", func() {})
	r.Eventually("the folder to be missed", func() bool { return len(r.restoration().Batches) > 0 })
	if b := r.restoration().Batches; len(b) != 1 || b[0].From.Name != "nas" || len(b[0].Gaps) > 0 {
		t.Errorf("the restore is %+v", b)
	}

	nas.Stop()
	r.holders = []*holder{r.from, usb}
	r.later(time.Hour) // the server takes a stopped daemon for offline only after a while
	b := r.restoration().Batches
	if len(b) != 1 || b[0].From.Name != usb.Name {
		t.Fatalf("without the NAS, the restore is %+v", b)
	}
	for _, want := range []string{"still has 1 file (photos/00.jpg) that the source had deleted", "daemon nas is offline"} {
		if !strings.Contains(strings.Join(b[0].Gaps, "\n"), want) {
			t.Errorf("no %q in %q", want, b[0].Gaps)
		}
	}
}
