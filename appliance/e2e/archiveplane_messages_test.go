package e2e

import (
	"database/sql"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest/kernel"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

func TestArchiveContentAsPeopleHaveIt(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	r := torrentRig(t, true)
	r.scenes(sceneFileDates, sceneTorrentKnownAtTarget, scenePartOfATorrent, sceneDamagedNeighbour, sceneGrowingFile, sceneShareAway)
}

func (r *archiveRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// date is os.Chtimes for any year.
func (r *archiveRig) date(path string, year int) {
	at, err := unix.TimeToTimespec(time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC))
	r.must(err)
	r.must(unix.UtimesNano(path, []unix.Timespec{at, at}))
}

// shows waits until the daemon's fresh list of resources has the text.
func (r *archiveRig) shows(m *machine, text string) {
	r.t.Helper()
	r.Eventually(text, func() bool {
		if status, _ := r.Admin("POST", "/daemons/"+m.ID.String()+"/inventory", map[string]any{"scope": "resources"}); status != 200 {
			return false
		}
		_, body := r.Admin("GET", "/daemons/"+m.ID.String()+"/resources", nil)
		return strings.Contains(string(body), text)
	})
}

// episodes is a torrent of two files that share their third piece.
func (r *archiveRig) episodes(name string) {
	r.torrent(torrenttest.Options{Version: torrenttest.V1, Name: name}, torrenttest.Entry{Path: "a", Data: torrenttest.Bytes(1, 40_000)},
		torrenttest.Entry{Path: "b", Data: torrenttest.Bytes(2, 50_000)})
}

func sceneFileDates(r *archiveRig) {
	years := map[string]int{"first": 1, "windows": 1601, "before": 1969, "unix": 1970, "zip": 1980, "far": 2400}
	for name, year := range years {
		r.nas.Put("content", "old/"+name, []byte(name))
		r.date(r.nas.Path("content", "old/"+name), year)
	}
	copies := []string{"copy"}
	r.await(r.run("old", map[string]any{"policies": map[string]any{"keep_free_bytes": 1, "stage_methods": copies, "materialize_methods": copies}}).ID, "completed")
	for name := range years {
		want, err := os.Stat(r.nas.Path("content", "old/"+name))
		r.must(err)
		got, err := os.Stat(r.vault.Path("content", "old/"+name))
		r.must(err)
		if !got.ModTime().Equal(want.ModTime()) {
			r.t.Errorf("%s is of %v, want %v", name, got.ModTime(), want.ModTime())
		}
	}
}

func sceneTorrentKnownAtTarget(r *archiveRig) {
	r.episodes("known")
	r.nas.Put("content", "known/subs/a.srt", []byte("hello"))
	r.date(r.nas.Path("metainfo", "known.torrent"), 1980)
	r.must(os.Link(r.nas.Path("metainfo", "known.torrent"), r.vault.Path("metainfo", "known.torrent")))
	r.shows(r.nas, "stopped_complete") // though nobody has asked for its files
	r.refused(r.preview(r.transfer("known", map[string]any{"indices": "0", "accept_drop": true,
		"policies": map[string]any{"keep_free_bytes": 1, "activation": "leave_stopped"}})), "resource_conflict", "another selection", "known/b")
	r.nas.Put("content", "known/b.srt", []byte("added since"))
	p := r.preview(r.transfer("known", nil))
	if !strings.Contains(strings.Join(p.Warnings, " "), `at daemon nas: "known/b.srt", "known/subs/a.srt"`) {
		r.t.Errorf("warnings: %q", p.Warnings)
	}
	r.await(r.startJob(p).ID, "completed")
	r.forget("known")
}

func scenePartOfATorrent(r *archiveRig) {
	r.torrent(torrenttest.Options{Version: torrenttest.V2, Name: "part"}, torrenttest.Entry{Path: "a", Data: noise(1, 100)}, torrenttest.Entry{Path: "b", Data: noise(2, 100)})
	r.shows(r.nas, "stopped_complete")
	r.refused(r.preview(r.transfer("part", map[string]any{"files": []string{"a"}})), "unsafe_state", "vault", "part/b", "--leave-stopped")
	r.await(r.run("part", map[string]any{"files": []string{"a"}, "policies": map[string]any{"keep_free_bytes": 1, "activation": "leave_stopped"}}).ID, "completed")
	r.forget("part")
}

func sceneDamagedNeighbour(r *archiveRig) {
	r.episodes("bad")
	r.nas.Put("content", "bad/b", noise(3, 50_000))
	r.shows(r.nas, `"completed_selected_bytes":32768`)
	r.refused(r.preview(r.transfer("bad", nil)), "resource_incomplete", `file "bad/b" is not complete at daemon nas`)
	b := torrenttest.Bytes(2, 50_000)
	b[0]++
	r.nas.Put("content", "bad/b", b)
	r.shows(r.nas, `"completed_selected_bytes":73616`)
	r.refused(r.preview(r.transfer("bad", nil)), "resource_incomplete", `file "bad/b" is not`, `any of "bad/a", "bad/b"`)
	r.forget("bad")
}

func sceneGrowingFile(r *archiveRig) {
	r.nas.Put("content", "camera/live", []byte("x"))
	r.nas.Put("content", "camera/still", []byte("x"))
	id := r.resource(r.nas, "camera")
	f, err := os.OpenFile(r.nas.Path("content", "camera/live"), os.O_APPEND|os.O_WRONLY, 0)
	r.must(err)
	defer f.Close()
	r.nas.beforeFiles(func(_ string, _ beneath.Op, name string) error {
		if name == "camera/live" {
			_, _ = f.WriteString("x")
		}
		return nil
	})
	r.Eventually("the name of the file", func() bool {
		r.Admin("POST", "/daemons/"+r.nas.ID.String()+"/inventory", map[string]any{"scope": "content_tree", "resource": id})
		p := r.preview(r.transfer("camera", nil))
		return p.Error != nil && strings.Contains(p.Error.Message, `"camera/live" (busy: it keeps changing`)
	})
}

// sceneShareAway has another directory come back than the one that went, as a network file system that is mounted anew.
func sceneShareAway(r *archiveRig) {
	link := r.vault.Path("mnt", "")
	r.must(os.Mkdir(link, 0o755))
	r.vault.Stop()
	r.vault.Config.Shared[0].Path = link
	r.vault.Start()
	route := func(text string) {
		r.Eventually(text, func() bool {
			r.Admin("POST", "/routes/"+r.route+"/test?wait=1", map[string]any{})
			_, body := r.Admin("GET", "/routes/"+r.route, nil)
			return strings.Contains(string(body), text)
		})
	}
	route("mount it at vault")
	r.must(os.Remove(link))
	r.must(os.Symlink(r.nas.Path("outbox", ""), link))
	route(`"ready":true`)
}

// fillState leaves a daemon's database no room, not even in its log, and returns what makes room again.
func fillState(t *testing.T, m *machine) (empty func() error) {
	db, err := sql.Open("sqlite", "file:"+m.database()+"?_pragma=busy_timeout(120000)")
	if err == nil {
		defer db.Close()
		_, err = db.Exec("PRAGMA wal_checkpoint(TRUNCATE)")
	}
	ballast := m.Path("state", "ballast")
	if err == nil {
		err = os.WriteFile(ballast, make([]byte, 16<<20), 0o600)
	}
	if !errors.Is(err, unix.ENOSPC) {
		t.Errorf("fill the disk: %v", err)
	}
	return func() error { return os.Remove(ballast) }
}

func TestArchiveStateDiskFull(t *testing.T) {
	t.Parallel()
	r := newArchiveRig(t)
	for _, m := range []*machine{r.nas, r.vault} {
		r.must(os.MkdirAll(m.Path("state", ""), 0o700))
		beneathtest.MountTmpfs(t, m.Path("state", ""), "size=16m,mode=0700")
		r.must(os.Mkdir(m.database()+".reserve", 0o700)) // no reserve comes to its aid
	}
	r.start()
	r.nas.Put("content", "films/a", noise(1, 1000))
	filled := make(chan func() error, 1)
	r.nas.once("stage: effect", func() { filled <- fillState(t, r.nas) })
	r.vault.once("materialize: intent", func() { filled <- fillState(t, r.vault) })
	id := r.run("films", nil).ID
	passing := func(what string, m *machine, done func() bool) {
		r.Eventually(what, func() bool {
			m.clock.By(200 * time.Millisecond)
			if w := r.job(id).Waiting; w != nil && w.Reason == "no_space" { // there was room for the report
				r.clock.By(10 * time.Second)
			}
			return done()
		})
	}
	for _, m := range []*machine{r.nas, r.vault} {
		passing("the full disk", r.nas, func() bool { return len(filled) > 0 })
		r.Eventually("the message", func() bool {
			return strings.Contains(r.logs.String(), "daemon "+m.Name+" could not write its database")
		})
		r.must((<-filled)())
	}
	passing("the end", r.vault, func() bool { return r.job(id).State == "completed" })
	sameListing(t, listing(t, r.vault.Path("content", "")), listing(t, r.nas.Path("content", "")))
}

func TestArchiveLibraryThatTakesNothing(t *testing.T) {
	t.Parallel()
	r := newArchiveRig(t)
	library := t.TempDir()
	beneathtest.MountTmpfs(t, library, "size=1m")
	r.must(kernel.MakeReadOnly(library))
	r.episodes("show")
	r.nas.Config.Backend.MetainfoDir, r.vault.Config.Backend.LibraryDir = r.nas.Path("metainfo", ""), library
	r.start()
	r.shows(r.nas, "stopped_complete")
	r.refused(r.preview(r.transfer("show", nil)), "permission_denied", "daemon vault", "library_dir", "read-only")
}
