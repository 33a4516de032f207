package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

func TestAPolicyBacksFoldersUpWithoutJobs(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 5)
	r.from.fill("letters", 2)
	if plan := r.keepTwo(refreshing); len(plan.Items) != 1 || plan.Items[0].Verdict != "due" || !strings.Contains(plan.Items[0].Why, "to:to-content") {
		t.Fatalf("the dry run: %+v", plan.Items)
	}
	r.keeps(refreshing)
	r.plans("from:from-content met: copied and verified")
	r.shows("letters safe: it is backed up to to", "photos safe")

	r.from.put("photos/00.jpg", "edited")
	r.shows("letters safe", "photos unproven: it has changed since its last backup")
	must(t, os.RemoveAll(r.from.at("letters")))
	r.plans("from:from-content met")
	r.has(r.to, "photos/00.jpg", "edited")
	r.shows("photos safe")
	if n := r.Count(`SELECT (SELECT count(*) FROM archive_jobs) + (SELECT count(*) FROM archive_absences) + (SELECT count(*) FROM archive_comparisons)`); n > 0 {
		t.Errorf("%d jobs, absences or comparisons", n)
	}
	r.quiet()

	var sweeps shape.Sweeps
	r.Do("POST", "/copies/scrub", shape.ScrubAllRequest{Daemon: shape.UUID(r.to.ID.String())}, 202, &sweeps)
	if sweeps.Daemons[0].Copies != 1 {
		t.Errorf("the scrub: %+v", sweeps)
	}
}

func TestALargeChangeIsHeldUntilItIsApprovedOrUndone(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 40)
	r.keeps(refreshing)
	r.plans("met")
	alerts := r.catchAll()
	encrypt := func(with string) {
		for i := range 40 {
			r.from.put(fmt.Sprintf("photos/%02d.jpg", i), fmt.Sprint(with, i))
		}
		r.plans("unmet: many files were replaced or removed")
	}
	encrypt("locked")
	if m := r.tells(alerts, "is on hold"); !strings.Contains(fmt.Sprint(m), "versions restore 'from:from-content' --as-of") {
		t.Errorf("the alert: %+v", m)
	}
	r.has(r.to, "photos/00.jpg", "the picture photos0")

	var plan shape.PolicyPlan
	r.Do("GET", keepPolicy+"/plan", nil, 200, &plan)
	approval := map[string]any{"previews": []string{plan.Items[0].Held[0].PreviewID}}
	r.Do("POST", keepPolicy+"/approve", approval, 200, nil)
	r.plans("met")
	r.has(r.to, "photos/00.jpg", "locked0")
	r.Do("POST", keepPolicy+"/approve", approval, 409, nil)
	r.tells(alerts, "is no longer on hold")

	must(t, os.RemoveAll(r.from.at("photos")))
	r.plans("unmet: the directory is empty")
	var back shape.SourceRestore
	r.Do("POST", keepPolicy+"/restore", map[string]any{}, 200, &back)
	r.restore(back.Restores[0])
	r.has(r.from, "photos/39.jpg", "locked39")
	r.plans("met")
}

func TestACopyOfACopyHasTheHistoryAndNeverGoesBack(t *testing.T) {
	r := newSharedFolderRig(t)
	usb := r.addThird("usb")
	r.from.put("notes/a", "first")
	r.from.fill("notes", 5)
	r.to.fill("own", 2)
	r.chainOver(r.to, usb, refreshing)
	r.awaitMet(keepPolicy, 1)
	r.awaitMet(drawerPolicy, 2)
	r.from.put("notes/a", "second")
	r.awaitMet(keepPolicy, 1)
	r.awaitMet(drawerPolicy, 2)
	r.has(usb, "notes/a", "second")
	r.has(usb, "own/01.jpg", "the picture own1")
	if versions := r.versions("notes/a"); !slices.ContainsFunc(versions.Items, func(v shape.FileVersion) bool { return v.Daemon == "usb" }) {
		t.Errorf("the versions: %+v", versions)
	}

	rule := shape.PolicyRule{Source: shape.UUID(r.to.ID.String()), Copies: 2, Refresh: true, KeepFreeBytes: 1,
		On: []shape.PolicyPlace{{Daemon: shape.UUID(r.from.ID.String())}}}
	rule.Select.All = true
	r.Do("PUT", drawerPolicy, shape.ArchivePolicyChange{Rule: rule}, 200, nil)
	r.awaitMet(drawerPolicy, 1)
	r.has(r.from, "own/01.jpg", "the picture own1")
	r.awaitMet(keepPolicy, 1)
	r.quiet()
}

func TestAFolderIsEvictedOnceBothOfItsBackupsHaveIt(t *testing.T) {
	r := newSharedFolderRig(t)
	usb := r.addThird("usb")
	r.between(r.from, usb)
	r.between(r.from, r.to)
	r.from.put("Camera/1.jpg", "one")
	r.keeps(func(rule *shape.PolicyRule) {
		rule.Refresh, rule.GiveUp, rule.MaxAwaySeconds = true, &shape.PolicyGiveUp{}, 30*24*3600
		rule.To, rule.On = nil, append(rule.To, shape.PolicyPlace{Daemon: shape.UUID(usb.ID.String())})
	})
	evicted := func(n int) {
		t.Helper()
		r.Eventually("the eviction", func() bool {
			r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
			return len(trash(t, r.from.machine)) == n
		})
		r.awaitMet(keepPolicy, 2)
	}
	evicted(1)

	disk := usb.at("")
	usb.Stop()
	must(t, os.Rename(disk, disk+".drawer"))
	usb.Start()
	r.from.put("Camera/2.jpg", "two")
	r.plans("the destination is away", "Camera waiting: it waits for its backup at usb", "met")
	r.has(r.from, "Camera/2.jpg", "two")
	must(t, os.Rename(disk+".drawer", disk))
	evicted(2)
	for _, h := range []*holder{r.to, usb} {
		sameListing(t, listing(t, h.at("Camera")), map[string]string{"1.jpg": "one", "2.jpg": "two"})
	}
	r.later(8 * 24 * time.Hour)
	r.Eventually("the purges", func() bool {
		r.clock.By(time.Minute) // one that could not yet count a copy is tried again after a pause
		return len(trash(t, r.from.machine)) == 0
	})
	r.awaitMet(keepPolicy, 2)

	r.restore(shape.NewRestore{Path: "Camera/1.jpg"})
	r.plans("Camera waiting: it was restored, so the source stays for a week", "met", "met")
}

func TestANewBackupKeepsWhatWasEvictedIntoItsCopy(t *testing.T) {
	r := newFolderRig(t)
	r.keeps(func(rule *shape.PolicyRule) { rule.Copies, rule.GiveUp = 1, &shape.PolicyGiveUp{} })
	r.from.put("Camera/1.jpg", "one")
	r.Eventually("the eviction", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return len(trash(t, r.from.machine)) == 1
	})
	r.changePolicy("keep", func(rule *shape.PolicyRule) { rule.Copies, rule.Refresh, rule.GiveUp = 2, true, nil })
	r.from.put("Camera/2.jpg", "two")
	r.Eventually("the backup", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_backups WHERE progress ->> '$.newest.files' > 0 AND progress ->> '$.newest.pinned' IS NULL`) > 0
	})
	sameListing(t, listing(t, r.to.at("Camera")), map[string]string{"1.jpg": "one", "2.jpg": "two"})
}

// alsoKeeps adds a policy that backs up from the same source.
func (r folderRig) alsoKeeps(name string, to *holder, selection func(*shape.PolicyRule)) {
	rule := shape.PolicyRule{Source: shape.UUID(r.from.ID.String()), Copies: 2, Refresh: true, KeepFreeBytes: 1,
		On: []shape.PolicyPlace{{Daemon: shape.UUID(to.ID.String())}}}
	selection(&rule)
	r.Do("POST", "/archive/policies", shape.NewArchivePolicy{Name: name, Rule: rule}, 201, nil)
	r.Do("POST", "/archive/policies/"+name+"/enable", `{"revision":1}`, 200, nil)
	r.awaitMet("/archive/policies/"+name, 1)
}

func TestARestoreCoversAllPoliciesOfItsBackup(t *testing.T) {
	r := newFolderRig(t)
	folders := []string{"photos", "letters", "scratch"}
	for _, name := range folders {
		r.from.put(name+"/a", "old "+name)
	}
	r.keeps(func(rule *shape.PolicyRule) { rule.Refresh, rule.Select.Exclude = true, []string{"letters", "scratch"} })
	r.awaitMet(keepPolicy, 1)
	r.alsoKeeps("letters", r.to, func(rule *shape.PolicyRule) { rule.Select.Paths = []string{"from-content/letters"} })
	for _, name := range folders {
		r.from.put(name+"/a", "new")
		r.from.put(name+"/b", "new")
	}
	r.restore(shape.NewRestore{Path: "from:", Delete: true})
	sameListing(t, listing(t, r.from.at("photos")), map[string]string{"a": "old photos"})
	sameListing(t, listing(t, r.from.at("letters")), map[string]string{"a": "old letters"})
	sameListing(t, listing(t, r.from.at("scratch")), map[string]string{"a": "new", "b": "new"})
}

func TestACopyOfACopyNeverSetsADirectBackupBack(t *testing.T) {
	r := newSharedFolderRig(t)
	usb := r.addThird("usb")
	r.from.put("notes/a", "first")
	r.between(r.from, usb)
	r.chainOver(r.to, usb, refreshing)
	r.awaitMet(keepPolicy, 1)
	r.awaitMet(drawerPolicy, 2)
	r.Do("POST", keepPolicy+"/disable", nil, 200, nil)
	r.from.put("notes/a", "second")
	r.alsoKeeps("direct", usb, func(rule *shape.PolicyRule) { rule.Select.All = true })
	r.has(usb, "notes/a", "second")
	for range 2 {
		r.Do("POST", drawerPolicy+"/dry-run", nil, 200, nil)
	}
	r.has(usb, "notes/a", "second")
}

func TestAFolderComesBackWithAllItsEvictions(t *testing.T) {
	r := newFolderRig(t)
	r.from.put("Camera/1.jpg", "one")
	r.keeps(func(rule *shape.PolicyRule) { rule.Copies, rule.Refresh, rule.GiveUp = 1, true, &shape.PolicyGiveUp{} })
	evicted := func() {
		r.Eventually("the eviction", func() bool {
			r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
			return len(trash(t, r.from.machine)) == 1
		})
		r.awaitMet(keepPolicy, 1)
	}
	evicted()
	r.later(8 * 24 * time.Hour)
	r.Eventually("the purge", func() bool {
		r.clock.By(time.Minute)
		return len(trash(t, r.from.machine)) == 0
	})
	r.from.put("Camera/2.jpg", "two")
	evicted()
	r.restore(shape.NewRestore{Path: "Camera"})
	sameListing(t, listing(t, r.from.at("Camera")), map[string]string{"1.jpg": "one", "2.jpg": "two"})
}

func TestAFolderThatRefillsIsEvictedBeforeTheLastPurge(t *testing.T) {
	r := newFolderRig(t)
	r.keeps(func(rule *shape.PolicyRule) { rule.Copies, rule.Refresh, rule.GiveUp = 1, true, &shape.PolicyGiveUp{} })
	for n, name := range []string{"1.jpg", "2.jpg"} {
		r.from.put("Camera/"+name, name)
		r.Eventually("the eviction", func() bool {
			r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
			return len(trash(t, r.from.machine)) == n+1
		})
		r.awaitMet(keepPolicy, 1)
	}
	r.later(8 * 24 * time.Hour)
	r.Eventually("the purges", func() bool {
		r.clock.By(time.Minute)
		return len(trash(t, r.from.machine)) == 0
	})
	sameListing(t, listing(t, r.to.at("Camera")), map[string]string{"1.jpg": "1.jpg", "2.jpg": "2.jpg"})
}

func TestTwoChainsNeverWriteOneBackup(t *testing.T) {
	r := newSharedFolderRig(t)
	attic, usb := r.addThird("attic"), r.addThird("usb")
	r.from.put("notes/a", "first")
	r.between(r.from, attic)
	r.between(attic, usb)
	r.chainOver(r.to, usb, refreshing)
	r.awaitMet(keepPolicy, 1)
	r.awaitMet(drawerPolicy, 2)
	r.enablePolicy("side", r.from.machine, attic.machine, fields{"refresh": true})
	r.awaitMet("/archive/policies/side", 1)
	r.enablePolicy("second", attic.machine, usb.machine, fields{"refresh": true})
	r.Eventually("the second chain to be blocked", func() bool {
		var plan shape.PolicyPlan
		r.Do("POST", "/archive/policies/second/dry-run", nil, 200, &plan)
		return slices.ContainsFunc(plan.Items, func(d shape.PolicyDecision) bool {
			return d.Verdict == "unmet" && strings.Contains(d.Why, "policy drawer writes it there too")
		})
	})
	if n := r.Count(`SELECT count(*) FROM archive_backups WHERE upstream IS NOT NULL`); n != 1 {
		t.Errorf("%d replicas", n)
	}
	r.awaitMet(drawerPolicy, 2)
}
