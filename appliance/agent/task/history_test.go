package task

import (
	"bytes"
	"testing"
)

func FuzzHistory(f *testing.F) {
	h := &history{guessed: true, dropped: stepCounts{1, 2, 3}, horizon: 4}
	for i := range uint32(12) {
		h.record(&sighting{report: report{process: 2 + i%2, event: i, at: 1e15 + int64(i)}, kind: stepKind(i/2 + 1), worker: "w", heard: 1e15, stored: true})
	}
	f.Add(h.encode())
	f.Fuzz(func(t *testing.T, stored []byte) {
		h, err := decodeHistory(stored)
		if err != nil {
			return
		}
		h.attempts()
		again, err := decodeHistory(h.encode())
		if err != nil || !bytes.Equal(again.encode(), h.encode()) {
			t.Fatalf("%x does not survive encoding: %v", stored, err)
		}
	})
}
