package e2e

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/jobsql"
	"signalbox/appliance/daemonhost"
	"signalbox/transport/api/shape"
)

// replaceDisk empties a root of the source and accepts it anew, with whatever prepare has put there.
func (r folderRig) replaceDisk(dir, root string, prepare func()) {
	r.from.Stop()
	must(r.t, os.RemoveAll(r.from.Path(dir, "")))
	must(r.t, os.Mkdir(r.from.Path(dir, ""), 0o755))
	prepare()
	_, err := daemonhost.Accept(r.from.Config, root, true)
	must(r.t, err)
	r.from.Start()
	r.online(r.from.machine)
}

func (r folderRig) restoration() (plan shape.SourceRestore) {
	r.Do("POST", keepPolicy+"/restore", shape.SourceRestoreRequest{}, 200, &plan)
	return plan
}

func (r folderRig) restoresOneFolderTo(root string) {
	r.t.Helper()
	if plan := r.restoration(); len(plan.Batches) != 1 || len(plan.Batches[0].Resources) != 1 || plan.Batches[0].Root != root {
		r.t.Errorf("the restore is %+v", plan)
	}
}

func TestAFolderThatANewDiskLacksIsNotTakenForDeleted(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("letters", 3)
	r.from.fill("photos", 3)
	r.keeps(func(rule *shape.PolicyRule) {
		rule.Refresh, rule.Copies = true, 1
		rule.On, rule.To = rule.To, nil
	})
	r.plans("letters met", "photos met")
	r.replaceDisk("content", "from-content", func() { r.from.put("letters/new.txt", "written before the restore") })
	r.plans("letters unmet", "photos unmet: from no longer has it: its root was accepted anew")
	r.restoresOneFolderTo("from-content")
	partial := r.restoration().Unknown
	if len(partial) != 1 || !strings.Contains(partial[0], "lacks 3 files") || !strings.Contains(partial[0], "signalbox versions restore 'from:from-content/letters'") {
		t.Errorf("of the folder that exists again, the restore says %q", partial)
	}
}

func TestTheDeadDiskOfASmallRootIsNoticed(t *testing.T) {
	r := newTwoRootRig(t)
	r.from.fill("letters", 3)
	r.from.fill("photos", 3)
	r.from.year("docs")
	r.keeps(refreshing)
	r.plans("2025 met", "letters met", "photos met")
	r.replaceDisk("docs", "docs", func() {})
	r.plans("2025 unmet: from no longer has it: its root was accepted anew", "letters met", "photos met")
	r.needsAttention("is blocked")
	r.restoresOneFolderTo("docs")
}

func TestAnEmptiedRootIsNoticedBesideAFullOne(t *testing.T) {
	r := newTwoRootRig(t)
	for _, name := range []string{"a", "b", "c"} {
		r.from.fill(name, 1)
	}
	r.from.Put("pics", "x/1", []byte("one"))
	r.from.Put("pics", "y/2", []byte("two"))
	r.keeps(refreshing)
	r.plans("a met", "b met", "c met", "x met", "y met")
	r.whileStopped(func() {
		must(t, os.RemoveAll(r.from.Path("pics", "x")))
		must(t, os.RemoveAll(r.from.Path("pics", "y")))
	})
	r.plans("x unmet", "y unmet", "a met", "b met", "c met")
}

func TestAFolderRenamedOutOfTheSelectionNeedsAttention(t *testing.T) {
	needs.Time(t)
	r := newFolderRig(t)
	for _, name := range []string{"2024", "2025", "2026", "misc"} {
		r.from.fill(name, 4)
	}
	keeps := func(paths ...string) {
		r.keeps(func(rule *shape.PolicyRule) { rule.Refresh, rule.Select.All, rule.Select.Paths = true, false, paths })
	}
	keeps("from-content/20*")
	r.plans("2024 met", "2025 met", "2026 met")
	must(t, os.RemoveAll(r.from.at("2024")))
	r.plans("2024 met: deleted", "2025 met", "2026 met")
	r.quiet()

	r.whileStopped(func() {
		r.rename(r.from, "2026", "year-2026")
		r.from.put("year-2026/new.jpg", "a new picture")
	})
	const renamed = `2026 unmet: from no longer has it: "from-content/year-2026" has its files, and no policy selects that; ` +
		"to go on copying them, run `signalbox policies update keep --path 'from-content/20*' --path from-content/year-2026 --enable`"
	r.plans(renamed, "2024 met: deleted", "2025 met")
	r.needsAttention("is blocked")
	r.from.fill("year-2026/more", 20)
	r.Eventually("the successor to be stored", func() bool {
		return r.Count(`SELECT count(*) FROM archive_policy_content WHERE successor <> ''`) > 0
	})
	r.plans(renamed, "2024 met: deleted", "2025 met")

	keeps("from-content/20*", "from-content/year-*")
	r.plans("2024 met: deleted", "2025 met", "year-2026 met")
	r.has(r.to, "year-2026/new.jpg", "a new picture")
}

func TestAFolderMovedToARootThatIsNotSelectedNeedsAttention(t *testing.T) {
	r := newTwoRootRig(t)
	r.from.year("docs")
	r.from.Put("docs", "other/1", []byte("one"))
	r.keeps(func(rule *shape.PolicyRule) { rule.Select.All, rule.Select.Paths = false, []string{"docs"} })
	r.plans("2025 met", "other met")
	must(t, os.Rename(r.from.Path("docs", "2025"), r.from.Path("pics", "2025")))
	r.plans(`2025 unmet: from no longer has it: "pics/2025" has its files`, "other met")
	r.Do("POST", keepPolicy+"/forget", "{}", 200, nil)
	r.plans("other met")
}

func TestFilesEvictedByHandBeforeTheUpgradeAreChecked(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("camera", 3)
	r.keeps(refreshing)
	r.plans("camera met")
	r.from.put("camera/late.jpg", "the last picture")
	r.Do("POST", keepPolicy+"/disable", "{}", 200, nil)
	policies := fields{"keep_free_bytes": 1, "stage_methods": []string{"copy"}, "trash_retention_seconds": 0}
	request := r.transfer("camera", fields{"evict_after": true, "destination": fields{"root": "to-content"}, "policies": policies})
	r.await(r.startJob(r.preview(request)).ID, "completed")
	r.Eventually("the eviction", func() bool {
		return r.Count(`SELECT count(*) FROM archive_jobs WHERE `+jobsql.Evict+` AND `+jobsql.Completed) == 1
	})
	r.from.put("camera/next.jpg", "the folder refills")
	r.asReleased(`DELETE FROM archive_given_up; DELETE FROM archive_comparisons WHERE job_no <> 0`)
	r.keeps(refreshing)
	r.Eventually("the new file", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		_, err := os.Stat(r.to.at("camera/next.jpg"))
		return err == nil
	})
	must(t, os.Remove(r.to.at("camera/late.jpg")))
	r.plans("camera unmet: its source was evicted, and the copy at to lacks 1 file (camera/late.jpg)", "camera met")

	r.Do("POST", keepPolicy+"/forget", "{}", 200, nil)
	r.restartWith(func() {})
	r.online(r.from.machine)
	r.online(r.to.machine)
	r.plans("camera met")
}

// newTwinRootRig has the roots docs and pics on both machines.
func newTwinRootRig(t *testing.T) folderRig {
	needs.Time(t)
	r := startFolderRig(t, true, func(r *folderRig) {
		r.from.addRoots(t)
		r.to.addRoots(t)
	})
	r.between(r.to, r.from)
	r.between(r.from, r.to)
	return r
}

func (r folderRig) awaitClaims(n int, sourceDir string) {
	r.Eventually("the claims", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_mirrors WHERE path LIKE '%/2025'`) == n &&
			r.Count(`SELECT count(*) FROM archive_mirrors WHERE path LIKE '%/2025' AND source_dir = '`+sourceDir+`'`) == 1
	})
}

func TestAFolderThatWasMovedUneditedBelongsToItsNewRoot(t *testing.T) {
	r := newTwinRootRig(t)
	r.from.Put("docs", "other/1", []byte("one"))
	r.from.year("docs")
	r.keeps(refreshing)
	r.plans("2025 met", "other met")
	r.whileStopped(func() { must(t, os.Rename(r.from.Path("docs", "2025"), r.from.Path("pics", "2025"))) })
	r.awaitClaims(1, "pics")
	had := listing(t, r.from.Path("pics", "2025"))

	r.replaceDisk("pics", "pics", func() {})
	r.plans("2025 unmet: from no longer has it: its root was accepted anew", "other met")
	r.restoresOneFolderTo("pics")
	r.restore(shape.NewRestore{Path: "2025"})
	sameListing(t, listing(t, r.from.Path("pics", "2025")), had)
}

func TestARestoreNamesAFolderWhoseTwinHasSurvived(t *testing.T) {
	r := newTwinRootRig(t)
	r.from.year("docs")
	r.keeps(refreshing)
	r.plans("2025 met")
	r.whileStopped(func() { must(t, os.CopyFS(r.from.Path("pics", "2025"), os.DirFS(r.from.Path("docs", "2025")))) })
	r.awaitClaims(2, "pics")
	r.replaceDisk("pics", "pics", func() {})
	r.plans("2025 met")
	if partial := r.restoration().Unknown; len(partial) != 1 || !strings.Contains(partial[0], "signalbox versions restore 2025 --root pics") {
		t.Errorf("the restore says %q", partial)
	}
	r.restore(shape.NewRestore{Path: "2025", Root: "pics"})
	sameListing(t, listing(t, r.from.Path("pics", "2025")), listing(t, r.from.Path("docs", "2025")))
	if partial := r.restoration().Unknown; len(partial) != 0 {
		t.Errorf("afterwards it says %q", partial)
	}
}

func TestAFolderReplacedByALinkNeedsAttention(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("music", 3)
	r.from.fill("photos", 3)
	r.keeps(refreshing)
	r.plans("music met", "photos met")
	r.whileStopped(func() {
		must(t, os.Rename(r.from.at("music"), r.from.Path("elsewhere", "")))
		must(t, os.Symlink(r.from.Path("elsewhere", ""), r.from.at("music")))
	})
	r.plans("music unmet: from no longer has it: music at the top of root from-content is a symbolic link", "music met: not copied", "photos met")
	r.needsAttention("is blocked")
	r.Do("POST", keepPolicy+"/forget", "{}", 200, nil)
	r.plans("music met: not copied", "photos met")
}

func TestFilesThatCannotBeReadNeedAttentionUntilTheyAreIgnored(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("photos", 3)
	r.from.fill("photos/private", 2)
	r.from.beforeFiles(func(root string, op beneath.Op, name string) error {
		if root == "from-content" && op == beneath.OpOpen && strings.HasSuffix(name, "private/00.jpg") {
			return syscall.EACCES
		}
		return nil
	})
	r.keeps(refreshing)
	r.plans("photos unmet: daemon from cannot read photos/private/00.jpg")
	r.has(r.to, "photos/private/01.jpg", "the picture photos/private1")
	r.needsAttention("is blocked")
	r.keeps(func(rule *shape.PolicyRule) { rule.Refresh, rule.Ignore = true, &[]string{"private/"} })
	r.plans("photos met")
}

func TestTheRestOfAPartlyEvictedFolderIsMissedOnANewDisk(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("shoot", 4)
	r.keeps(refreshing)
	r.plans("shoot met")
	var jobs shape.Page[shape.Job]
	r.Do("GET", "/jobs?state=completed&operation=transfer", nil, 200, &jobs)
	request := r.evict(jobs.Items[0].ID, "shoot", fields{"indices": "0-1", "policies": fields{"trash_retention_seconds": 0}})
	r.await(r.startJob(r.preview(request)).ID, "completed")
	r.plans("shoot met", "shoot met")
	r.replaceDisk("content", "from-content", func() {})
	const lost = "from-content/shoot had 2 files that were not evicted, and the new disk of from lacks them; " +
		"`signalbox versions restore 'from:from-content/shoot'`"
	r.plans("shoot unmet: " + lost)
	if partial := r.restoration().Unknown; len(partial) != 1 || !strings.Contains(partial[0], lost) {
		t.Errorf("the restore says %q", partial)
	}
	r.restore(shape.NewRestore{Path: "shoot"})
	r.has(r.from, "shoot/03.jpg", "the picture shoot3")
	r.plans("shoot met")
}

func TestMovingFilesOutOfTheSelectionIsHeldLikeADeletion(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("2026/wedding", 18)
	r.from.fill("2026/misc", 2)
	r.keeps(func(rule *shape.PolicyRule) {
		rule.Refresh, rule.Select.All, rule.Select.Paths = true, false, []string{"from-content/2026"}
	})
	r.plans("2026 met")
	r.whileStopped(func() { r.rename(r.from, "2026/wedding", "archive/wedding") })
	r.plans("2026 unmet: the refresh of the copy at to is held: it would remove or replace 18 of 20 files")
}
