package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/api/shape"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// anHourLater waits for the verdicts without asking any daemon.
func (r *archiveRig) anHourLater(want string) shape.ContentPage {
	r.t.Helper()
	r.clock.By(time.Hour)
	return r.settles(want)
}

func (r *archiveRig) statusSays(words string) bool {
	_, status := r.Admin("GET", "/status", nil)
	return strings.Contains(string(status), words)
}

// The disk of the only copy is unmounted below its root, while the source is in the trash and due to be purged.
func TestUnattendedServerAndAnUnmountedDisk(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	id, _ := r.givenUp(nil)
	r.settles("films single nas:trash")

	mountPoint, disk := r.vault.Path("content", "films"), filepath.Clean(r.vault.Path("content", ""))+".disk"
	must(t, os.Rename(mountPoint, disk))
	must(t, os.Mkdir(mountPoint, 0o755))
	r.endRetention()
	r.content("films", "lost", func(c shape.Content) bool { return c.Verdict == "lost" && strings.Contains(c.Reason, "not mounted") })
	r.hurry(id, "manual")
	if !r.statusSays("deleted, or its disk is not mounted") || len(trash(t, r.nas)) == 0 {
		t.Errorf("the status does not name the disk, or the trash was purged: %v", trash(t, r.nas))
	}

	must(t, os.Remove(mountPoint))
	must(t, os.Rename(disk, mountPoint))
	r.anHourLater("films single nas:trash")
	r.alarms(0, 0)

	must(t, os.Truncate(filepath.Join(mountPoint, "a"), 10))
	r.anHourLater("films incomplete nas:trash vault:lacking!, films single")
}

func TestUnattendedServerNoticesLostTorrents(t *testing.T) {
	t.Parallel()
	r := newClientRig(t)
	h := r.mocked("q", "qbittorrent 5.0.4")
	h.Options.QuietWith = h.clock
	r.startAll()
	p := r.seed(h, "pack", torrenttest.V1, clienttest.Torrent{})
	r.settles("pack single", h.machine)

	must(t, os.Truncate(h.Path("content", "pack/c"), 10))
	h.clock.By(24 * time.Hour)
	r.anHourLater("pack incomplete q:lacking!")
	must(t, os.RemoveAll(h.Path("content", "pack")))
	r.anHourLater("pack lost q:gone!")
	r.alarms(1, 0)
	torrenttest.Lay(t, h.Path("content", "pack"), p.entries)
	r.anHourLater("pack single")
	r.alarms(0, 0)
}

func TestATorrentClientThatIsBack(t *testing.T) {
	t.Parallel()
	r := newClientRig(t)
	h := r.mocked("q", "qbittorrent 5.0.4")
	away := r.switched(h)
	r.startAll()
	asked := func(refresh ...*machine) bool { return len(r.copiesNow(refresh...).Unasked) == 0 }

	away.Store(true)
	if asked(h.machine) {
		t.Fatal("a client that is away was asked")
	}
	away.Store(false)
	r.Eventually("the server to ask again", func() bool {
		r.clock.By(time.Second)
		return asked()
	})

	away.Store(true)
	r.Eventually("the alert", func() bool {
		h.clock.By(2 * time.Second)
		return r.statusSays("torrent client")
	})
	r.online(h.machine)
	away.Store(false)
	if !asked(h.machine) || r.statusSays("torrent client") {
		t.Error("the alert has outlasted a successful listing")
	}
}

func TestStatusDropsFailuresThatWereRedone(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	r.nas.Put("content", "films/a", noise(1, 1000))
	r.settles("films single", r.nas)
	r.vault.onStep(pb.JobStep_JOB_STEP_MATERIALIZE, func(c *pb.Command) {
		substitute(t, filepath.Join(jobDir(r.vault, "receive", c.GetJobId()), "payload/00000000"), noise(3, 1000))
	})
	alerts := alertsOf(t, r.Server)
	alerts.channel("all", "local", "needs_attention")
	alerts.channel("trouble", "local", "system_trouble")
	var batch struct{ ID, State string }
	r.Do("POST", "/batches", map[string]any{"operation": "transfer", "source": r.nas.ID, "target": r.vault.ID,
		"select": map[string]any{"all": true}, "policies": map[string]any{"keep_free_bytes": 1}}, 202, &batch)
	r.Eventually("the preview", func() bool {
		r.Do("GET", "/batches/"+batch.ID, nil, 200, &batch)
		return batch.State != "previewing"
	})
	r.Do("POST", "/batches/"+batch.ID+"/start", map[string]any{}, 200, nil)
	r.listed("system_trouble", batch.ID, true)
	alerts.got("all", "the transfer of films from nas to vault failed")
	alerts.got("trouble", "has failed items")
	if !r.statusSays("job_failed") {
		t.Fatal("the failed job is not listed")
	}
	r.vault.reset()
	r.rest()
	r.copied("films")
	if r.statusSays("job_failed") || r.statusSays(batch.ID) {
		t.Error("the job or its batch is still listed")
	}
}
