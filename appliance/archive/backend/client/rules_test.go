package client_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// The rules that keep data safe. Where it can, each test also shows that the client does the harm when the rule is not kept.

func TestIncompleteFolderIsNeverUsed(t *testing.T)  { eachMock(t, "qb", incompleteFolderIsNeverUsed) }
func TestClientNeverMovesContent(t *testing.T)      { eachMock(t, "", clientNeverMovesContent) }
func TestHundredPercentProvesNothing(t *testing.T)  { eachMock(t, "", hundredPercentProvesNothing) }
func TestNothingIsDownloadedIntoLinks(t *testing.T) { eachMock(t, "", nothingIsDownloadedIntoLinks) }
func TestRemovingTakesOneTorrentAndNoFile(t *testing.T) {
	eachMock(t, "", removingTakesOneTorrentAndNoFile)
}
func TestPathsAreMappedAndProven(t *testing.T) { eachMock(t, "", pathsAreMappedAndProven) }
func TestIncompleteNamesAreRead(t *testing.T)  { eachMock(t, "", incompleteNamesAreRead) }

func incompleteFolderIsNeverUsed(t *testing.T, start starter) {
	incomplete := t.TempDir()
	r := newRig(t, start, clienttest.Options{Incomplete: incomplete})
	s := r.lay("")
	r.add(s.at(""))
	r.rot("")
	recheck := func() {
		must(t, r.p.Driver.Recheck(t.Context(), s.hash))
		r.p.Await(t, s.hash, func(t client.Torrent) bool {
			return t.Activity == client.Stopped && !t.Complete && t.LeftBytes < 16<<10
		})
	}
	recheck() // as a person may, later
	if moved, _ := os.ReadDir(incomplete); len(moved) > 0 || r.says(s).Diverted {
		t.Fatalf("in the incomplete folder: %v", moved)
	}

	_, err := r.RemoveEntry(t.Context(), s.id, "job")
	must(t, err, os.RemoveAll(r.dir+"/show"))
	r.lay("")
	r.rot("")
	r.p.Do(t, "torrents/add", map[string]any{"torrents": s.raw, "savepath": r.dir, "paused": "true", "stopped": "true", "skip_checking": "true",
		"seedMode": "true", "useDownloadPath": "true"})
	r.p.Await(t, s.hash, func(t client.Torrent) bool { return t.Complete })
	same := untouched(t, r.dir, incomplete)
	found, err := r.Check(t.Context(), s.id, nil)
	must(t, err)
	wantError(t, found.Err, "INTEGRITY_FAILURE", "show/d/c")
	same()
	recheck()
	r.p.Await(t, s.hash, func(t client.Torrent) bool { return t.Dir == incomplete })
}

func clientNeverMovesContent(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{AutoManage: true})
	s := r.lay("here")
	r.lay("there")
	r.rot("there")
	same := untouched(t, r.dir)
	a := s.at("here")
	a.Category = "films" // whose folder automatic management would move it to
	r.add(a)
	r.activate(s)
	_, err := r.AddStopped(t.Context(), s.at("there"))
	wantError(t, err, "RESOURCE_CONFLICT", "here")
	if got := r.says(s); got.Dir != r.dir+"/here" || got.Managed {
		t.Errorf("%+v", got)
	}
	same()
}

func hundredPercentProvesNothing(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	s := r.lay("")
	if strings.HasPrefix(r.p.Version, "3.") { // the only one that always reads
		r.p.Seed(t, s.raw, clienttest.Torrent{Stopped: true})
		r.rot("")
	} else {
		r.rot("")
		must(t, r.p.Driver.Add(t.Context(), client.Add{Metainfo: s.raw, Dir: r.dir, Reading: client.Trusted}))
	}
	r.p.Await(t, s.hash, func(t client.Torrent) bool { return t.Complete })
	same := untouched(t, r.dir)
	_, err := r.Activate(t.Context(), s.id)
	wantError(t, err, "RESOURCE_INCOMPLETE", "show/d/c")
	found, err := r.Check(t.Context(), s.id, nil)
	must(t, err)
	wantError(t, found.Err, "INTEGRITY_FAILURE", "show/d/c")
	must(t, r.Unquiesce(t.Context(), s.id, archivepb.BackendState_BACKEND_STATE_SEEDING))
	const incomplete = archivepb.BackendState_BACKEND_STATE_STOPPED_INCOMPLETE
	if h, listed := r.tree(s).Header, r.list().Resources[0]; h.BackendState != incomplete || listed.BackendState != incomplete ||
		listed.CompletedSelectedBytes >= listed.SelectedBytes {
		t.Errorf("tree %v, listed %v", h, listed)
	}
	if got := r.says(s); !got.Complete || got.Activity != client.Stopped {
		t.Errorf("the client says %+v", got)
	}
	same()

	must(t, os.Remove(r.dir+"/show/a")) // nor is it believed against the disk, where nothing was read
	if e := r.with(nil).tree(s).Files.Entry(0); e.CompletedBytes != 0 || e.Present != archivepb.DiskPresence_DISK_PRESENCE_ABSENT {
		t.Errorf("%v", e)
	}
}

func nothingIsDownloadedIntoLinks(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	s := r.lay("")
	r.rot("")
	source := t.TempDir()
	must(t, os.Link(r.dir+"/show/d/c", source+"/c"))
	same := untouched(t, r.dir, source)
	r.add(s.at(""))
	_, err := r.Activate(t.Context(), s.id)
	wantError(t, err, "RESOURCE_INCOMPLETE", "show/d/c")
	must(t, r.Unquiesce(t.Context(), s.id, archivepb.BackendState_BACKEND_STATE_SEEDING), r.Unquiesce(t.Context(), s.id, archivepb.BackendState_BACKEND_STATE_DOWNLOADING))
	if got := r.says(s); got.Activity != client.Stopped || got.Dir != r.dir {
		t.Errorf("the client says %+v", got)
	}
	same()

	must(t, os.Remove(r.dir+"/show/d/c")) // mended, it is checked by the client and started
	r.lay("")
	r.activate(s)
}

func removingTakesOneTorrentAndNoFile(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	s, other := r.lay(""), r.make(torrenttest.Options{Private: true}) // of the same files
	r.p.Seed(t, s.raw, clienttest.Torrent{})
	r.p.Seed(t, other.raw, clienttest.Torrent{})
	if got := r.tree(s).Header.SharedWith; len(got) != 1 || got[0] != other.id {
		t.Errorf("shared with %v", got)
	}
	same := untouched(t, r.dir)
	for _, all := range []string{"", "all", s.hash + "|" + other.hash, "recently-active"} {
		wantError(t, r.p.Driver.Remove(t.Context(), all), "INVALID_ARGUMENT", "hash")
		if trashed, err := r.RemoveEntry(t.Context(), "torrent:"+all, "job"); err != nil || len(trashed) > 0 {
			t.Errorf("%q: %v, %v", all, trashed, err)
		}
	}
	_, err := r.RemoveEntry(t.Context(), s.id, "job")
	must(t, err)
	if left := r.list().Resources; len(left) != 1 || left[0].Resource.ResourceId != other.id {
		t.Errorf("left: %v", left)
	}
	same()
}

func pathsAreMappedAndProven(t *testing.T, start starter) {
	// To a real program a symbolic link is what a volume is in a container.
	local, backup, volume := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "data")
	must(t, os.Symlink(local, volume))
	r := newRig(t, start, clienttest.Options{Downloads: local, Container: client.Mapping{Client: volume, Local: local}})
	s := r.lay("tv")
	torrenttest.Lay(t, backup+"/tv/show", files())
	same := untouched(t, local, backup)
	right := r.with(func(o *client.Options) { o.Paths = []client.Mapping{{Client: volume, Local: local}} })
	wrong := r.with(func(o *client.Options) { // and all files are there too
		o.Roots, o.Paths = rootAt(t, backup), []client.Mapping{{Client: volume, Local: backup}}
	})

	_, err := wrong.AddStopped(t.Context(), s.at("tv"))
	wantError(t, err, "BACKEND_UNAVAILABLE", "the path map is wrong")
	r.wantEmptyClient()
	right.add(s.at("tv"))
	if got := r.says(s).Dir; got != volume+"/tv" || right.tree(s).Location.Dir != "tv" {
		t.Errorf("the client has it at %s", got)
	}
	_, err = wrong.ContentTree(t.Context(), s.id, backend.TreeOptions{})
	wantError(t, err, "BACKEND_UNAVAILABLE", "the path map is wrong")
	_, err = r.ContentTree(t.Context(), s.id, backend.TreeOptions{})
	wantError(t, err, "PATH_UNMAPPED", volume)
	_, err = right.MapPath(local)
	wantError(t, err, "PATH_UNMAPPED", local)
	same()
}

func incompleteNamesAreRead(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	s := r.lay("")
	r.p.Seed(t, s.raw, clienttest.Torrent{Stopped: true})
	name := "show/a" + map[bool]string{true: ".!qB", false: ".part"}[r.qbittorrent()]
	must(t, os.Rename(r.dir+"/show/a", r.dir+"/"+name))
	tree := r.tree(s)
	if e := tree.Files.Entry(0); e.Path != "show/a" || e.Present != archivepb.DiskPresence_DISK_PRESENCE_INCOMPLETE_NAME || e.DiskBytes != 50_000 ||
		tree.Files.DiskPath(0) != name || tree.Header.FilesBesideCount != 0 {
		t.Errorf("%v at %s, %v", e, tree.Files.DiskPath(0), tree.Header)
	}
	found, err := r.Check(t.Context(), s.id, nil)
	must(t, err)
	must(t, found.Err)
}

func TestPathsMapBothWays(t *testing.T) {
	t.Parallel()
	r := newRig(t, mock("transmission 4.1.4"), clienttest.Options{})
	for _, dir := range []string{"", "a", "a/b c/ä"} {
		l := backend.Location{RootID: "main", Dir: dir}
		p, err := r.UnmapPath(l)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := r.MapPath(p); err != nil || got != l {
			t.Errorf("%v became %q and %v, %v", l, p, got, err)
		}
	}
	for _, p := range []string{"/no/such/place", "", "relative"} {
		_, err := r.MapPath(p)
		if backend.CodeOf(err) != archivepb.ErrorCode_ERROR_CODE_PATH_UNMAPPED {
			t.Errorf("%s: %v", fmt.Sprintf("MapPath %q", p), err)
		}
	}
	_, err := r.UnmapPath(backend.Location{RootID: "no such root"})
	if backend.CodeOf(err) != archivepb.ErrorCode_ERROR_CODE_PATH_UNMAPPED {
		t.Errorf("%s: %v", "UnmapPath", err)
	}
	_, err = r.UnmapPath(backend.Location{RootID: "main", Dir: "../x"})
	if backend.CodeOf(err) != archivepb.ErrorCode_ERROR_CODE_PATH_UNSAFE {
		t.Errorf("%s: %v", "UnmapPath", err)
	}
}
