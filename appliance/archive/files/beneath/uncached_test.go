//go:build linux

package beneath_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"testing"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

// fetched counts the bytes that this thread has had read from drives.
func fetched(t *testing.T) (n int) {
	text, err := os.ReadFile("/proc/thread-self/io")
	_, rest, _ := bytes.Cut(text, []byte("\nread_bytes: "))
	if _, scan := fmt.Sscan(string(rest), &n); err != nil || scan != nil {
		t.Skip("this kernel does not count what threads read")
	}
	return n
}

func TestUncachedReads(t *testing.T) {
	data := make([]byte, 100_001)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	readAll := func(t *testing.T, dir string) {
		r := beneathtest.Open(t, dir)
		beneathtest.Write(t, r, "a", data)
		f, err := r.ReadBack().Open("a")
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		buf := beneath.UncachedBuffer(30_000)
		for off := 0; off < len(data); off += 30_000 {
			want := data[off:min(off+30_000, len(data))]
			if got, err := f.Read(buf, int64(off), len(want)); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("at %d: %d bytes, %v", off, len(got), err)
			}
		}
		if _, err := f.Read(buf, 100_000, 2); err != io.EOF {
			t.Errorf("beyond the end: %v", err)
		}
	}
	readAll(t, t.TempDir())
	t.Run("a file that was just written comes from the drive", func(t *testing.T) {
		dir := beneathtest.Cloning(t)
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		before := fetched(t)
		if readAll(t, dir); fetched(t)-before < len(data) {
			t.Errorf("%d of %d bytes did", fetched(t)-before, len(data))
		}
	})
}
