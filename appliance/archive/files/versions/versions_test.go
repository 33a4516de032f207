//go:build linux

package versions

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

func day(n int) time.Time { return time.Date(2030, 1, n, 0, 0, 0, 0, time.UTC) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// refreshed has the logs and the trash of one refresh on each of three days. A version's digest is its name.
func refreshed(t *testing.T) (*beneath.Root, []*Log) {
	root := beneathtest.Open(t, t.TempDir())
	for i, changes := range [][]Change{
		{{Path: "edited", Kind: Replaced, SHA256: "edited-1"}, {Path: "deleted", Kind: Replaced, SHA256: "deleted-1"}},
		{{Path: "deleted", Kind: Deleted, SHA256: "deleted-2"}, {Path: "renamed", Kind: Deleted, SHA256: "renamed-2"}, {Path: "lost", Kind: Replaced, SHA256: "lost-2"}},
		{{Path: "edited", Kind: Replaced, SHA256: "edited-3"}},
	} {
		l := &Log{Job: uuid.NewString(), At: day(i + 1), Folder: "photos", Changes: changes}
		must(t, Write(root, l.Folder, l))
		for _, c := range changes {
			name := filepath.Join(root.Dir(), l.Trashed(c))
			must(t, os.MkdirAll(filepath.Dir(name), 0o755))
			must(t, os.WriteFile(name, nil, 0o644))
		}
	}
	logs, err := History(t.Context(), root, "photos")
	must(t, err)
	return root, logs
}

func TestExpire(t *testing.T) {
	for name, c := range map[string]struct {
		replaced, deleted time.Time
		left              string
	}{
		"nothing by default":           {left: "deleted-2 deleted-1 edited-3 edited-1 lost-2 renamed-2"},
		"only what is older":           {replaced: day(2), left: "deleted-2 edited-3 lost-2 renamed-2"},
		"never the last bytes":         {replaced: day(9), left: "deleted-2 lost-2"},
		"those by their own setting":   {replaced: day(9), deleted: day(9)},
		"which leaves the other files": {deleted: day(9), left: "deleted-1 edited-3 edited-1 renamed-2"},
	} {
		t.Run(name, func(t *testing.T) {
			root, logs := refreshed(t)
			_, _, err := Expire(t.Context(), root, logs, Retention{ReplacedBefore: c.replaced, DeletedBefore: c.deleted,
				InCopy:    func(digest string) bool { return digest == "renamed-2" },
				Accounted: func(path string) bool { return path == "edited" }})
			must(t, err)
			var left []string
			for _, v := range List(logs, "") {
				if _, err := root.Lstat(v.Name()); err == nil {
					left = append(left, v.SHA256)
				}
			}
			if got := strings.Join(left, " "); got != c.left {
				t.Errorf("left are %q, want %q", got, c.left)
			}
		})
	}
}

func TestALogThatLeadsOutOfItsTrashIsRefused(t *testing.T) {
	root, _ := refreshed(t)
	must(t, Write(root, "photos", &Log{Job: uuid.NewString(), At: day(4), Folder: "photos", Changes: []Change{{Path: "../../../../photos/a", Kind: Replaced}}}))
	if _, err := History(t.Context(), root, "photos"); err == nil || !strings.Contains(err.Error(), "damaged") {
		t.Errorf("its history: %v", err)
	}
}
