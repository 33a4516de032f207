package e2e

import (
	"testing"

	"signalbox/transport/api/shape"
)

func TestABackupIsNotSafeWhileItHasARestoreBeside(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/home/Thesis")
	s.shell(t, `mkdir chapters notes; echo one > chapters/1; echo two > chapters/2; echo note > notes/a`)
	s.Start()
	r.add(s, true)
	r.are(verified)
	r.restoreDirectory(shape.NewRestore{Path: s.path, Beside: true})
	s.shell(t, `cd restored-*; echo rewritten > chapters/1`)
	r.neverSafe = true
	r.are(`at_risk: "restored-`)
	r.Eventually("the status to say so", func() bool { return len(statusOf(r.Server).Attention) > 0 })

	r.neverSafe = false
	s.shell(t, `mv restored-*/chapters/1 chapters/rewritten; rm -r restored-*`)
	r.are(verified)
	r.mirrors(s, "desk/Thesis")
}
