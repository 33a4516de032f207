package e2e

import (
	"fmt"
	"testing"

	"signalbox/transport/api/shape"
)

// newDesktopRig keeps two single files, which the policy would copy before its two larger folders.
func newDesktopRig(t *testing.T) folderRig {
	r := newSharedFolderRig(t)
	r.from.put("keys.kdbx", "passwords")
	r.from.put("memoir/text.odt", "chapters")
	r.from.fill("papers", 5)
	r.from.fill("photos", 5)
	r.keeps(refreshing)
	r.plans("keys.kdbx met", "memoir met", "papers met", "photos met")
	return r
}

func (r folderRig) encrypt(folder string) {
	for i := range 5 {
		r.from.put(fmt.Sprintf("%s/%02d.jpg", folder, i), fmt.Sprint("encrypted beyond recognition ", folder, i))
	}
}

func TestSingleFilesAreHeldWithSeveralFolders(t *testing.T) {
	r := newDesktopRig(t)
	r.whileStopped(func() {
		r.from.put("keys.kdbx", "encrypted passwords")
		r.from.put("memoir/text.odt", "encrypted chapters")
		r.encrypt("papers")
		r.encrypt("photos")
	})
	const together = "is held: it changed at about the same time as several folders that were held"
	r.plans(together, together, "5 of 5 files", "5 of 5 files")

	// The hold outlasts those that caused it, even if it is judged again.
	r.restore(shape.RestoreRequest{Path: "papers"})
	r.restore(shape.RestoreRequest{Path: "photos"})
	r.restore(shape.RestoreRequest{Path: "memoir"})
	r.plans(together, "memoir met", "papers met", "photos met")
	r.Eventually("one hold", func() bool { return r.Count(`SELECT count(*) FROM archive_held_refreshes`) == 1 })
	const preview = `SELECT coalesce(max(preview_no), 0) FROM archive_held_refreshes`
	first := r.Count(preview)
	r.whileStopped(func() { r.from.put("keys.kdbx", "passwords, encrypted twice") })
	r.Eventually("the renewed hold", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return r.Count(preview) > first
	})
	r.has(r.to, "keys.kdbx", "passwords")

	r.approveAll()
	r.copyGets("keys.kdbx", "passwords, encrypted twice")
}

func TestSingleFilesAreCopiedWhileOneFolderIsHeld(t *testing.T) {
	r := newDesktopRig(t)
	r.whileStopped(func() {
		r.from.put("keys.kdbx", "more passwords")
		r.from.put("memoir/text.odt", "more chapters")
		r.encrypt("photos")
	})
	r.plans("5 of 5 files", "keys.kdbx met", "memoir met", "papers met")
	r.copyGets("keys.kdbx", "more passwords")
	r.copyGets("memoir/text.odt", "more chapters")
}
