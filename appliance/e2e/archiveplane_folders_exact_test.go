package e2e

import (
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

// rootOfDay is a root as it was at a time.
type rootOfDay struct {
	at   shape.Timestamp
	tree string
}

// today waits until the target has recorded the source's root.
func (r folderRig) today(emptied ...string) rootOfDay {
	r.t.Helper()
	r.rest()
	r.awaitRecord("content", emptied...)
	return rootOfDay{shape.At(r.clock.Now()), originalRoot(r.t, r.from.at(""))}
}

// undoRemovals runs the commands that the preview of a restore has printed.
func (r folderRig) undoRemovals(preview shape.Batch) {
	r.t.Helper()
	for _, w := range preview.Preview.Warnings {
		if w.Code == "undo_removals" {
			r.from.shell(r.t, strings.Split(w.Text, "`")[1])
		}
	}
}

// undoJobs undoes each job of a restore.
func (r folderRig) undoJobs(preview shape.Batch) {
	r.t.Helper()
	var items shape.Page[shape.BatchItem]
	r.Do("GET", "/batches/"+preview.ID+"/items", nil, 200, &items)
	for _, it := range items.Items {
		if it.JobID != nil {
			var undo archiveJob
			r.Do("POST", "/jobs/"+*it.JobID+"/restore", fields{}, 200, &undo)
			r.await(undo.ID, "completed")
		}
	}
}

func TestAnEmptiedFolderComesBackEmpty(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("inbox/2025", 2)
	r.from.shell(t, `echo a > notes; chmod 700 .`)
	r.keeps(refreshing)
	r.plans("inbox met", "notes met")
	full := r.today()
	r.whileStopped(func() { r.from.shell(t, `rm inbox/2025/*; chmod 750 inbox`) })
	empty := r.today("inbox")

	r.replaceDisk("content", "from-content", func() {})
	r.plans("notes unmet")
	r.restoreDirectory(shape.NewRestore{Path: r.from.at("")})
	sameRoot(t, r.from.at(""), empty.tree)
	r.plans("inbox met: nothing to copy", "notes met")

	r.Do("POST", keepPolicy+"/disable", fields{}, 200, nil)
	for _, d := range []rootOfDay{full, empty} {
		r.restoreDirectory(shape.NewRestore{Path: r.from.at(""), AsOf: d.at, Delete: true})
		sameRoot(t, r.from.at(""), d.tree)
	}
	r.restore(shape.NewRestore{Path: r.from.at("inbox")})
	sameRoot(t, r.from.at(""), full.tree)
}

func TestAFolderThatWasRestoredToEmptyStaysSo(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("letters", 2)
	r.from.shell(t, `mkdir .stfolder`)
	r.keeps(refreshing)
	r.plans(".stfolder met", "letters met")
	clean := r.today()
	r.whileStopped(func() { r.from.shell(t, `echo 'pay us' > .stfolder/README`) })
	r.plans(".stfolder met", "letters met")
	r.has(r.to, ".stfolder/README", "pay us\n")
	r.today()

	r.restoreDirectory(shape.NewRestore{Path: r.from.at(""), AsOf: clean.at, Delete: true})
	sameRoot(t, r.from.at(""), clean.tree)
	r.plans(".stfolder met", "letters met")
	r.today(".stfolder")
	r.quiet()

	r.replaceDisk("content", "from-content", func() {})
	r.plans("letters unmet")
	r.restoreDirectory(shape.NewRestore{Path: r.from.at("")})
	sameRoot(t, r.from.at(""), clean.tree)
	r.plans(".stfolder met", "letters met")
	r.noLoss()

	// A user looks at the note once more, and deletes it by hand.
	r.restore(shape.NewRestore{Path: r.from.at(".stfolder")})
	r.plans(".stfolder met", "letters met")
	r.whileStopped(func() { r.from.shell(t, `rm .stfolder/README`) })
	r.plans(".stfolder met", "letters met")
	r.today(".stfolder")
	r.noLoss()
}

// noLoss waits until every copy that has left its place is judged, and expects no alert about any.
func (r folderRig) noLoss() {
	r.t.Helper()
	r.Eventually("the absences to be judged", func() bool {
		r.copiesNow(r.from.machine, r.to.machine)
		return r.Count(`SELECT count(*) FROM archive_absences WHERE state = 'unconfirmed'`) == 0
	})
	if n := r.Count(`SELECT count(*) FROM archive_absences WHERE alert <> ''`); n > 0 {
		r.t.Errorf("%d copies are said to be gone", n)
	}
}

func TestANameThatChangedItsKindComesBack(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.shell(t, `mkdir to-file; echo a > to-file/a; echo b > to-folder; ln -s to-folder was-link`)
	r.keeps(withoutLimit)
	r.plans("to-file met", "to-folder met", "was-link met")
	before := r.today()
	r.whileStopped(func() {
		r.from.shell(t, `rm -r to-file to-folder was-link; echo c > to-file; mkdir to-folder was-link; echo d > to-folder/d; echo e > was-link/e`)
	})
	r.plans("to-file met", "to-folder met", "was-link met")
	after := r.today()
	r.Do("POST", keepPolicy+"/disable", fields{}, 200, nil)
	for _, d := range []rootOfDay{before, after} {
		r.restoreDirectory(shape.NewRestore{Path: r.from.at(""), AsOf: d.at, Delete: true})
		sameRoot(t, r.from.at(""), d.tree)
	}
}

func TestDirectoriesOfIgnoredFilesComeBack(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.shell(t, `mkdir -p cache/old work/tmp; echo a > work/a; echo x | tee cache/x.tmp cache/old/x.tmp work/tmp/x.tmp`)
	r.keeps(func(rule *shape.PolicyRule) { rule.Refresh, rule.Ignore = true, &[]string{"*.tmp"} })
	r.plans("cache met", "work met")
	r.whileStopped(func() { r.from.shell(t, `chmod 700 cache`) })
	r.plans("cache met", "work met")
	had := r.today()
	r.quiet()
	r.Do("POST", keepPolicy+"/disable", fields{}, 200, nil)
	emptyRoot(t, r.from.at(""))
	r.restoreDirectory(shape.NewRestore{Path: r.from.at("")})
	sameRoot(t, r.from.at(""), had.tree, "--exclude=*.tmp")
}
