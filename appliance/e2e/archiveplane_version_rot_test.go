package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestACorruptOldVersionIsReportedOnce(t *testing.T) {
	r := newLooseRig(t, 0, "papers")
	r.whileStopped(func() { r.from.put("papers/00.jpg", "retouched") })
	r.copyGets("papers/00.jpg", "retouched")
	r.allMet(1)
	old, err := filepath.Glob(r.to.at(".archive-control/trash/*/papers/00.jpg"))
	if err != nil || len(old) != 1 {
		t.Fatalf("the versions are %q: %v", old, err)
	}
	must(t, os.WriteFile(old[0], []byte("the picture papers?"), 0o644))
	alerts := r.catchAll()
	scrub := func() { r.Do("POST", "/copies/scrub", fields{"daemon": r.to.ID}, 202, nil) }
	scrub()
	const corrupt = "the copy of papers at to has 1 corrupt old version"
	m := r.tells(alerts, corrupt)
	if !strings.Contains(m.text, old[0]) || !strings.Contains(m.text, "signalbox copies scrub papers --daemon to") {
		t.Errorf("the message is %q", m.text)
	}
	r.allMet(1)

	must(t, os.Remove(old[0]))
	scrub()
	r.tells(alerts, "Closed: ")
	alerts.got("all", corrupt)
}

func TestAFileThatWasCorruptBeforeItsRefreshIsNoCorruptVersion(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 20)
	r.keeps(refreshing)
	r.plans("photos met")
	r.atOnce(func() {
		r.to.retag(t, "photos/01.jpg")
		r.from.put("photos/01.jpg", "edited")
		r.from.put("photos/02.jpg", "edited too")
	})
	r.copyGets("photos/02.jpg", "edited too")
	r.plans("photos met")
	old, err := filepath.Glob(r.to.at(".archive-control/trash/*/photos/0[12].jpg"))
	if err != nil || len(old) != 2 {
		t.Fatalf("the versions are %q: %v", old, err)
	}
	must(t, os.WriteFile(old[1], []byte("other bytes"), 0o644))
	alerts := r.catchAll()
	r.Do("POST", "/copies/scrub", fields{"daemon": r.to.ID}, 202, nil)
	if m := r.tells(alerts, "the copy of photos at to has 1 corrupt old version"); !strings.Contains(m.text, "photos/02.jpg") {
		t.Errorf("the message is %q", m.text)
	}
}
