package frame

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/encoding/protojson"

	pb "signalbox/appliance/archive/archivepb"
)

// partBytes is about how much of a manifest's files one goroutine parses at a time.
const partBytes = 256 << 10

// parseInParts parses a long manifest on several processors: nothing of a job moves before that is done. The text has passed
// the scan. After false it must be parsed in one piece, which also finds the words for what is wrong.
func parseInParts(data []byte, m *pb.TransferManifest, workers int) bool {
	cuts := cutFiles(data)
	if len(cuts) < 3 || protojson.Unmarshal(slices.Concat(data[:cuts[0]+1], data[cuts[len(cuts)-1]:]), m) != nil {
		return false
	}
	parts := make([]pb.TransferManifest, len(cuts)-1)
	var next atomic.Int64
	var failed atomic.Bool
	var group sync.WaitGroup
	for range min(workers, len(parts)) {
		group.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(parts); i = int(next.Add(1)) - 1 {
				if protojson.Unmarshal(slices.Concat([]byte(`{"files":[`), data[cuts[i]+1:cuts[i+1]], []byte(`]}`)), &parts[i]) != nil {
					failed.Store(true)
				}
			}
		})
	}
	group.Wait()
	for i := range parts {
		m.Files = append(m.Files, parts[i].Files...)
	}
	return !failed.Load()
}

// cutFiles returns the offsets of the brackets of the outermost object's "files" and of some commas between them; nil when
// there is no such array. data is well-formed JSON.
func cutFiles(data []byte) (cuts []int) {
	var last []byte // string, which before an array in an object is its key
	depth := 0
	for i := 0; i < len(data); i++ {
		switch data[i] {
		case '"':
			start := i
			for i++; data[i] != '"'; i++ {
				if data[i] == '\\' {
					i++
				}
			}
			last = data[start+1 : i]
		case '{', '[':
			if depth++; depth == 2 && data[i] == '[' && bytes.Equal(last, []byte("files")) {
				cuts = []int{i}
			}
		case '}', ']':
			if depth--; depth == 1 && cuts != nil {
				return append(cuts, i)
			}
		case ',':
			if depth == 2 && cuts != nil && i-cuts[len(cuts)-1] > partBytes {
				cuts = append(cuts, i)
			}
		}
	}
	return nil
}
