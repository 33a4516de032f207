package frame_test

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/frame"
	"signalbox/appliance/archive/wire/valid/validtest"
)

func TestPackedFilesAreCheckedLikeOthers(t *testing.T) {
	var plain *pb.Envelope
	for _, e := range validtest.Envelopes() {
		if len(e.GetInventoryChunk().GetContentTree().GetFiles()) > 1 {
			plain = e
		}
	}
	files := plain.GetInventoryChunk().GetContentTree().GetFiles()
	pack := func(files ...*pb.FileEntry) []byte {
		b, err := frame.PackFiles(files)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	good, unsafe := pack(files...), proto.CloneOf(files[0])
	unsafe.Path = "../outside"
	for what, c := range map[string]struct {
		packed []byte
		beside []*pb.FileEntry
		most   int
		passes bool
	}{
		"valid":          {packed: good, most: len(files), passes: true},
		"too many":       {packed: good, most: len(files) - 1},
		"beside files":   {packed: good, beside: files},
		"cut short":      {packed: good[:len(good)-1]},
		"another field":  {packed: slices.Concat(good, []byte{1<<3 | 2, 0})},
		"a broken entry": {packed: []byte{2<<3 | 2, 1, 0xff}},
		"an unsafe path": {packed: pack(unsafe)},
	} {
		e := proto.CloneOf(plain)
		part := e.GetInventoryChunk().GetContentTree()
		part.Files, part.PackedFiles = c.beside, c.packed
		o := options(e)
		o.MaxChunkEntries = c.most
		got, v := frame.Decode(marshal(t, e), o)
		if (v == nil) != c.passes || c.passes && !proto.Equal(got.Envelope, plain) {
			t.Errorf("%s: %v, %v", what, got, v)
		}
	}
}
