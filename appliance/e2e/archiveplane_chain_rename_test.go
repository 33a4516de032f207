package e2e

import (
	"os"
	"testing"

	"signalbox/transport/api/shape"
)

// newScansRig has the folder scans on all three machines of a chain. One of its files is empty, so no digest shows where it went.
func newScansRig(t *testing.T) (r folderRig, usb *holder) {
	r = newSharedFolderRig(t)
	usb = r.addThird("usb", "scans")
	for _, h := range r.holders {
		h.put("scans/.nomedia", "")
	}
	r.chainOver(r.to, usb)
	r.awaitMet(keepPolicy, 1)
	r.awaitMet(drawerPolicy, 1)
	return r, usb
}

// reuseScans renames the folder, starts another with its name, and waits until that has reached the end of the chain.
func (r folderRig) reuseScans(usb *holder) {
	r.whileStopped(func() {
		r.rename(r.from, "scans", "scans-old")
		r.from.put("scans/00.jpg", "a new scan")
		r.from.put("scans/01.jpg", "another")
	})
	r.Eventually("the new folder at usb", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		r.Do("POST", drawerPolicy+"/dry-run", nil, 200, nil)
		now, _ := os.ReadFile(usb.at("scans/00.jpg"))
		return string(now) == "a new scan"
	})
	r.awaitMet(keepPolicy, 2)
}

func TestReusingTheNameOfARenamedFolderLosesNothing(t *testing.T) {
	r, usb := newScansRig(t)
	r.reuseScans(usb)
	r.awaitMet(drawerPolicy, 2)
	r.shows("scans safe", "scans-old safe")
	r.quiet()
}

func TestAReusedNameIsNoLossAtACopyThatLacksTheRenamedFolder(t *testing.T) {
	r, usb := newScansRig(t)
	drawer := shape.PolicyRule{Source: shape.UUID(r.to.ID.String()), Copies: 2, Refresh: true, KeepFreeBytes: 1,
		On: []shape.PolicyPlace{{Daemon: shape.UUID(usb.ID.String())}}}
	drawer.Select.Paths = []string{"to-content/scans"}
	drawer.RefreshLimitPercent = 100 // files that leave the selection would hold the refresh
	r.Do("PUT", drawerPolicy, shape.ArchivePolicyChange{Rule: drawer}, 200, nil)
	r.Do("POST", drawerPolicy+"/enable", `{"revision":2}`, 200, nil)
	r.awaitMet(drawerPolicy, 1)
	r.reuseScans(usb)
	r.awaitMet(drawerPolicy, 1)
	r.shows("scans safe", "scans-old safe")
	r.quiet()
}
