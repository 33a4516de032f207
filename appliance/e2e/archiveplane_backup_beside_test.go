package e2e

import (
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

func TestABackupIsNotSafeOnceARestoreBesideIsEdited(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/home/Thesis")
	s.shell(t, `mkdir chapters notes; echo one > chapters/1; echo two > chapters/2; echo note > notes/a; echo loose > loose`)
	s.Start()
	r.add(s, true)
	r.are(verified)
	r.restoreDirectory(shape.NewRestore{Path: s.path, Beside: true})
	r.idle()
	r.are(verified)
	if advice := strings.Join(r.onlyFolder().Advice, "\n"); !strings.Contains(advice, "is not backed up") {
		t.Errorf("the advice is %q", advice)
	}

	s.shell(t, `cd restored-*; echo rewritten > chapters/1`)
	r.neverSafe = true
	r.are(`at_risk: "restored-`)
	r.Eventually("the status to say so", func() bool { return len(statusOf(r.Server).Attention) > 0 })

	r.neverSafe = false
	s.shell(t, `mv restored-*/chapters/1 chapters/rewritten; rm -r restored-*`)
	r.are(verified)
	r.mirrors(s, "desk/Thesis")
}

func TestABackupIsNotSafeOnceAFileIsAddedToARestoreBeside(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/home/Thesis")
	s.shell(t, `mkdir chapters; echo one > chapters/1`)
	s.Start()
	r.add(s, true)
	r.are(verified)
	r.restoreDirectory(shape.NewRestore{Path: s.path, Beside: true})
	r.idle()
	r.are(verified)

	s.shell(t, `cd restored-*; echo new > summary`)
	r.neverSafe = true
	r.are(`at_risk: "restored-`)

	r.neverSafe = false
	s.shell(t, `mv restored-*/summary .`)
	r.are(verified)
}
