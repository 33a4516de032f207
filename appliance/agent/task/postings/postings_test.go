package postings

import (
	"slices"
	"testing"
)

func TestFindRuns(t *testing.T) {
	runs := []Run{{4, 90}, {-1, 50}, {2, 50}, {3, 0}}
	for _, c := range []struct {
		stored  int
		atLeast int64
		want    []int64 // nil: incomplete
	}{{4, 0, []int64{4, -1, 2, 3}}, {3, 0, nil}, {2, 50, nil}, {2, 51, []int64{4}}, {1, 91, []int64{}}} {
		got, complete := FindRuns(EncodeRuns(runs, c.stored), c.atLeast)
		if complete != (c.want != nil) || complete && !slices.Equal(got, c.want) {
			t.Errorf("%+v: %v, complete %v", c, got, complete)
		}
	}
}

func FuzzFind(f *testing.F) {
	f.Add([]byte{2, 4, 1, 200}, uint32(1), int64(-7))
	f.Fuzz(func(t *testing.T, data []byte, hash uint32, task int64) {
		FindWord(data, hash)
		FindRuns(data, task)
		want := []int64{task, 5}
		got, complete := FindWord(AppendWord(nil, hash, want)[0].Data, hash)
		if !complete || !slices.Equal(got, want) {
			t.Fatalf("%v, complete %v", got, complete)
		}
	})
}
