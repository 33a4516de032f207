//go:build linux

package plain

import (
	"sync/atomic"
	"testing"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
)

// The eviction of a move reads the copy while the transfer before it removes its links to the same files.
func TestLinksThatGoDuringAReadingFailNothing(t *testing.T) {
	t.Parallel()
	for _, times := range []int64{1, maxLooks} {
		var d *dirs
		var opened atomic.Int64
		d = hooked(t, func(op beneath.Op, path string) error {
			if op == beneath.OpOpen && path == "t/a" && opened.Add(1) <= times {
				linkUntilNoticed(t, d.o.Roots[0].Dir, path)
			}
			return nil
		})
		_, err := d.ContentTree(t.Context(), archive.FolderID("main", "t"), backend.TreeOptions{})
		if times == 1 && err != nil || times > 1 && (err == nil || !backend.Detail(err).GetRetryable()) {
			t.Errorf("touched %d times: %v", times, err)
		}
		if opened.Load() < 2 {
			t.Errorf("touched %d times, and not read again", times)
		}
		d.read(t, "t")
	}
}

func TestLinksThatGoOneByOneAreNoWriter(t *testing.T) {
	t.Parallel()
	d, id := hooked(t), archive.FolderID("main", "t")
	d.read(t, "t")
	was := d.only(t)
	for _, name := range []string{"t/a", "t/d/b", "t/z", "t/a", "t/d/b"} {
		for range 2 { // the second time it is the newest of all
			linkUntilNoticed(t, d.o.Roots[0].Dir, name)
		}
		if _, err := d.ContentTree(t.Context(), id, backend.TreeOptions{CachedOnly: true}); backend.CodeOf(err) != archivepb.ErrorCode_ERROR_CODE_BUSY {
			t.Errorf("after %s: %v", name, err)
		}
		l, err := d.ListResources(t.Context())
		must(t, err)
		if l.Resources[0].GetProblem() != "" || l.Former[id].GetContentRevision() != was.GetContentRevision() {
			t.Errorf("after %s it is %v, and was %v", name, l.Resources[0], l.Former[id])
		}
	}
	rewrite(t, d.root+"/t/a", []byte("t/A"))
	if l, err := d.ListResources(t.Context()); err != nil || len(l.Former) != 0 {
		t.Errorf("after a write: %v, %v", l, err)
	}
}
