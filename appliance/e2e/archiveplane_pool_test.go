package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/kernel"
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

// The files of an unmounted disk stay in the copy, and in its trash if a user approves the refresh all the same.
func TestPolicyRefreshKeepsTheFilesOfAnUnmountedDisk(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	for _, kind := range []string{"inside the folder", "branch of a pool"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			var disk string
			r := twoDisks(t, withoutTorrent, func(h *holder) {
				if h.Name != "from" {
					return
				}
				if disk = h.Path("content", "papers/scans"); kind == "inside the folder" {
					must(t, os.MkdirAll(disk, 0o755))
					beneathtest.MountTmpfs(t, disk, "size=1m,mode=0755")
					h.Put("content", "papers/cv", []byte("stays"))
				} else {
					disks := beneathtest.MountFUSE(t, h.Path("content", ""), beneathtest.Mergerfs)
					for _, dir := range []string{beneath.ControlDir, "papers"} {
						must(t, os.Mkdir(filepath.Join(disks[0], dir), 0o755))
					}
					h.Put("content", "papers/cv", []byte("stays"))
					disk = disks[1]
					must(t, os.MkdirAll(filepath.Join(disk, "papers/scans"), 0o755))
				}
				h.Put("content", "papers/scans/deed", []byte("precious"))
			})
			r.enable(r.keepTwo(func(rule *shape.PolicyRule) { rule.Refresh = true }))
			r.plans("papers met")
			r.rest()
			must(t, kernel.Detach(disk))
			kept := func() bool { return strings.Contains(fmt.Sprint(trash(t, r.to.machine)), "papers/scans/deed:precious") }
			mirror := mirrorRig{r}
			previews := mirror.heldFor(1, "is no longer mounted")
			if mirror.papers(r.to)["scans/deed"] != "precious" {
				t.Fatal("the copy has lost the files of the disk")
			}
			mirror.approve(previews, 200)
			mirror.mirrored() // no job is left open that could purge
			if !kept() {
				t.Error("the last reachable copy is gone")
			}
		})
	}
}
