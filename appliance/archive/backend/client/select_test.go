package client_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"signalbox/appliance/archive"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

func TestSelectResumesAfterEveryCall(t *testing.T) {
	for _, version := range []string{"qbittorrent 5.0.4", "transmission 4.0.6"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			n := int32(1)
			for interruptedSelect(t, version, n) {
				n += 1 + n/16 // The later calls only poll.
			}
		})
	}
}

// interruptedSelect reports whether Select got as far as its nth call to the client.
func interruptedSelect(t *testing.T, version string, n int32) bool {
	r := newRig(t, mock(version), clienttest.Options{Incomplete: t.TempDir()})
	s := r.lay("")
	a, partial := r.withoutTheMiddle(s)
	r.add(a)
	r.activate(s)
	name := r.dir + "/show/" + files()[1].Path
	must(t, os.Remove(partial), os.WriteFile(name, files()[1].Data, 0o644), os.Chtimes(name, old, old))
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	var calls atomic.Int32
	r.p.Mock.Fail(func(string) bool {
		if calls.Add(1) == n {
			kill()
		}
		return ctx.Err() != nil
	})
	if err := r.Select(ctx, s.id, archive.Indices(1)); ctx.Err() == nil {
		must(t, err)
	}
	r.p.Mock.Fail(nil)
	must(t, r.Select(t.Context(), s.id, archive.Indices(1)))
	r.activate(s)
	got, _ := os.ReadFile(name)
	aliases, _ := filepath.Glob(name + ".*")
	if f := r.tree(s).Files.Entry(1); !f.GetSelected() || !f.GetMtime().AsTime().Equal(old) || !bytes.Equal(got, files()[1].Data) || len(aliases) > 0 {
		t.Fatalf("interrupted at call %d: %v, other names %q", n, f, aliases)
	}
	return ctx.Err() != nil
}
