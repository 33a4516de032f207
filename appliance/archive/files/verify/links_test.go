package verify

import (
	"context"
	"crypto/sha256"
	"testing"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

type named struct {
	root  *beneath.Root
	files []Entry
}

func (n named) OpenFile(_ context.Context, i int) (File, error) { return n.root.Open(n.files[i].Path) }

func TestEachNameOfAnInodeIsJudgedByOneReading(t *testing.T) {
	root := beneathtest.Open(t, t.TempDir())
	beneathtest.Write(t, root, "a", []byte("x"))
	for _, name := range []string{"b", "c", "d"} {
		if err := root.Link("a", root, name); err != nil {
			t.Fatal(err)
		}
	}
	c := Content{Files: []Entry{{Path: "a", Bytes: 1}, {Path: "b", Bytes: 1}, {Path: "c", Bytes: 1}, {Path: "d"}},
		Want: func(i int) ([sha256.Size]byte, bool) { return sha256.Sum256([]byte{"xxyx"[i]}), true }}
	r, err := Run(t.Context(), c, named{root, c.Files}, Options{})
	if err != nil || r.BytesRead != 1 {
		t.Fatalf("%+v, %v", r, err)
	}
	for i, want := range []State{Complete, Complete, DigestDiffers, SizeDiffers} {
		if got := r.Files[i].State; got != want {
			t.Errorf("file %d: state %d, want %d", i, got, want)
		}
	}
}
