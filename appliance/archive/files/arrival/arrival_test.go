package arrival

import (
	"context"
	"errors"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath"
)

// Over NFS a full disk may be the answer to a later call than the one whose bytes it lost.
func TestBytesBeforeAFailureStayInDoubt(t *testing.T) {
	needs.Linux(t)
	for _, failing := range []beneath.Op{beneath.OpWrite, beneath.OpTruncate, beneath.OpClose} {
		t.Run(string(failing), func(t *testing.T) {
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			full := false
			root, err := beneath.Open(t.TempDir(), beneath.Options{Hook: func(op beneath.Op, _ string) error {
				if full && op == failing {
					return syscall.EDQUOT
				}
				return nil
			}})
			check(err)
			defer root.Close()
			var record []byte
			dir, err := Open(t.Context(), Options{Root: root, Dir: "job", Files: []File{{Name: "payload/0", Bytes: 100, Data: 100}},
				Keep: func(_ context.Context, r []byte) error { record = r; return nil }, Progress: func(int, int64, int64) {}})
			check(err)
			defer dir.Close()
			w, err := dir.Begin(0, 0)
			check(err)
			ten := make([]byte, 10)
			check(errors.Join(w.WriteAt(ten, 0), dir.flush(t.Context()), w.WriteAt(ten, 10)))
			full = true
			if err = w.WriteAt(ten, 20); err == nil {
				err = w.End()
			} else {
				check(w.Close())
			}
			if beneath.CodeOf(err) != beneath.NoSpace {
				t.Fatal(err)
			}
			full = false
			check(dir.Finish(t.Context()))
			if have := decode(record, 1)[0]; have != 10 {
				t.Errorf("%d bytes are on record; 10 were flushed before the failure", have)
			}
		})
	}
}
