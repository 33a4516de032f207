package arrival

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/kit/clock"
)

func TestARecordNeverClaimsTooMuch(t *testing.T) {
	have := slices.Concat(slices.Repeat([]int64{whole}, 100_000), []int64{1 << 40, 0, whole, 7, 7}, make([]int64, 100_000))
	if record := encode(have); len(record) > 40 || !slices.Equal(decode(record, len(have)), have) {
		t.Errorf("files that came in order take %d bytes, or read back otherwise", len(record))
	}
	random := rand.New(rand.NewPCG(1, 2))
	for i := range have {
		have[i] = []int64{whole, 0, random.Int64()}[random.IntN(3)]
	}
	record := encode(have)
	for _, n := range []int{len(record), len(record) - 1, 5} {
		for i, got := range decode(record[:n], len(have)) {
			if len(record) > MaxRecord || got != have[i] && got != 0 {
				t.Fatalf("%d of %d bytes say %d of file %d, which has %d", n, len(record), got, i, have[i])
			}
		}
	}
	if got := decode(encode([]int64{whole, whole}), 1); got[0] != 0 {
		t.Error("the record of other files is believed")
	}
}

func TestOnlyFlushedBytesGoOnRecord(t *testing.T) {
	needs.Linux(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Error(err)
		}
	}
	var w *Writer
	var flushes []string
	root, err := beneath.Open(t.TempDir(), beneath.Options{Hook: func(op beneath.Op, name string) error {
		if strings.HasPrefix(string(op), "fsync") {
			if flushes = append(flushes, name); len(flushes) == 1 {
				return w.WriteAt([]byte("during"), 6)
			}
		}
		return nil
	}})
	check(err)
	defer root.Close()
	ctx, cancel := context.WithCancel(t.Context())
	var kept []int64
	d, err := Open(ctx, Options{Root: root, Dir: "job", Files: []File{{Name: "payload/0", Bytes: 100, Data: 100}}, Progress: func(int, int64, int64) {},
		Keep: func(_ context.Context, record []byte) error {
			kept = append(kept, decode(record, 1)[0], int64(len(flushes)))
			cancel()
			return nil
		}})
	check(err)
	defer d.Close()
	w, err = d.Begin(0, 0)
	check(err)
	check(w.WriteAt([]byte("before"), 0))
	c := clock.NewFake(time.Unix(0, 0))
	go func() {
		c.BlockUntil(1)
		c.Advance(flushEvery)
	}()
	check(d.Run(ctx, c))
	check(w.Close())
	check(d.Finish(ctx))
	// Each record follows the flush of the file and of both directories.
	if !slices.Equal(kept, []int64{6, 3, 12, 6}) {
		t.Errorf("offsets and flushes before them: %v; flushed %v", kept, flushes)
	}
}
