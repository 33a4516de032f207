package e2e

import (
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

func (r folderRig) stateFiles() []string {
	names, err := filepath.Glob(r.to.at(".archive-control/versions/*/state"))
	must(r.t, err)
	return names
}

// forgetStates leaves the copies as a released daemon has made them.
func (r folderRig) forgetStates() {
	for _, name := range r.stateFiles() {
		must(r.t, os.Remove(name))
	}
}

func (r folderRig) warningsOf(request shape.RestoreRequest) string {
	r.t.Helper()
	var made shape.RestorePreview
	var p archivePreview
	r.allClocksBy(time.Second) // each restore gets a directory of its own
	r.rest()
	request.Beside = true
	r.Do("POST", "/archive/versions/restore", request, 202, &made)
	r.Do("GET", "/job-previews/"+made.ID+"?wait=60", nil, 200, &p)
	if p.Error != nil {
		r.t.Fatalf("the preview has failed: %v", *p.Error)
	}
	return strings.Join(p.Warnings, "\n")
}

func (r folderRig) comesBack(name string, at shape.Timestamp, want string, flags ...string) {
	r.t.Helper()
	r.allClocksBy(time.Second) // each restore gets a directory of its own
	into := r.restore(shape.RestoreRequest{Path: name, AsOf: at, Beside: true})
	sameTree(r.t, r.from.at(path.Join(into, name)), want, flags...)
}

func TestDamageAtACopyIsNoPartOfAnyDay(t *testing.T) {
	r := newSharedFolderRig(t)
	r.workFolder()
	r.from.fill("small", 2)
	r.keeps(withoutLimit)
	r.plans("small met", "work met")
	r.allClocksBy(time.Second)
	first, had, small := shape.At(r.clock.Now()), original(t, r.from.at("work")), original(t, r.from.at("small"))

	r.whileTargetStopped(r.to, func() {
		r.to.shell(t, `rm -r small; cd work; rm -r mail empty pictures/01.jpg pictures/05.jpg; echo garbage > pictures/02.jpg
			echo garbage > pictures/06.jpg; chmod -R a+rwX private; mkdir pictures/thumbs; echo t > pictures/thumbs/00.jpg
			echo 'pay us' > app/.git/refs/heads/README`)
		r.from.shell(t, `cd work; echo edited > pictures/03.jpg; echo edited > pictures/05.jpg; echo edited > pictures/06.jpg`)
		r.allClocksBy(time.Second)
	})
	r.plans("is made again after a pause", "work met")
	r.Do("POST", keepPolicy+"/retry", fields{}, 200, nil)
	r.plans("small met", "work met")
	r.Do("POST", keepPolicy+"/disable", fields{}, 200, nil)

	r.comesBack("work", "", original(t, r.from.at("work")))
	r.comesBack("small", first, small)
	// These two had been destroyed at the copy when their next versions came.
	r.comesBack("work", first, had, "--exclude", "0[56].jpg")
	warnings := r.warningsOf(shape.RestoreRequest{Path: "work", AsOf: first})
	for _, want := range []string{"2 entries will be left out", "work/pictures/05.jpg", "work/pictures/06.jpg", "heads/README"} {
		if !strings.Contains(warnings, want) {
			t.Errorf("the preview lacks %q:\n%s", want, warnings)
		}
	}

	into := r.restore(shape.RestoreRequest{Path: "work/pictures/thumbs", Beside: true})
	r.has(r.from, path.Join(into, "work/pictures/thumbs/00.jpg"), "t\n")
}

func TestAnAdoptedCopyGetsAStateWithoutAJob(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.seed(t, "taxes", 6)
	r.to.seed(t, "taxes", 6)
	r.keeps(withoutLimit)
	r.plans("taxes met")
	r.Eventually("the state", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return len(r.stateFiles()) == 1
	})
	r.allClocksBy(time.Second)
	first, had := shape.At(r.clock.Now()), original(t, r.from.at("taxes"))

	// A file that a user has put on both sides is part of the backup, though no job wrote it.
	r.whileTargetStopped(r.to, func() {
		r.to.shell(t, `rm taxes/00.jpg; echo both > taxes/both; touch -d 2020-02-02 taxes/both`)
		r.from.shell(t, `echo both > taxes/both; touch -d 2020-02-02 taxes/both taxes`)
		r.allClocksBy(time.Second)
	})
	r.plans("taxes met")
	r.Do("POST", keepPolicy+"/disable", fields{}, 200, nil)
	r.comesBack("taxes", first, had, "--exclude", "both")
	r.comesBack("taxes", "", original(t, r.from.at("taxes")))

	// No comparison sees this damage, because the source is gone.
	r.whileTargetStopped(r.to, func() {
		r.from.shell(t, `rm -r taxes`)
		r.to.shell(t, `rm taxes/01.jpg; echo garbage > taxes/02.jpg`)
	})
	r.Do("POST", "/archive/versions/restore", shape.RestoreRequest{Path: "taxes", Beside: true}, 409, nil)
	warnings := r.warningsOf(shape.RestoreRequest{Path: "taxes", From: shape.UUID(r.to.ID.String())})
	for _, want := range []string{`"taxes/01.jpg" (it is no longer in the copy)`, `may be damaged, so check it afterwards (1 entry): "taxes/02.jpg"`} {
		if !strings.Contains(warnings, want) {
			t.Errorf("the preview lacks %q:\n%s", want, warnings)
		}
	}
}
