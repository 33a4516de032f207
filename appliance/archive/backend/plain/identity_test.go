//go:build linux

package plain

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive"
	"signalbox/appliance/archive/backend"
)

var must = testkit.NoError

func (d *dirs) read(t testing.TB, name string) *backend.Tree {
	t.Helper()
	tree, err := d.ContentTree(t.Context(), archive.FolderID("main", name), backend.TreeOptions{})
	must(t, err)
	return tree
}

// An evict waits in retention over an upgrade with these values in its definition. They are those of a daemon from before
// content.tree, and must never change.
func TestIdentityOutlivesUpgrades(t *testing.T) {
	t.Parallel()
	d := setup(t, nil)
	at := func(name string) string { return filepath.Join(d.root, name) }
	for _, name := range []string{"t/b.txt", "t/b/a", "t/ü", "single"} {
		rewrite(t, at(name), []byte(name))
	}
	must(t, os.Link(at("t/b/a"), at("t/hard")), os.Symlink("./../b.txt", at("t/b/link")), os.Symlink("../t/nothing", at("t/dangling")),
		os.Symlink("b/", at("t/to b")), os.Mkdir(at("t/empty\r"), 0o700), os.Chmod(at("t/ü"), 0o750))
	for name, want := range map[string]string{
		"t":      "7 21 2bbad12d0f7b9a1fc8f476d6fae72d798a7c495eb12e82178e61bf024886af5f beccc6eed3a8b2e5b30621f2ad51b707bc141d71a196cda7460ce4749e6066b1",
		"single": "1 6 28ff2afc7a89b21c213188189891840a023bc5bcb6d7e5871ac79ace5720be19 ef5edbd8493a6de0273b6d104796778bbf982c6a983b40865e666525aac45e70",
	} {
		h := d.read(t, name).Header
		got := fmt.Sprintf("%d %d %s %s", h.GetTotals().GetFileCount(), h.GetTotals().GetLogical(), h.GetResource().GetIdentity().GetTreeFingerprint(),
			h.GetContentRevision())
		if got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
}
