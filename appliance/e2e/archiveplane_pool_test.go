package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/transport/api/shape"
)

func TestRepairReachesLinksOnMergerfs(t *testing.T) {
	t.Parallel()
	// The content lands on the second disk.
	for trashDisk, name := range []string{"trash on another disk", "trash on the same disk"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var disks []string
			r := newSafeRig(t, inClients, func(h *holder) {
				if h.Name == "to" {
					disks = beneathtest.MountFUSE(t, h.Path("content", ""), beneathtest.Mergerfs)
					must(t, os.Mkdir(filepath.Join(disks[trashDisk], beneath.ControlDir), 0o755))
				}
			})
			link, good := r.to.Path("content", "film.mkv"), r.pack.entries[2].Data
			must(t, os.Link(r.to.Path("content", "pack/c"), link))
			want := listing(t, r.to.Path("content", ""))
			corrupt := r.rot(r.to.machine, "pack/c")
			p := r.mendPreview(r.scrubFindsRot(r.to))
			job := r.await(r.startJob(p).ID, "completed").ID
			r.rest()
			r.content("pack", "safe", func(c shape.Content) bool { return c.Verdict == "safe" })
			if !os.SameFile(r.hasBytes(filepath.Join(disks[1], "film.mkv"), good), r.hasBytes(filepath.Join(disks[1], "pack/c"), good)) {
				t.Errorf("%s is no longer a hard link", link)
			}
			sameListing(t, listing(t, r.to.Path("content", "")), want)
			r.hasBytes(filepath.Join(disks[trashDisk], beneath.ControlDir, "trash", job, "pack/c"), []byte(corrupt))
			r.warns(p, "are repaired too, after the corrupt bytes are saved in the trash (1): \""+link, true)
		})
	}
}

func TestLinkingKeepsMembersVerifiedOnMergerfs(t *testing.T) {
	t.Parallel()
	r := newClientRig(t)
	from, to := r.mocked("from", "qbittorrent 5.0.4"), r.mocked("to", "qbittorrent 5.0.4")
	beneathtest.MountFUSE(t, to.Path("content", ""), beneathtest.Mergerfs)
	linkingKeepsMembersVerified(t, seedGroup(r, from, to))
}
