package e2e

import (
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// seedbox has two torrent clients on one machine. The content root of the second lies inside that of the first, which seeds
// movies/pack. The archive has a client too.
type seedbox struct {
	*clientRig
	from, second, to *holder
	pack             pack
}

func newSeedbox(t *testing.T) *seedbox {
	t.Parallel()
	r := newClientRig(t)
	s := &seedbox{clientRig: r, from: r.mocked("from", "qbittorrent 5.0.4"), to: r.mocked("to", "qbittorrent 5.0.4")}
	must(t, os.Mkdir(s.movies(""), 0o755))
	s.second = r.holder("second", func(m *machine) *clienttest.Program {
		m.Config.Roots[0].Path = s.movies("")
		return clienttest.Mock(t, "transmission 4.0.6", clienttest.Options{Downloads: s.movies("")})
	})
	r.startAll()
	r.between(s.from, s.to)
	r.online(s.second.machine)
	s.pack.entries = []torrenttest.Entry{{Path: "a.mkv", Data: torrenttest.Bytes(1, 40_000)}, {Path: "b.nfo", Data: torrenttest.Bytes(2, 500)}}
	torrenttest.Lay(t, s.movies("pack"), s.pack.entries)
	s.from.program.Seed(t, clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: "pack"}, s.pack.entries),
		clienttest.Torrent{Dir: "/downloads/movies"})
	return s
}

func (s *seedbox) movies(name string) string { return s.from.Path("content", "movies/"+name) }

// crossSeed has the second client seed files of the folder, and returns the infohash.
func (s *seedbox) crossSeed(entries ...torrenttest.Entry) string {
	raw := clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: "pack", Private: true}, entries)
	meta, err := torrent.Parse(raw)
	s.must(err)
	s.second.program.Seed(s.t, raw, clienttest.Torrent{Dir: s.movies("")})
	return meta.V1Hex()
}

// hurryItems lets time pass for an item that was put off, as an eviction is whose transfer has yet to clean up.
func (r *archiveRig) hurryItems() {
	if r.Count(`SELECT count(*) FROM archive_batch_items WHERE state = 'queued' AND retry_at > ?`, r.clock.Now().UnixMicro()) > 0 {
		r.allClocksBy(time.Second)
	}
}

func (r *archiveRig) awaitVerdict(words string) {
	r.t.Helper()
	r.Eventually("a plan that says "+words, func() bool {
		r.hurryItems()
		return strings.Contains(strings.Join(r.policyVerdicts(), "\n"), words)
	})
}

// awaitEviction returns the newest job once that is an eviction with its content in the trash.
func (r *archiveRig) awaitEviction() string {
	r.t.Helper()
	var jobs struct{ Items []archiveJob }
	r.Eventually("an eviction", func() bool {
		r.hurryItems()
		r.Do("GET", "/jobs", nil, 200, &jobs)
		return len(jobs.Items) > 0 && jobs.Items[0].Operation == "evict" && jobs.Items[0].State != "cancelled"
	})
	return r.awaitWait(jobs.Items[0].ID, "retention").ID
}

var evictsAtOnce = map[string]any{"copies": 1, "give_up": map[string]any{}}

func TestPolicyLeavesFilesThatAnotherClientSeeds(t *testing.T) {
	needs.WholeSuite(t)
	s := newSeedbox(t)
	hash := s.crossSeed(s.pack.entries...)
	s.enablePolicy("keep", s.from.machine, s.to.machine, evictsAtOnce)
	s.awaitVerdict(`torrent "pack" of daemon second uses the same files`)
	if n := s.Count(`SELECT count(*) FROM archive_jobs WHERE operation = 3`); n != 0 {
		t.Fatalf("%d evictions", n)
	}

	seeded, _ := s.second.program.Torrent(t, hash)
	must(t, s.second.program.Driver.Remove(t.Context(), seeded.Handle))
	s.state(s.second, "pack")
	s.Do("POST", keepPolicy+"/retry", fields{}, 200, nil)
	s.awaitEviction()
}

func TestMoveLeavesFilesThatAnOfflineDaemonSeeds(t *testing.T) {
	s := newSeedbox(t)
	s.crossSeed(s.pack.entries[0])
	move := s.transfer("pack", map[string]any{"evict_after": true, "destination": map[string]any{"root": "to-content"}})
	s.refused(s.preview(move), "unsafe_state", "of daemon second uses the same files")
	s.goesOffline(s.second.machine)
	s.between(s.from, s.to)
	s.refused(s.preview(move), "unsafe_state", "of daemon second uses the same files")
}

func TestAnotherClientsFilesInTheSameFolderHoldNothingBack(t *testing.T) {
	s := newSeedbox(t)
	own := torrenttest.Entry{Path: "c.mkv", Data: torrenttest.Bytes(3, 20_000)}
	torrenttest.Lay(t, s.movies("pack"), []torrenttest.Entry{own})
	s.crossSeed(own)
	s.enablePolicy("keep", s.from.machine, s.to.machine, evictsAtOnce)
	s.awaitEviction()
	sameListing(t, listing(t, s.movies("pack")), map[string]string{own.Path: string(own.Data)})
}

func TestAlertNamesTheEvictionThatTookAnotherClientsFiles(t *testing.T) {
	needs.WholeSuite(t)
	s := newSeedbox(t)
	alerts := s.catchAll()
	s.crossSeed(s.pack.entries...)
	copied := s.await(s.startJob(s.copying("pack", nil)).ID, "completed").ID
	s.rest()
	p := s.preview(s.evict(copied, "pack", nil))
	s.warns(p, "of daemon second uses the same files", true)
	id := s.awaitWait(s.startJob(p).ID, "retention").ID

	restore := "signalbox jobs restore " + id
	s.Eventually("the status to name the eviction", func() bool {
		s.state(s.second, "pack")
		return s.statusSays(restore)
	})
	if m := s.tells(alerts, "gone from second"); !strings.Contains(m.text, "to the trash of from") || !strings.Contains(m.text, restore) {
		t.Errorf("the message is %q", m.text)
	}

	s.allClocksBy(61 * time.Minute)
	s.awaitJob(id, "the purge to wait", func(j archiveJob) bool {
		return j.Waiting != nil && strings.Contains(j.Waiting.Detail, "of daemon second has lost its files")
	})
	s.Do("POST", "/jobs/"+id+"/restore", fields{}, 200, nil)
	s.await(id, "cancelled")
	s.Eventually("the alert to end", func() bool {
		s.state(s.second, "pack")
		return s.Count(`SELECT count(*) FROM archive_absences WHERE alert <> ''`) == 0
	})
}

// The paths differ, as they do with symbolic links or containers. The test removes the files that the eviction would have taken.
func TestAlertNamesAPurgedEvictionOfTheSameName(t *testing.T) {
	needs.WholeSuite(t)
	s := newSeedbox(t)
	alerts := s.catchAll()
	entry := s.pack.entries[0]
	torrenttest.Lay(t, s.movies("links/pack"), []torrenttest.Entry{entry})
	s.second.program.Seed(t, clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: "pack"}, []torrenttest.Entry{entry}),
		clienttest.Torrent{Dir: s.movies("links")})
	s.state(s.second, "pack")
	copied := s.await(s.startJob(s.copying("pack", nil)).ID, "completed").ID
	s.rest()
	p := s.preview(s.evict(copied, "pack", map[string]any{"policies": map[string]any{"trash_retention_seconds": 0}}))
	s.warns(p, "uses the same files", false)
	id := s.hurry(s.startJob(p).ID, "completed").ID

	must(t, os.RemoveAll(s.movies("links/pack")))
	s.Eventually("the loss", func() bool {
		s.state(s.second, "pack")
		return s.Count(`SELECT count(*) FROM archive_absences WHERE alert <> ''`) > 0
	})
	if m := s.tells(alerts, "gone from second"); !strings.Contains(m.text, id) || !strings.Contains(m.text, "signalbox jobs transfer to pack from") {
		t.Errorf("the message is %q", m.text)
	}
}
