package e2e

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/appliance/daemonhost"
	"signalbox/transport/api/shape"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// drawerRig has a daemon whose roots are all on a USB disk.
type drawerRig struct {
	*clientRig
	from, usb *holder
	disk      *beneathtest.USB
	mount     string
	reads     atomic.Int64 // of the photos on the disk
}

// onEachFormat runs a test for each file system of a USB disk.
func onEachFormat(t *testing.T, test func(*drawerRig)) {
	needs.Time(t)
	t.Parallel()
	for _, format := range beneathtest.Formats {
		t.Run(format.Name, func(t *testing.T) { test(newDrawerRig(t, format)) })
	}
}

func newDrawerRig(t *testing.T, format beneathtest.Format) *drawerRig {
	needs.WholeSuite(t)
	disk := beneathtest.NewUSB(t, format)
	r := &drawerRig{clientRig: newClientRig(t), disk: disk}
	r.from, r.usb = r.holder("from", nil), r.holder("usb", nil)
	r.mount = r.usb.Path("mount", "")
	disk.Plug(r.mount)
	for _, root := range []string{"content", "receive", "outbox"} {
		r.must(os.Mkdir(filepath.Join(r.mount, root), 0o755))
		r.must(os.Remove(r.usb.Path(root, "")))
		r.must(os.Symlink(filepath.Join(r.mount, root), r.usb.Path(root, "")))
	}
	r.usb.beforeFiles(func(_ string, op beneath.Op, name string) error {
		if op == beneath.OpRead && strings.HasPrefix(name, "photos/") {
			r.reads.Add(1)
		}
		return nil
	})
	r.from.Put("content", "photos/2024/a.jpg", noise(1, 70_000))
	r.from.Put("content", "photos/b.jpg", noise(2, 500))
	r.must(os.Chtimes(r.from.Path("content", "photos/2024/a.jpg"), time.Time{}, time.Unix(1e8, 0))) // before FAT's first day
	r.startAll()
	r.between(r.from, r.usb)
	return r
}

// copyOver copies from the rig's nas to its vault, and compares the files.
func (r *drawerRig) copyOver(name string) (job string) {
	r.t.Helper()
	job = r.await(r.startJob(r.copying(name, nil)).ID, "completed").ID
	r.rest()
	sameListing(r.t, listing(r.t, r.vault.Path("content", name)), listing(r.t, r.nas.Path("content", name)))
	return job
}

func (r *drawerRig) eviction(name, parent string, retention int) archivePreview {
	return r.preview(map[string]any{"operation": "evict", "source": map[string]any{"daemon": r.nas.ID, "resource": r.resource(r.nas, name)},
		"target": map[string]any{"daemon": r.vault.ID}, "parent_job": parent, "policies": map[string]any{"trash_retention_seconds": retention}})
}

// diskIs waits until `daemon status` says so.
func (r *drawerRig) diskIs(state, why string) {
	r.t.Helper()
	r.Eventually("the disk to be "+state+": "+why, func() bool {
		s, err := daemonhost.ReadStatus(context.Background(), filepath.Join(r.usb.Config.DataDir, daemonhost.SocketFile))
		r.must(err)
		return len(s.Disks) == 1 && s.Disks[0].State == state && strings.Contains(s.Disks[0].Why, why)
	})
}

// serverKnows waits until the server takes the disk for away, or for back.
func (r *drawerRig) serverKnows(away bool) {
	r.t.Helper()
	r.Eventually("the server to learn of the disk", func() bool {
		return r.Count(`SELECT count(*) FROM meta WHERE key LIKE 'archive_disk_away:%'`) == 1 == away
	})
}

func (r *drawerRig) unplug() {
	r.t.Helper()
	r.disk.Unplug()
	r.serverKnows(true)
}

// plug returns when the server has listed the disk by itself.
func (r *drawerRig) plug() {
	r.t.Helper()
	const listings = `SELECT count(*) FROM inventory_requests WHERE scope = 1 AND state <> 'open' AND error IS NULL`
	before := r.Count(listings)
	r.disk.Plug(r.mount)
	r.serverKnows(false)
	r.Eventually("a listing", func() bool { return r.Count(listings) > before })
}

func (r *drawerRig) wroteNothing() {
	r.t.Helper()
	if names, err := os.ReadDir(r.mount); err != nil || len(names) > 0 {
		r.t.Errorf("the mount point has %v, %v", names, err)
	}
}

func TestDiskInADrawer(t *testing.T) {
	onEachFormat(t, func(r *drawerRig) {
		copied := r.copyOver("photos")
		r.resource(r.usb.machine, "photos")
		r.diskIs(daemonhost.DiskIdle, "")
		r.unplug()
		r.diskIs(daemonhost.DiskAway, "")
		r.refused(r.eviction("photos", copied, 0), "unavailable")

		r.usb.Restart()
		r.diskIs(daemonhost.DiskAway, "mount")
		r.refused(r.eviction("photos", copied, 0), "unavailable")
		r.content("photos", "two copies", func(c shape.Content) bool { return len(c.Copies) == 2 })
		r.neverAlarmed()
		r.wroteNothing()

		r.reads.Store(0)
		r.plug()
		r.resource(r.usb.machine, "photos")
		if n := r.reads.Load(); n > 0 {
			r.t.Errorf("%d reads of content only because the disk is back", n)
		}
		r.content("photos", "as verified", func(c shape.Content) bool { return !strings.Contains(c.Reason, "since it was verified") })
		r.neverAlarmed()
		r.hurry(r.startJob(r.eviction("photos", copied, 0)).ID, "completed")
	})
}

func TestPurgeWaitsForTheDiskOfTheCopy(t *testing.T) {
	onEachFormat(t, func(r *drawerRig) {
		id := r.awaitWait(r.startJob(r.eviction("photos", r.copyOver("photos"), 60)).ID, "retention").ID
		r.unplug()
		r.clock.By(2 * time.Minute)
		r.from.clock.By(2 * time.Minute)
		r.awaitJob(id, "waiting for the disk", func(j archiveJob) bool { return j.Waiting != nil && j.Waiting.Reason != "retention" })
		if len(trash(r.t, r.from.machine)) == 0 {
			r.t.Fatal("the trash is purged")
		}
		r.plug()
		r.hurry(id, "completed")
	})
}

func TestVerifiedCopyInADrawerEvictsNothing(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newDrawerRig(t, beneathtest.Ext4)
	p := r.eviction("photos", r.copyOver("photos"), 60)
	gate := r.usb.hold("verify: read")
	id := r.startJob(p).ID
	gate.await()
	r.from.Stop()
	gate.release()
	r.awaitJob(id, "verified", func(j archiveJob) bool { return j.Step != nil && *j.Step == "release" })
	r.unplug()
	r.from.Start()
	r.awaitJob(id, "held back", func(j archiveJob) bool { return strings.Contains(r.story(id), "remaining copy is away") })
	if len(trash(t, r.from.machine)) > 0 {
		t.Fatal("the source is evicted")
	}
	r.plug()
	r.awaitWait(id, "retention")
}

// The journal of the job has the inodes of the first mount.
func TestJobGoesOnWhenItsDiskIsBack(t *testing.T) {
	onEachFormat(t, func(r *drawerRig) {
		gate := r.usb.hold("verify: read")
		id := r.startJob(r.copying("photos", nil)).ID
		gate.await()
		r.diskIs(daemonhost.DiskBusy, "1 open job")
		r.usb.Signal()
		gate.release()
		r.must(r.usb.Ended())
		r.usb.reset()
		r.disk.Unplug()

		r.usb.Start()
		r.serverKnows(true)
		r.wroteNothing()
		r.disk.Plug(r.mount)
		r.await(id, "completed")
		sameListing(r.t, listing(r.t, r.usb.Path("content", "photos")), listing(r.t, r.from.Path("content", "photos")))
	})
}

func TestPulledDiskFailsNoJob(t *testing.T) {
	onEachFormat(t, func(r *drawerRig) {
		gate := r.usb.hold("transfer: intent")
		id := r.startJob(r.copying("photos", nil)).ID
		gate.await()
		r.disk.Pull()
		r.serverKnows(true)
		gate.release()
		r.wroteNothing()
		r.plug()
		for _, step := range r.await(id, "completed").StepList {
			if step.Attempts > 1 {
				r.t.Errorf("%s has failed: %s", step.Step, r.story(id))
			}
		}
	})
}

// A loose cable drops the disk again while the daemon measures it.
func TestDiskThatDropsAsItReturnsEndsNoDaemon(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newDrawerRig(t, beneathtest.Ext4)
	r.unplug()
	var probing atomic.Bool
	pulled, release := context.WithCancel(t.Context())
	defer release()
	r.usb.beforeFiles(func(_ string, _ beneath.Op, name string) error {
		if !strings.Contains(name, "probe") || probing.Swap(true) {
			return nil
		}
		<-pulled.Done()
		return syscall.EIO
	})
	r.disk.Plug(r.mount)
	r.Eventually("the probe", probing.Load)
	r.disk.Pull()
	release()
	r.diskIs(daemonhost.DiskAway, "")
	r.plug()
	r.copyOver("photos")
}

func TestAnotherDiskIsNotTaken(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newDrawerRig(t, beneathtest.Ext4)
	r.copyOver("photos")
	other, elsewhere := beneathtest.NewUSB(t, beneathtest.Ext4), t.TempDir()
	other.Plug(elsewhere)
	r.must(os.Remove(filepath.Join(elsewhere, "lost+found")))
	r.must(os.CopyFS(elsewhere, os.DirFS(r.mount)))
	other.Unplug()
	r.unplug()

	other.Plug(r.mount)
	r.Eventually("the refusal", func() bool {
		return r.Count(`SELECT count(*) FROM archive_alerts WHERE cleared_at IS NULL AND detail LIKE '%another disk than before%'`) == 1
	})
	other.Unplug()
	r.plug()
}

// Torrents have artifacts in their job directories, and a refresh and an eviction use the trash.
func TestJobsOnTheFileSystemsOfUSBDisks(t *testing.T) {
	onEachFormat(t, func(r *drawerRig) {
		refresh := func() archivePreview { return r.preview(r.refreshing("photos")) }
		r.must(os.Chtimes(r.from.Path("content", "photos/b.jpg"), time.Time{}, time.Unix(1_700_000_001, 567e6)))
		r.copyOver("photos")
		r.unplug()
		r.plug()
		r.from.Put("content", "photos/2024/a.jpg", noise(3, 80_000))
		p := refresh()
		if changes, _ := p.Summary["refresh"].(map[string]any); changes["changed"] != 1.0 || changes["attributes"] != 0.0 {
			r.t.Errorf("the refresh: %v", changes)
		}
		r.await(r.startJob(p).ID, "completed")
		r.rest()
		sameListing(r.t, listing(r.t, r.usb.Path("content", "photos")), listing(r.t, r.from.Path("content", "photos")))

		client := r.mocked("client", "qbittorrent 5.0.4")
		client.Start()
		r.usb.Restart() // to see its outbox
		r.seed(client, "pack", torrenttest.V1, clienttest.Torrent{})
		r.between(client, r.usb)
		r.copyOver("pack")

		r.nas, r.vault = r.usb.machine, r.from.machine
		r.route = r.relayed(r.usb, r.from)
		id := r.awaitWait(r.startJob(r.eviction("pack", r.copyOver("pack"), 60)).ID, "retention").ID
		r.unplug()
		r.plug()
		r.clock.By(2 * time.Minute)
		r.usb.clock.By(2 * time.Minute)
		r.hurry(id, "completed")
	})
}

func (r *drawerRig) refreshing(name string) map[string]any {
	return r.transfer(name, map[string]any{"refresh": true, "destination": map[string]any{"root": "usb-content"}})
}

// relayed makes a route over a stream, on which artifacts have the names of the manifest.
func (r *drawerRig) relayed(from, to *holder) string {
	var route struct {
		ID    string
		Ready bool
	}
	r.Do("POST", "/routes", map[string]any{"name": "stream", "kind": "relayed", "source": from.ID, "target": to.ID}, 201, &route)
	r.Eventually("the route", func() bool {
		r.Do("GET", "/routes/"+route.ID, nil, 200, &route)
		return route.Ready
	})
	return route.ID
}
