package client_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/archive"
	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/appliance/archive/files/verify"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

func TestRestoreNeedsOnlyTheTrash(t *testing.T)   { eachMock(t, "", restoreNeedsOnlyTheTrash) }
func TestRenamedFilesKeepTheirNames(t *testing.T) { eachMock(t, "", renamedFilesKeepTheirNames) }
func TestSelectionWithSharedPieces(t *testing.T)  { eachMock(t, "", selectionWithSharedPieces) }
func TestLayoutAndManagementAreRestored(t *testing.T) {
	eachMock(t, "qb", layoutAndManagementAreRestored)
}
func TestPartfileProvesSharedPieces(t *testing.T) {
	eachMock(t, "qbittorrent 5.3", partfileProvesSharedPieces)
}

func TestStartsOnceTheDiskIsBack(t *testing.T) { eachMock(t, "", startsOnceTheDiskIsBack) }

func startsOnceTheDiskIsBack(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	s := r.lay("disk")
	if !r.qbittorrent() {
		r.p.Seed(t, s.raw, clienttest.Torrent{Dir: r.dir + "/disk", Stopped: true})
	}
	must(t, os.Rename(r.dir+"/disk", r.dir+"/away"))
	if r.qbittorrent() {
		must(t, r.p.Driver.Add(t.Context(), client.Add{Metainfo: s.raw, Dir: r.dir + "/disk", Reading: client.Trusted}))
	} else {
		must(t, r.p.Driver.Start(t.Context(), s.hash))
	}
	r.p.Await(t, s.hash, func(t client.Torrent) bool { return t.Activity == client.Broken })
	if got := r.list().Resources[0]; got.BackendState != archivepb.BackendState_BACKEND_STATE_ERROR || !strings.Contains(got.Problem, "mounted") {
		t.Errorf("%v", got)
	}
	wantFinding(t, r.Diagnose(t.Context()), client.TopicDownloadFolder, client.Failure, "/disk is missing")
	_, err := r.Activate(t.Context(), s.id)
	wantError(t, err, "RESOURCE_INCOMPLETE", "show/a")
	must(t, os.Rename(r.dir+"/away", r.dir+"/disk"))
	r.activate(s)
}

func (r *rig) settings() client.Settings {
	s := client.Settings{Category: "tv/old", Labels: []string{"keep it", "ü"}, Limits: &backend.Limits{Ratio: new(2.5)}}
	if r.qbittorrent() {
		s.Limits.SeedingMinutes = new(-1.0)
	} else {
		s.Limits.IdleMinutes = new(90.0)
	}
	return s
}

// restore takes the removal by "job" back, and wants no warning.
func (r *rig) restore(s show) error {
	warning, err := r.RestoreEntry(r.t.Context(), s.id, "job", false)
	if warning != "" {
		r.t.Errorf("restored with the warning %q", warning)
	}
	return err
}

// removeAndRestore has a new process do each step, and wants the client to say in the end what it said before.
func (r *rig) removeAndRestore(s show) {
	t := r.t
	t.Helper()
	was, files, same := r.says(s), r.p.Files(t, s.hash), untouched(t, r.dir)
	tuning := r.tuning(s)
	must(t, r.Quiesce(t.Context(), s.id))
	_, err := r.with(nil).RemoveEntry(t.Context(), s.id, "job")
	must(t, err)
	r.wantEmptyClient()
	must(t, r.with(nil).restore(s))
	r.p.Await(t, s.hash, func(client.Torrent) bool { return r.tuning(s) == tuning })
	now := r.says(s)
	now.Added, now.SeedingSeconds = was.Added, was.SeedingSeconds // no client can be told
	if !reflect.DeepEqual(now, was) || !slices.Equal(r.p.Files(t, s.hash), files) {
		t.Errorf("restored as\n%+v %v\nwas\n%+v %v", now, r.p.Files(t, s.hash), was, files)
	}
	for _, dir := range []string{"trash/job", "client"} {
		if left, _ := os.ReadDir(r.dir + "/.archive-control/" + dir); len(left) > 0 {
			t.Errorf("left in %s: %v", dir, left)
		}
	}
	same()
}

func restoreNeedsOnlyTheTrash(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	s := r.lay("tv")
	got := r.p.Seed(t, s.raw, clienttest.Torrent{Dir: r.dir + "/tv", Unwanted: []int{1}, Settings: r.settings()})
	if !reflect.DeepEqual(got.Settings, r.settings()) {
		t.Errorf("%+v", got.Settings)
	}
	r.removeAndRestore(s)
	must(t, r.p.Driver.Stop(t.Context(), s.hash))
	r.p.Await(t, s.hash, func(t client.Torrent) bool { return t.Activity == client.Stopped })
	r.removeAndRestore(s)
}

func renamedFilesKeepTheirNames(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	s := r.lay("")
	r.p.Seed(t, s.raw, clienttest.Torrent{})
	if r.qbittorrent() {
		r.p.Do(t, "torrents/renameFile", map[string]any{"hash": s.hash, "oldPath": "show/d/c", "newPath": "show/e/z"})
	} else {
		r.p.Do(t, "torrent-rename-path", map[string]any{"ids": []string{s.hash}, "path": "show/d", "name": "e"})
		r.p.Do(t, "torrent-rename-path", map[string]any{"ids": []string{s.hash}, "path": "show/e/c", "name": "z"})
	}
	r.p.Await(t, s.hash, func(client.Torrent) bool { return r.p.Files(t, s.hash)[2].Path == "show/e/z" })
	tree := r.tree(s)
	if e := tree.Files.Entry(2); e.Path != "show/d/c" || e.CompletedBytes != 30_000 || tree.Files.DiskPath(2) != "show/e/z" {
		t.Errorf("%v at %s", e, tree.Files.DiskPath(2))
	}
	r.removeAndRestore(s)

	_, err := r.RemoveEntry(t.Context(), s.id, "job")
	must(t, err)
	torrenttest.Lay(t, r.dir, []torrenttest.Entry{{Path: "show/d/c", Data: []byte("another")}})
	same := untouched(t, r.dir)
	wantError(t, r.restore(s), "PATH_CONFLICT", "show/d/c")
	r.wantEmptyClient()
	same()
}

func layoutAndManagementAreRestored(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	s := r.make(torrenttest.Options{})
	torrenttest.Lay(t, r.dir+"/films", files())
	r.p.Do(t, "torrents/add", map[string]any{"torrents": s.raw, "category": "films", "autoTMM": "true", "contentLayout": "NoSubfolder"})
	r.p.Await(t, s.hash, func(t client.Torrent) bool { return t.Complete && t.Activity == client.Running })
	torrenttest.Lay(t, r.dir+"/films", []torrenttest.Entry{{Path: "stranger"}})
	if tree := r.tree(s); tree.Files.DiskPath(2) != "films/d/c" || tree.Header.FilesBesideCount != 0 || tree.Others.Len() != 0 {
		t.Errorf("%s, %v", tree.Files.DiskPath(2), tree.Header)
	}
	r.removeAndRestore(s)
}

// withoutTheMiddle selects the first and the last file. Their neighbour is a hole but for its ends, as a job lays it.
func (r *rig) withoutTheMiddle(s show) (a backend.Addition, middle string) {
	about, err := r.Describe(r.t.Context())
	must(r.t, err)
	middle = r.dir + "/show/" + files()[1].Path
	data := files()[1].Data
	clear(data[4*16384-50_000 : 7*16384-50_000])
	must(r.t, os.Remove(middle), os.WriteFile(middle+about.IncompleteSuffix, data, 0o644))
	a = s.at("")
	a.Selected = archive.Indices(0, 2).Message()
	return a, middle + about.IncompleteSuffix
}

func selectionWithSharedPieces(t *testing.T, start starter) {
	t.Run("plain names", func(t *testing.T) { sharedPieces(t, newRig(t, start, clienttest.Options{})) })
	t.Run("with suffix", func(t *testing.T) { sharedPieces(t, newRig(t, start, clienttest.Options{Incomplete: t.TempDir()})) })
}

func sharedPieces(t *testing.T, r *rig) {
	s := r.lay("")
	a, middle := r.withoutTheMiddle(s)
	same := untouched(t, r.dir)
	r.add(a)
	r.activate(s)
	same()
	if sum := r.with(nil).tree(s).Header.Totals; sum.Selected != 80_000 || sum.CompletedSelected != 80_000 {
		t.Errorf("%v", sum)
	}
	if r.qbittorrent() { // where it keeps such files, if it is told to
		aside := r.dir + "/show/.unwanted/" + files()[1].Path
		must(t, os.Mkdir(r.dir+"/show/.unwanted", 0o755), os.Rename(middle, aside))
		if h := r.tree(s).Header; h.Totals.CompletedSelected != 80_000 || h.FilesBesideCount != 0 {
			t.Errorf("%v", h)
		}
		middle = aside
	}
	must(t, os.WriteFile(middle, make([]byte, 70_001), 0o644)) // the client does not notice
	if sum := r.with(nil).tree(s).Header.Totals; sum.CompletedSelected != 3*16384+150_001-8*16384 {
		t.Errorf("%v", sum)
	}
	found, err := r.Check(t.Context(), s.id, nil)
	must(t, err)
	wantError(t, found.Err, "RESOURCE_INCOMPLETE", "show/a shares a piece")
}

// middleInPartfile replaces the file in the middle by a partfile with its ends, and returns that.
func (r *rig) middleInPartfile(s show) []byte {
	part := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, 10), 16384)
	for _, slot := range []int32{-1, -1, -1, 1, -1, -1, -1, 0, -1, -1} {
		part = binary.BigEndian.AppendUint32(part, uint32(slot))
	}
	part = append(part, make([]byte, 1024-len(part)+2*16384)...)
	copy(part[1024:], files()[1].Data[7*16384-50_000:])
	copy(part[1024+16384+50_000-3*16384:], files()[1].Data)
	must(r.t, os.Remove(r.dir+"/show/"+files()[1].Path), os.WriteFile(r.dir+"/."+s.hash+".parts", part, 0o644))
	return part
}

func partfileProvesSharedPieces(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	s := r.lay("")
	r.p.Seed(t, s.raw, clienttest.Torrent{Unwanted: []int{1}, Stopped: true})
	part := r.middleInPartfile(s)
	if h := r.tree(s).Header; h.Totals.CompletedSelected != 80_000 || h.Partfile.GetPiecesStored() != 2 || h.Partfile.GetBytes() != uint64(len(part)) {
		t.Errorf("%v", h)
	}
	found, err := r.Check(t.Context(), s.id, nil)
	must(t, err)
	must(t, found.Err)
	same := untouched(t, r.dir)
	_, err = r.RemoveEntry(t.Context(), s.id, "job")
	must(t, err, r.restore(s))
	r.activate(s)
	same()
	must(t, os.WriteFile(r.dir+"/."+s.hash+".parts", part[:1024+16384], 0o644))
	if tree := r.tree(s); tree.Files.Entry(0).CompletedBytes != 3*16384 || tree.Files.Entry(2).CompletedBytes != 30_000 {
		t.Errorf("%v", tree.Header)
	}
}

// failAfterRemoval has the client fail from the moment that it was told to forget the torrent whose partfile is saved as named.
func (r *rig) failAfterRemoval(saved string) {
	removed := false
	r.p.Mock.Fail(func(call string) bool {
		if removed {
			return true
		}
		found, _ := filepath.Glob(filepath.Join(r.dir, saved))
		removed = call == "torrents/delete" && len(found) > 0
		return false
	})
}

func TestPartfileOutlastsItsTorrent(t *testing.T) {
	t.Parallel()
	refused := func(r *rig, a backend.Addition) {
		must(r.t, os.Chmod(r.dir+"/show/a", 0o600))
		_, err := r.with(nil).AddStopped(r.t.Context(), a)
		wantError(r.t, err, "RESOURCE_INCOMPLETE", "does not accept show/a")
	}
	interrupted := func(r *rig, err error) {
		if r.p.Mock.Fail(nil); !archive.Retryable(backend.CodeOf(err)) {
			r.t.Fatalf("not interrupted: %v", err)
		}
	}
	for name, play := range map[string]func(*rig, show, backend.Addition){
		"refused": func(r *rig, _ show, a backend.Addition) { refused(r, a) },
		"refused, interrupted and added again": func(r *rig, _ show, a backend.Addition) {
			must(r.t, os.Chmod(r.dir+"/show/a", 0o600))
			r.failAfterRemoval(".*.parts.saved")
			_, err := r.AddStopped(r.t.Context(), a)
			interrupted(r, err)
			refused(r, a)
		},
		"added and undone": func(r *rig, s show, a backend.Addition) {
			r.add(a)
			trashed, err := r.UndoAdd(r.t.Context(), s.id, "job")
			if r.wantEmptyClient(); err != nil || len(trashed) > 0 {
				r.t.Errorf("trashed %v, %v", trashed, err)
			}
		},
		"restored while its removal is under way": func(r *rig, s show, a backend.Addition) {
			r.add(a)
			r.failAfterRemoval(".archive-control/trash/job/*.parts.released")
			_, err := r.RemoveEntry(r.t.Context(), s.id, "job")
			interrupted(r, err)
			must(r.t, r.with(nil).restore(s))
			r.activate(s)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, mock("qbittorrent 5.3.0"), clienttest.Options{})
			s := r.lay("")
			r.middleInPartfile(s)
			a := s.at("")
			a.Selected = archive.Indices(0, 2).Message()
			same := untouched(t, r.dir)
			play(r, s, a)
			for range 5 {
				r.p.Torrent(t, s.hash) // the mock moves on when it is asked
			}
			same()
			if left, _ := os.ReadDir(r.dir + "/.archive-control/client"); len(left) > 0 {
				t.Errorf("notes are left: %v", left)
			}
		})
	}
}

type opener struct {
	root *beneath.Root
	s    show
}

func (o opener) OpenFile(_ context.Context, i int) (verify.File, error) {
	return o.root.Open(o.s.m.Files[i].Path)
}

// verify reads the show as the step VERIFY does.
func (r *rig) verify(s show) *verify.Result {
	r.t.Helper()
	result, err := verify.Run(r.t.Context(), verify.Content{Torrent: s.m}, opener{r.options.Roots[0].Dir, s}, verify.Options{Clock: r.p.Clock()})
	must(r.t, err)
	return result
}

// tellingReads is the rig with a backend that tells of each read of the show's files.
func (r *rig) tellingReads(tell func(name string)) *rig {
	r.t.Helper()
	root, err := beneath.Open(r.dir, beneath.Options{Hook: func(op beneath.Op, name string) error {
		if op == beneath.OpRead && strings.HasPrefix(name, "show/") {
			tell(name)
		}
		return nil
	}})
	must(r.t, err)
	r.t.Cleanup(func() { root.Close() })
	return r.with(func(o *client.Options) { o.Roots = []client.Root{{ID: "main", Dir: root}} })
}

func TestVerifiedContentIsReadNoMoreThanTheClientMust(t *testing.T) {
	these(t, clienttest.Versions, "", func(t *testing.T, start starter) {
		r := newRig(t, start, clienttest.Options{})
		s := r.lay("")
		a := s.at("")
		a.Proven = r.verify(s)
		r = r.tellingReads(func(name string) { t.Errorf("%s is read again", name) })
		r.add(a)
		r.activate(s)
		r.with(nil).tree(s) // as a source, before anything is known
		about, err := r.Describe(t.Context())
		must(t, err)
		want := map[archivepb.Reread]int64{archivepb.Reread_REREAD_ONE_PIECE: 16384, archivepb.Reread_REREAD_ALL: 150_001}[about.Rereads]
		if got := r.p.Mock.BytesRead(); got != want {
			t.Errorf("the client has read %d bytes, and says %v", got, about.Rereads)
		}
	})
}

func TestReadingOfFreshFilesCountsOnlyIfTheyStood(t *testing.T) {
	t.Parallel()
	for _, stood := range []bool{true, false} {
		r := newRig(t, mock("transmission 3.00"), clienttest.Options{})
		s := r.lay("")
		a := s.at("")
		a.Proven = r.verify(s)
		for i := range a.Proven.Files {
			a.Proven.Files[i].OpenedAt, a.Proven.Files[i].Stood = time.Unix(0, 0), stood // before the files' own times
		}
		var again atomic.Bool
		r = r.tellingReads(func(string) { again.Store(true) })
		r.add(a)
		r.activate(s) // which proves what the cache does not
		if again.Load() == stood {
			t.Errorf("stood: %t, read again: %t", stood, again.Load())
		}
	}
}

func TestTouchDuringAReadingIsWorthAnotherTry(t *testing.T) {
	t.Parallel()
	r := newRig(t, mock("transmission 3.00"), clienttest.Options{})
	s := r.lay("")
	r.add(s.at(""))
	id, touch := r.tree(s).Header.GetResource().GetResourceId(), true
	unhooked := r.options.Roots[0].Dir
	root, err := beneath.Open(r.dir, beneath.Options{Hook: func(op beneath.Op, name string) error {
		if op != beneath.OpOpen || name != "show/a" || !touch {
			return nil
		}
		before, err := unhooked.Lstat(name)
		for now := before; err == nil && now.CtimeNS == before.CtimeNS; {
			if err = os.Chmod(r.dir+"/"+name, before.Mode.Perm()); err == nil {
				now, err = unhooked.Lstat(name)
			}
		}
		return err
	}})
	must(t, err)
	defer root.Close()
	r = r.with(func(o *client.Options) { o.Roots = []client.Root{{ID: "main", Dir: root}} })
	_, err = r.Check(t.Context(), id, nil)
	wantError(t, err, "BUSY", "show/a changed while it was read")
	touch = false
	_, err = r.Check(t.Context(), id, nil)
	must(t, err)
}

func TestClientThatCannotReadTheFilesDoesNotKeepTheTorrent(t *testing.T) {
	eachMock(t, "transmission 3", func(t *testing.T, start starter) {
		r := newRig(t, start, clienttest.Options{})
		s := r.lay("")
		must(t, os.Chmod(r.dir+"/show/a", 0o600))
		_, err := r.AddStopped(t.Context(), s.at(""))
		wantError(t, err, "RESOURCE_INCOMPLETE", "does not accept show/a, which was verified; check that its user can read the file (mode 0600")
		r.wantEmptyClient()
	})
}

func TestWhatAClientCannotHoldIsRefused(t *testing.T) {
	t.Parallel()
	r := newRig(t, mock("transmission 3.00"), clienttest.Options{})
	comma := r.lay("").at("")
	comma.Labels = []string{"a,b"}
	for text, a := range map[string]backend.Addition{
		"UNSUPPORTED_FORMAT hybrid":          r.make(torrenttest.Options{Version: torrenttest.Hybrid}).at(""),
		"UNSUPPORTED_FORMAT version 2":       r.make(torrenttest.Options{Version: torrenttest.V2}).at(""),
		"UNSUPPORTED_FORMAT no torrent file": {Name: "show", Location: comma.Location},
		"RESOURCE_INCOMPLETE show/.pad/":     r.make(torrenttest.Options{Pad: true}).at(""),
		"INVALID_ARGUMENT comma":             comma,
	} {
		_, err := r.AddStopped(t.Context(), a)
		code, text, _ := strings.Cut(text, " ")
		wantError(t, err, code, text)
	}
	r.wantEmptyClient()
}

// TestCutAtEveryCall lets the client fail from each of its calls on, which leaves what a killed daemon leaves, and has a new
// process do the same again.
func TestCutAtEveryCall(t *testing.T) {
	needs.TimeUnlessRace(t)
	t.Parallel()
	for _, name := range []string{"qbittorrent 4.4.5", "transmission 4.1.4"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for n, cut := 0, true; cut; n += sweep.Size(9, 1) {
				cut = false
				t.Run(fmt.Sprint(n), func(t *testing.T) {
					r := newRig(t, mock(name), clienttest.Options{})
					s := r.lay("")
					a, _ := r.withoutTheMiddle(s)
					a.Labels = []string{"kept"}
					same := untouched(t, r.dir)
					for _, step := range []func(*rig) error{
						func(r *rig) error { _, err := r.AddStopped(t.Context(), a); return err },
						func(r *rig) error { _, err := r.Activate(t.Context(), s.id); return err },
						func(r *rig) error { return r.Quiesce(t.Context(), s.id) },
						func(r *rig) error { _, err := r.RemoveEntry(t.Context(), s.id, "job"); return err },
						func(r *rig) error { return r.restore(s) },
					} {
						calls := 0
						r.p.Mock.Fail(func(string) bool { calls++; return calls > n })
						err := step(r.with(nil))
						r.p.Mock.Fail(nil)
						if err != nil {
							cut = true
							must(t, step(r.with(nil)))
						}
					}
					got := r.list().Resources
					if len(got) != 1 || got[0].BackendState != archivepb.BackendState_BACKEND_STATE_SEEDING || got[0].SelectedBytes != 80_000 ||
						!slices.Equal(got[0].Labels, a.Labels) {
						t.Errorf("%v", got)
					}
					same()
				})
			}
		})
	}
}
