//go:build linux

package daemonhost

import (
	"bytes"
	"path/filepath"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/archive/files/layout"
)

func TestOldVersionsAreNoForgottenTrash(t *testing.T) {
	c := machine(t)
	h, err := open(t, c, &bytes.Buffer{})
	if err != nil {
		t.Fatal(err)
	}
	refresh, evict := uuid.NewString(), uuid.NewString()
	mkdir(t, filepath.Join(c.Roots[0].Path, layout.RefreshMark(refresh)))
	mkdir(t, filepath.Join(c.Roots[0].Path, layout.TrashDir(evict)))
	for job, list := range map[string][]Leftover{refresh: h.roots.oldVersions(), evict: h.roots.forgottenTrash(Status{})} {
		if want := filepath.Join(c.Roots[0].Path, layout.TrashDir(job)); len(list) != 1 || list[0].Path != want {
			t.Errorf("%v, want only %s", list, want)
		}
	}
}

func TestAllForgottenTrashIsListed(t *testing.T) {
	c := machine(t)
	h, err := open(t, c, &bytes.Buffer{})
	if err != nil {
		t.Fatal(err)
	}
	for range 101 {
		mkdir(t, filepath.Join(c.Roots[0].Path, layout.TrashDir(uuid.NewString())))
	}
	if n := len(h.roots.forgottenTrash(Status{})); n != 101 {
		t.Errorf("%d of 101", n)
	}
}
