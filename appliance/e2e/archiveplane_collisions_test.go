package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/jobsql"
	"signalbox/appliance/daemonconfig"
	"signalbox/store/migrations"
	"signalbox/transport/api/shape"
)

// newTwoRootRig has the further roots docs and pics at the source, and one root at the target.
func newTwoRootRig(t *testing.T) folderRig {
	needs.Time(t)
	r := startFolderRig(t, true, func(r *folderRig) { r.from.addRoots(t) })
	r.between(r.to, r.from)
	r.between(r.from, r.to)
	return r
}

func (h *holder) addRoots(t *testing.T) {
	for _, id := range []string{"docs", "pics"} {
		must(t, os.Mkdir(h.Path(id, ""), 0o755))
		h.Config.Roots = append(h.Config.Roots, daemonconfig.Root{ID: id, Kind: daemonconfig.Content, Path: h.Path(id, ""), Disk: h.Name})
	}
}

// year makes the folder 2025 in a root. All have one file in common, which would be enough to adopt a copy.
func (h *holder) year(root string) {
	h.Put("new", "LICENSE", []byte("free"))
	for i := range 3 {
		h.Put("new", fmt.Sprint(h.Name, root, i), fmt.Append(nil, "a file of ", h.Name, root, i))
	}
	if err := os.Rename(h.Path("new", ""), h.Path(root, "2025")); err != nil {
		panic(err)
	}
}

func (r folderRig) copyEquals(root, name string) {
	r.t.Helper()
	sameListing(r.t, listing(r.t, r.to.at(name)), listing(r.t, r.from.Path(root, name)))
}

func (r folderRig) needsAttention(text string) {
	r.t.Helper()
	r.Eventually("the status to say "+text, func() bool {
		_, status := r.Admin("GET", "/status", nil)
		return strings.Contains(string(status), text)
	})
}

func TestCollisionOfTwoRootsIsHeld(t *testing.T) {
	r := newTwoRootRig(t)
	r.from.year("pics")
	r.keeps(addingOnly)
	r.plans("2025 met")
	r.from.year("docs")
	r.from.Put("pics", "2025/new", []byte("new"))
	r.plans(`"from:docs/2025" collides with "from:pics/2025"`, "2025 met")
	r.needsAttention("two folders have the same name")
	r.copyEquals("pics", "2025")

	// The last copy of a deleted folder stays as it is.
	pics := listing(t, r.from.Path("pics", "2025"))
	must(t, os.RemoveAll(r.from.Path("pics", "2025")))
	r.plans("other content exists at to-content/2025", "2025 met: deleted")
	must(t, os.Rename(r.from.Path("docs", "2025"), r.from.Path("docs", "2025-docs")))
	r.plans("2025 met", "2025-docs met")
	r.copyEquals("docs", "2025-docs")
	sameListing(t, listing(t, r.to.at("2025")), pics)
}

func TestBackupsOfTwoRootsShareOne(t *testing.T) {
	r := newTwoRootRig(t)
	r.from.year("pics")
	r.from.fill("other", 3)
	r.keeps(refreshing)
	r.plans("from:from-content met", "from:pics met")
	r.from.year("docs")
	r.awaitMet(keepPolicy, 3)
	r.copyEquals("pics", "2025")

	docs := listing(t, r.from.Path("docs", "2025"))
	must(t, os.Remove(r.from.Path("docs", "2025/fromdocs0")))
	r.restore(shape.NewRestore{Path: "from:docs/2025"})
	sameListing(t, listing(t, r.from.Path("docs", "2025")), docs)
}

func TestCollisionOfTwoPoliciesThatStartTogether(t *testing.T) {
	for _, machines := range []int{1, 2} {
		t.Run(fmt.Sprint(machines, " machines"), func(t *testing.T) {
			r := newTwoRootRig(t)
			second, root, rootID := r.from, "pics", "pics"
			if machines == 2 {
				r.holders = nil
				second, root, rootID = r.holder("laptop", nil), "content", "laptop-content"
				second.Config.Roots[0].Disk = "laptop"
				second.Start()
			}
			r.from.year("docs")
			second.year(root)
			r.atOnce(func() {
				var rule shape.PolicyRule
				r.keeps(func(first *shape.PolicyRule) {
					first.Select.All, first.Select.Paths = false, []string{"docs"}
					rule = *first
				})
				rule.Source, rule.Select.Paths = shape.UUID(second.ID.String()), []string{rootID}
				r.Do("POST", "/archive/policies", shape.NewArchivePolicy{Name: "second", Rule: rule}, 201, nil)
				r.Do("POST", "/archive/policies/second/routes", "{}", 200, nil)
				r.Do("POST", "/archive/policies/second/enable", `{"revision":1}`, 200, nil)
				r.Eventually("both transfers to be queued", func() bool {
					r.copiesNow(r.from.machine, second.machine)
					return r.Count(`SELECT count(*) FROM archive_batch_items WHERE state = 'queued'`) == 2
				})
			})
			r.needsAttention("is blocked")
			r.Eventually("the queue to be empty", func() bool {
				return r.Count(`SELECT count(*) FROM archive_batch_items WHERE state IN ('queued', 'running')`) == 0
			})
			if got := listing(t, r.to.at("2025")); len(got) != 4 || r.Count(`SELECT count(*) FROM archive_jobs WHERE committed`) != 1 {
				t.Errorf("both were copied: %v", got)
			}
		})
	}
}

func TestAFolderThatMovesToAnotherRootKeepsItsCopy(t *testing.T) {
	r := newTwoRootRig(t)
	r.from.year("docs")
	r.keeps(addingOnly)
	r.plans("2025 met")
	must(t, os.Rename(r.from.Path("docs", "2025"), r.from.Path("pics", "2025")))
	r.plans("2025 met")
	r.from.Put("pics", "2025/new", []byte("new"))
	r.plans("2025 met")
	r.copyEquals("pics", "2025")
	r.quiet()
}

// namesakeOf waits for the source's other folder 2025, and returns its ID.
func (r folderRig) namesakeOf(resourceID string) (other string) {
	r.Eventually("the other folder", func() bool {
		for _, c := range r.copiesNow(r.from.machine).Items {
			if x := c.Copies[0]; c.Name == "2025" && x.Daemon == "from" && x.ResourceID != resourceID {
				other = x.ResourceID
			}
		}
		return other != ""
	})
	return other
}

// migrate runs scripts that change only rows on the database of the stopped server.
func (r folderRig) migrate(names ...string) {
	for _, name := range names {
		script, err := migrations.FS.ReadFile(name)
		must(r.t, err)
		onDatabase(r.t, r.DatabasePath(), string(script))
	}
}

// asReleased restarts the server as after an upgrade from 0.4.0, which did not check evicted files.
func (r folderRig) asReleased(more string) {
	r.restartWith(func() {
		onDatabase(r.t, r.DatabasePath(), `INSERT INTO meta VALUES ('watch_past_evictions', x'');`+more)
		r.migrate("0123_evictions_by_hand.sql", "0126_first_evicted_checks.sql")
	})
	r.online(r.from.machine)
	r.online(r.to.machine)
}

// moveIntoCopy has a policy keep docs/2025, and then moves pics/2025 into that copy by hand.
func (r folderRig) moveIntoCopy() {
	r.from.year("docs")
	r.keeps(func(rule *shape.PolicyRule) { rule.Select.Exclude = []string{"pics"} })
	r.plans("2025 met")
	docs := r.resource(r.from.machine, "2025")
	r.from.year("pics")
	policies := fields{"keep_free_bytes": 1, "stage_methods": []string{"copy"}, "trash_retention_seconds": 0}
	p := r.preview(r.transfer("2025", fields{"evict_after": true, "source": fields{"daemon": r.from.ID, "resource": r.namesakeOf(docs)},
		"destination": fields{"root": "to-content"}, "policies": policies}))
	r.await(r.startJob(p).ID, "completed")
	r.Eventually("the eviction", func() bool {
		return r.Count(`SELECT count(*) FROM archive_jobs WHERE `+jobsql.Evict+` AND `+jobsql.Completed) == 1
	})
}

const lostMovedFile = "2025 unmet: its source was evicted, and the copy at to lacks 1 file (2025/frompics0)"

func TestFilesMovedIntoTheCopyOfAnotherFolderAreChecked(t *testing.T) {
	r := newTwoRootRig(t)
	r.moveIntoCopy()
	r.plans("2025 met", "2025 met")
	must(t, os.Remove(r.to.at("2025/frompics0")))
	r.plans(lostMovedFile, "2025 met")
	r.needsAttention("is blocked")
}

func TestCollisionEndsWithARootForEachSource(t *testing.T) {
	r := newTwoRootRig(t)
	r.from.year("docs")
	r.from.year("pics")
	r.keeps(addingOnly)
	r.plans("collides with", "2025 met")
	r.to.Stop()
	r.to.addRoots(t)
	r.to.Start()
	r.plans("2025 met", "2025 met")
	for _, root := range []string{"docs", "pics"} {
		r.from.Put(root, "2025/new", []byte("only for "+root))
	}
	r.plans("2025 met", "2025 met")
	for _, root := range []string{"docs", "pics"} {
		sameListing(t, listing(t, r.to.Path(root, "2025")), listing(t, r.from.Path(root, "2025")))
	}
}

func TestCollisionOfEqualFoldersEvictsNothing(t *testing.T) {
	r := newTwoRootRig(t)
	r.from.year("docs")
	r.keeps(func(rule *shape.PolicyRule) { rule.Refresh, rule.Select.Exclude = true, []string{"pics"} })
	r.plans("from:docs met")
	r.from.Put("pics", "2025/LICENSE", []byte("free")) // which the copy of docs has only until it is edited there
	rule := shape.PolicyRule{Source: shape.UUID(r.from.ID.String()), Copies: 1, KeepFreeBytes: 1, GiveUp: &shape.PolicyGiveUp{}}
	rule.Select.Paths = []string{"pics"}
	r.Do("POST", "/archive/policies", shape.NewArchivePolicy{Name: "second", Rule: rule}, 201, nil)
	r.Eventually("the collision", func() bool {
		var plan shape.PolicyPlan
		r.Do("POST", "/archive/policies/second/dry-run", nil, 200, &plan)
		return len(plan.Items) == 1 && plan.Items[0].Step == nil && strings.Contains(plan.Items[0].Why, "collides with")
	})
}
