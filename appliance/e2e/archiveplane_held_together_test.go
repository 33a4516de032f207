package e2e

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

func looseName(i int) string { return fmt.Sprintf("%d.txt", i) }

// newLooseRig keeps n loose files and folders of five files.
func newLooseRig(t *testing.T, n int, folders ...string) folderRig {
	r := newSharedFolderRig(t)
	for i := range n {
		r.from.put(looseName(i), fmt.Sprint("the first line\nthe second line\nline ", i))
	}
	for _, name := range folders {
		r.from.fill(name, 5)
	}
	r.keeps(refreshing)
	r.allMet(n + len(folders))
	return r
}

func (r folderRig) allMet(n int) { r.plans(slices.Repeat([]string{" met: "}, n)...) }

// encryptLoose overwrites files in place, and gives them a suffix, which may be empty.
func (r folderRig) encryptLoose(from, to int, suffix string) {
	for i := from; i < to; i++ {
		r.from.put(looseName(i), fmt.Sprint("encrypted beyond all recognition, and longer ", i))
		r.rename(r.from, looseName(i), looseName(i)+suffix)
	}
}

func (r folderRig) encrypt(folder string, files int) {
	for i := range files {
		r.from.put(fmt.Sprintf("%s/%02d.jpg", folder, i), fmt.Sprint("encrypted beyond recognition ", folder, i))
	}
}

// plansHeld waits for so many decisions with a reason, and so many others that are met.
func (r folderRig) plansHeld(held int, why string, met int) {
	r.t.Helper()
	r.plans(append(slices.Repeat([]string{why}, held), slices.Repeat([]string{" met: "}, met)...)...)
}

// approveTheHold fails unless there is exactly one.
func (r folderRig) approveTheHold() {
	r.t.Helper()
	var plan shape.PolicyPlan
	var ids []string
	r.Do("POST", keepPolicy+"/dry-run", nil, 200, &plan)
	for _, d := range plan.Items {
		for _, h := range d.Held {
			ids = append(ids, h.PreviewID)
		}
	}
	if ids = slices.Compact(ids); len(ids) != 1 {
		r.t.Fatalf("the holds are %q", ids)
	}
	r.Do("POST", keepPolicy+"/approve", fields{"previews": ids}, 200, nil)
}

func TestEncryptedLooseFilesAreOneHold(t *testing.T) {
	t.Parallel()
	for suffix, copied := range map[string]int{"": 1, ".locked": 5} {
		t.Run("suffix"+suffix, func(t *testing.T) {
			r := newLooseRig(t, 4)
			r.whileStopped(func() {
				r.encryptLoose(0, 4, suffix)
				r.from.put("new.txt", "written meanwhile")
			})
			const why = "loose files of root from-content were rewritten or replaced"
			r.plansHeld(4, why, copied)
			for i := range 4 {
				r.has(r.to, looseName(i), fmt.Sprint("the first line\nthe second line\nline ", i))
			}
			r.has(r.to, "new.txt", "written meanwhile")
			r.Eventually("all to be unmet", func() bool {
				return r.Count(`SELECT count(*) FROM archive_policy_shortfalls WHERE verdict = 'unmet'`) == 4
			})
			alerts := r.catchAll()
			const held = "the backups of 4 items from from are on hold"
			r.tells(alerts, held)

			r.approveTheHold()
			r.allMet(4 + copied)
			r.has(r.to, looseName(3)+suffix, "encrypted beyond all recognition, and longer 3")
			r.allClocksBy(2 * time.Minute)
			r.tells(alerts, "Resolved: policy keep is no longer blocked")
			alerts.got("all", held)
		})
	}
}

func TestTwoPoliciesThatHoldOneFolderSendOneAlert(t *testing.T) {
	r := newLooseRig(t, 0, "papers")
	r.enablePolicy("second", r.nas, r.vault, fields{"refresh": true, "select": fields{"paths": []string{"from-content/papers"}}})
	alerts := r.catchAll()
	r.Do("POST", "/archive/policies/second/disable", "{}", 200, nil)
	r.whileStopped(func() { r.encrypt("papers", 5) })
	const held = "the backup of papers from from is on hold"
	r.tells(alerts, held)
	r.Do("POST", "/archive/policies/second/enable", `{"revision":1}`, 200, nil)
	r.Eventually("both holds to be known", func() bool {
		r.passes(5 * time.Second)
		return r.Count(`SELECT count(*) FROM notification_cases WHERE is_open AND condition = 'refresh_held' AND channel_no > 0`) == 2
	})
	alerts.got("all", held)
}

func TestDeletingEncryptedFilesAfterARestoreIsNoIncident(t *testing.T) {
	r := newLooseRig(t, 4)
	r.whileStopped(func() { r.encryptLoose(0, 4, ".locked") })
	r.plansHeld(4, "rewritten or replaced", 4)
	r.Eventually("the stored hold", func() bool { return r.Count(`SELECT count(*) FROM archive_held_changes`) == 4 })
	r.restoreDirectory(shape.NewRestore{Path: "from:"})
	r.has(r.from, looseName(3), "the first line\nthe second line\nline 3")
	r.allMet(8)
	r.whileStopped(func() {
		for i := range 4 {
			must(t, os.Remove(r.from.at(looseName(i)+".locked")))
		}
	})
	r.Eventually("the deletions", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM meta WHERE key LIKE 'archive_deleted:%'`) == 8
	})
	alerts := r.catchAll()
	r.allClocksBy(3 * time.Minute)
	r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
	r.passes(30 * time.Second)
	alerts.got("all")
}

func TestAHoldSaysWhatTheCopyTookBeforeIt(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("papers", 24)
	r.keeps(refreshing)
	r.allMet(1)
	alerts := r.catchAll()
	r.passes(5 * time.Second)
	r.whileStopped(func() { r.encrypt("papers", 5) })
	r.copyGets("papers/04.jpg", "encrypted beyond recognition papers4")
	r.allMet(1)
	r.whileStopped(func() { r.encrypt("papers", 24) })
	held := r.tells(alerts, "the backup of papers from from is on hold")
	command := regexp.MustCompile("`signalbox versions restore papers --as-of (\\S+) --delete`")
	if !command.MatchString(held.text) {
		t.Fatalf("the message is %q", held.text)
	}

	r.restore(shape.NewRestore{Path: "papers"})
	r.has(r.from, "papers/04.jpg", "encrypted beyond recognition papers4")
	closed := r.tells(alerts, "Closed: the hold of papers has ended, but it may still have earlier damage")
	r.restore(shape.NewRestore{Path: "papers", AsOf: shape.Timestamp(command.FindStringSubmatch(closed.text)[1])})
	r.has(r.from, "papers/04.jpg", "the picture papers4")
}

func TestWhatPassedBeforeAHoldKeepsItOpen(t *testing.T) {
	r := newLooseRig(t, 2, "papers")
	r.whileStopped(func() { r.encrypt("papers", 3) })
	r.copyGets("papers/02.jpg", "encrypted beyond recognition papers2")
	r.allMet(3)
	r.whileStopped(func() { r.encryptLoose(0, 2, "") })
	const why = "5 of 7 loose files and files in small folders"
	r.plansHeld(3, why, 0)
	r.Eventually("the stored hold", func() bool { return r.Count(`SELECT count(*) FROM archive_policies WHERE unmet = 3`) == 1 })

	r.restore(shape.NewRestore{Path: looseName(0)})
	r.plansHeld(2, why, 1)
	r.restore(shape.NewRestore{Path: looseName(1)})
	r.plans("papers unmet: its copy was refreshed before", "0.txt met", "1.txt met")
	r.approveTheHold()
	r.allMet(3)
}

func TestALooseFileIsHeldWithSeveralFolders(t *testing.T) {
	r := newLooseRig(t, 1, "papers", "photos")
	r.whileStopped(func() {
		r.encryptLoose(0, 1, "")
		r.encrypt("papers", 5)
		r.encrypt("photos", 5)
	})
	r.plans("2 folders beside it were rewritten", "5 of 5 files", "5 of 5 files")
	r.has(r.to, looseName(0), "the first line\nthe second line\nline 0")
}

func TestOrdinaryWorkOnLooseFilesNeedsNoApproval(t *testing.T) {
	r := newLooseRig(t, 5)
	r.whileStopped(func() {
		r.from.put(looseName(0), "line 0")
		for i := 1; i < 5; i++ {
			r.rename(r.from, looseName(i), looseName(i)+".old")
		}
	})
	r.copyGets(looseName(0), "line 0")
	r.copyGets(looseName(4)+".old", "the first line\nthe second line\nline 4")
	if n := r.Count(`SELECT count(*) FROM archive_policy_shortfalls WHERE kind = 'held'`); n > 0 {
		t.Errorf("%d were held", n)
	}
}

func TestAHeldFolderStillGetsNewFiles(t *testing.T) {
	r := newLooseRig(t, 0, "papers", "photos")
	r.whileStopped(func() {
		r.encrypt("photos", 4)
		r.from.fill("photos/trip", 20) // with these, 4 files would be few
		r.encrypt("papers", 5)
		for i := range 5 {
			name := fmt.Sprintf("papers/%02d.jpg", i)
			r.rename(r.from, name, name+".locked")
		}
	})
	r.copyGets("photos/trip/19.jpg", "the picture photos/trip19")
	r.whileStopped(func() { r.from.put("photos/trip/later.jpg", "one more") })
	r.copyGets("photos/trip/later.jpg", "one more")
	r.plans("5 of 5 files", "4 of 5 files")
	r.has(r.to, "photos/00.jpg", "the picture photos0")
	r.has(r.to, "papers/00.jpg.locked", "") // a restore would bring it back
	r.approveAll()
	r.allMet(2)
}

func TestManyDeletedLooseFilesAreReported(t *testing.T) {
	r := newLooseRig(t, 10)
	r.whileStopped(func() {
		for i := range 5 {
			must(t, os.Remove(r.from.at(looseName(i))))
		}
	})
	r.plans(append(slices.Repeat([]string{"met: deleted"}, 5), slices.Repeat([]string{" met: "}, 5)...)...)
	r.Eventually("the stored fates, so that all come due together", func() bool {
		return r.Count(`SELECT count(*) FROM archive_policy_content WHERE fate = 'deleted'`) == 5 &&
			r.Count(`SELECT count(*) FROM meta WHERE key LIKE 'archive_deleted:%'`) == 5
	})
	r.allClocksBy(2 * time.Minute)
	m := r.tells(r.catchAll(), "5 files or folders were deleted or emptied at from")
	if !strings.Contains(m.text, "`signalbox versions restore ") {
		t.Errorf("the message is %q", m.text)
	}

	for i := range 4 {
		r.restore(shape.NewRestore{Path: looseName(i)})
	}
	r.plans(append([]string{"met: deleted"}, slices.Repeat([]string{" met: "}, 9)...)...)
	later := alertsOf(t, r.Server)
	later.channel("later", "local", "needs_attention")
	r.passes(30 * time.Second)
	later.got("later") // one deleted file is an ordinary edit
}
