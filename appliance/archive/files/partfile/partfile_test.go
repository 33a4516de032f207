package partfile

import (
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent"
)

func TestOnlyAFittingHeaderGivesPieces(t *testing.T) {
	needs.Linux(t)
	m := &torrent.Metainfo{HasV1: true, Pieces: 3, PieceBytes: 4}
	file := func(numbers ...int32) (b []byte) {
		for _, n := range numbers {
			b = binary.BigEndian.AppendUint32(b, uint32(n))
		}
		return append(append(b, make([]byte, 1024-len(b))...), "zeroone"...)
	}
	for name, c := range map[string]struct {
		data []byte
		want [3]string
	}{
		"good, the last slot short": {file(3, 4, 1, -1, 0), [3]string{"one", "", "zero"}},
		"a slot beyond the torrent": {file(3, 4, 3, -2, 0), [3]string{"", "", "zero"}},
		"other pieces":              {data: file(2, 4, 1, 0)},
		"another size":              {data: file(3, 8, 1, -1, 0)},
		"cut":                       {data: file(3, 4, 1, -1, 0)[:19]},
		"empty":                     {},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			root, err := beneath.Open(dir, beneath.Options{})
			if err != nil {
				t.Fatal(err)
			}
			defer root.Close()
			if f, err := Open(root, "", m); f != nil || err != nil {
				t.Fatalf("without a file: %v, %v", f, err)
			}
			if err := os.WriteFile(filepath.Join(dir, Names(m)[0]), c.data, 0o600); err != nil {
				t.Fatal(err)
			}
			f, err := Open(root, "", m)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			var got [3]string
			stored := 0
			for piece := range got {
				if slot, err := f.Piece(piece); err == nil {
					b, _ := io.ReadAll(slot)
					got[piece], stored = string(b), stored+1
				}
			}
			if got != c.want || f.Stored() != stored {
				t.Errorf("%q, %d stored", got, f.Stored())
			}
		})
	}
}
