//go:build linux

package plain

import (
	"os"
	"path/filepath"
	"testing"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

func TestTorrentFileThatIsPickedUpHasArrived(t *testing.T) {
	for name, pick := range map[string]func(string) error{"deleted": os.Remove, "renamed": func(p string) error { return os.Rename(p, p+".added") }} {
		dir := t.TempDir()
		root, err := beneath.Open(dir, beneath.Options{Hook: func(op beneath.Op, _ string) error {
			if op == beneath.OpSyncDir {
				return pick(filepath.Join(dir, "x.torrent"))
			}
			return nil
		}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = root.Close() })
		if err := disk.HandOver(root, "x.torrent", []byte("x"), 0o600); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if disk.PlaceFile(root, "x.torrent", []byte("x"), 0o600) == nil {
			t.Errorf("%s: the loss of a file that must stay went unnoticed", name)
		}
	}
}

func TestTakenNamesInTheLibraryArePassedOver(t *testing.T) {
	dir := t.TempDir()
	library := openRoot(t, dir)
	write(t, dir+"/x.torrent", []byte("other"))
	must(t, os.Mkdir(dir+"/x-2.torrent", 0o700))
	for range 2 {
		must(t, handOverTorrent(library, "x", []byte("ours"), 0o600))
	}
	names, _ := os.ReadDir(dir)
	other, _ := os.ReadFile(dir + "/x.torrent")
	ours, _ := os.ReadFile(dir + "/x-3.torrent")
	if len(names) != 3 || string(other) != "other" || string(ours) != "ours" {
		t.Errorf("%v: %q, %q", names, other, ours)
	}
}

func TestTorrentThatWaitedInTheLibraryOutlivesItsPickUp(t *testing.T) {
	t.Parallel()
	library := t.TempDir()
	d := setup(t, func(o *Options) { o.Library = openRoot(t, library) })
	write(t, library+"/t.torrent", makeTorrent("t", 1))
	torrenttest.Lay(t, d.root+"/t", files(1))
	id, err := d.AddStopped(t.Context(), backend.Addition{Metainfo: makeTorrent("t", 1), Location: backend.Location{RootID: "main"}})
	must(t, err)
	_, err = d.Activate(t.Context(), id)
	must(t, err, os.Rename(library+"/t.torrent", library+"/t.torrent.added"))
	wantList(t, d, "torrent t main: SEEDING")
}
