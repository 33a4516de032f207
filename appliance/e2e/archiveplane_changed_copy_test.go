package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

// whileTargetStopped changes a copy so that no listing sees half of the change.
func (r folderRig) whileTargetStopped(h *holder, change func()) {
	r.rest()
	h.Stop()
	change()
	h.Start()
	r.online(h.machine)
}

func (r folderRig) awaitRepair() {
	r.Eventually("the repair", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return r.Count(`SELECT count(*) > 0 AND min(CAST(value AS TEXT) ->> 'RepairedAt' > '1') FROM meta WHERE key LIKE 'archive_changed:%'`) == 1
	})
}

func TestTheOnlyCopyIsNotRestoredOnceOverwritten(t *testing.T) {
	r := newLooseRig(t, 0, "taxes")
	r.awaitCompared()
	r.whileTargetStopped(r.to, func() {
		for i := range 5 {
			r.to.put(fmt.Sprintf("taxes/%02d.jpg", i), fmt.Sprint("encrypted beyond recognition ", i))
		}
	})
	r.plans("was changed outside Signalbox")
	var refusal fields
	r.Do("POST", "/archive/restores", shape.NewRestore{Path: "taxes"}, 409, &refusal)
	if !strings.Contains(fmt.Sprint(refusal), "name it with --from to") {
		t.Errorf("the refusal is %v", refusal)
	}

	r.Do("POST", keepPolicy+"/disable", fields{}, 200, nil)
	must(t, os.RemoveAll(r.from.at("taxes")))
	var plan shape.SourceRestore
	r.Do("POST", keepPolicy+"/restore", fields{}, 200, &plan)
	if len(plan.Batches) > 0 || !strings.Contains(fmt.Sprint(plan.Unknown), "was changed outside Signalbox") {
		t.Errorf("the policy's restore is %+v", plan)
	}
}

func (r folderRig) awaitCompared() {
	r.Eventually("the comparison", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_comparisons WHERE policy_no <> 0 AND copy_state <> '' AND behind_since IS NULL`) == 1
	})
}

func TestManyFilesRenamedAtACopyAreReportedThoughCopiedAgain(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("taxes", 12)
	r.keeps(refreshing)
	r.plans("taxes met")
	r.awaitCompared()
	alerts := r.catchAll()
	r.whileTargetStopped(r.to, func() {
		must(t, os.Remove(r.to.at("taxes/00.jpg")))
		r.to.put("taxes/@eaDir/01.jpg", "a thumbnail")
		r.to.put("taxes/index.db", "of a media server")
	})
	r.awaitRepair()
	r.passes(30 * time.Second)
	alerts.got("all")
	before := shape.At(r.clock.Now())

	r.whileTargetStopped(r.to, func() {
		for i := range 12 {
			name := fmt.Sprintf("taxes/%02d.jpg", i)
			r.to.put(name+".locked", fmt.Sprint("encrypted beyond recognition ", i))
			must(t, os.Remove(r.to.at(name)))
		}
	})
	r.plans("taxes met: 2 copies; only at to: 13 files")
	r.awaitRepair()
	const blamed = "the copy of taxes at to was changed outside Signalbox: 12 files"
	r.tells(alerts, blamed)
	r.allClocksBy(2 * time.Minute)
	r.tells(alerts, "the changed files of taxes were copied to to again")
	alerts.got("all", blamed)

	r.forgetStates()
	var refusal fields
	r.Do("POST", "/archive/restores", shape.NewRestore{Path: "taxes", AsOf: before, Delete: true}, 409, &refusal)
	if !strings.Contains(fmt.Sprint(refusal), "earlier days may lack them or have them damaged") {
		t.Errorf("the refusal is %v", refusal)
	}
}
