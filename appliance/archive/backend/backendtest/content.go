package backendtest

import (
	"path/filepath"
	"testing"

	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

// content lays content below a directory of the root, as a job would, and makes its torrent. A backend that holds no hybrid
// gets a v1 torrent with the same layout.
func content(t *testing.T, f Fixture, v torrenttest.Version, dir, name string) []byte {
	t.Helper()
	d, err := f.Backend.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	o := torrenttest.Options{Version: v, Name: name, Untracked: f.Untracked}
	if v == torrenttest.Hybrid && d.NoHybrid {
		o.Version, o.Pad = torrenttest.V1, true
	}
	raw := torrenttest.Make(o, entries())
	torrenttest.Lay(t, filepath.Join(f.RootDir, dir, name), entries())
	if d.NeedsPadding {
		LayPadding(t, filepath.Join(f.RootDir, dir), raw)
	}
	return raw
}

// LayPadding writes the padding of a torrent as files below its save directory.
func LayPadding(t testing.TB, dir string, metainfo []byte) {
	t.Helper()
	m, err := torrent.Parse(metainfo)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range m.Files {
		if f.Kind == torrent.Padding {
			torrenttest.Lay(t, dir, []torrenttest.Entry{{Path: f.Path, Data: make([]byte, f.Bytes)}})
		}
	}
}
