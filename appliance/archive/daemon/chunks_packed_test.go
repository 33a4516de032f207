package daemon

import (
	"testing"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/valid/validtest"
)

func TestFilesArePackedOnlyWhereThatFits(t *testing.T) {
	for what, c := range map[string]struct {
		stream *stream
		packed bool
	}{
		"fits":             {&stream{size: 1 << 20}, true},
		"longer than JSON": {&stream{size: 100}, false},
	} {
		part := &pb.ContentTreePart{}
		for i := range uint32(packFrom) {
			part.Files = append(part.Files, validtest.File(i))
		}
		err := c.stream.pack(part)
		if err != nil || (len(part.GetPackedFiles()) > 0) != c.packed || (len(part.GetFiles()) == 0) != c.packed {
			t.Errorf("%s: %d files and %d packed bytes, %v", what, len(part.GetFiles()), len(part.GetPackedFiles()), err)
		}
	}
}
