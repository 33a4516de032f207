package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/transport/api/shape"
)

func TestRepairReachesLinksOnMergerfs(t *testing.T) {
	needs.WholeSuite(t)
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

// pooledGroup has a pool as its target, with the work area on the first disk. New content lands on the second.
func pooledGroup(t *testing.T) (g *crossSeeds, disks []string) {
	r := newClientRig(t)
	from, to := r.mocked("from", "qbittorrent 5.0.4"), r.mocked("to", "qbittorrent 5.0.4")
	disks = beneathtest.MountFUSE(t, to.Path("content", ""), beneathtest.Mergerfs)
	must(t, os.Mkdir(filepath.Join(disks[0], beneath.ControlDir), 0o755))
	return seedGroup(r, from, to), disks
}

func TestLinkingKeepsMembersVerifiedOnMergerfs(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	g, disks := pooledGroup(t)
	linkingKeepsMembersVerified(t, g)
	g.seeds(g.to, groupMembers...)
	if inode(t, filepath.Join(disks[1], "linked/2")) != inode(t, filepath.Join(disks[1], "pack/c")) {
		t.Error("a shared file is stored twice")
	}
	var jobs shape.Page[shape.Job]
	g.Do("GET", "/jobs?state=completed", nil, 200, &jobs)
	for _, j := range jobs.Items {
		if _, detail := g.Admin("GET", "/jobs/"+j.ID, nil); strings.Contains(string(detail), "Warning") {
			t.Errorf("%s", detail)
		}
	}
}

func TestJobWarnsOfLinksThatAPoolForbids(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	g, disks := pooledGroup(t)
	plan := (&safeRig{clientRig: g.clientRig, from: g.from, to: g.to}).keepTwo(func(*shape.PolicyRule) {})
	if w := plan.Work; len(w) != 1 || w[0].Items != 3 || w[0].Bytes < groupBytes || w[0].Bytes > groupBytes+ownBytes ||
		!strings.Contains(plan.Items[0].Why, "shares files with") {
		t.Errorf("the dry run does not count the group once: %+v", plan)
	}
	g.copy("pack")
	must(t, os.Mkdir(filepath.Join(disks[0], "linked"), 0o755))
	p := g.preview(g.request("linked", false))
	g.warns(p, "stored once", false)
	g.warns(p, "stored twice", true)
	var j shape.JobDetail
	g.Do("GET", "/jobs/"+g.copy("linked"), nil, 200, &j)
	if said := strings.Join(j.Explanation.Sentences, " "); !strings.Contains(said, "Warning: daemon to stores at least 2 shared files twice") ||
		!strings.Contains(said, "ignorepponrename=true") {
		t.Errorf("the job says %q", said)
	}
	g.seeds(g.to, "pack", "linked")
}
