package litestream

import (
	"testing"
	"time"
)

func TestLastPoint(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	// The files before the snapshot of second 20 have expired in part, and 6 to 8 were compacted.
	files := []file{{3, 4, at(10)}, {1, 5, at(20)}, {6, 8, at(60)}, {8, 8, at(40)}, {9, 9, at(50)}, {11, 11, at(70)}}
	for limit, want := range map[int64]Point{15: {}, 20: {At: at(20), transaction: 5}, 39: {At: at(20), transaction: 5}, 45: {At: at(40), transaction: 8}, 55: {At: at(50), transaction: 9}, 99: {At: at(50), transaction: 9}} {
		if got := lastPoint(files, at(limit)); !got.At.Equal(want.At) || got.transaction != want.transaction {
			t.Errorf("as of %d: %v, want %v", limit, got, want)
		}
	}
}
