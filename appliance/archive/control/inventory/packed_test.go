package inventory

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

func TestChunksAreReadInBothStoredForms(t *testing.T) {
	part := &pb.ContentTreePart{}
	for i := range 500 {
		part.Files = append(part.Files, &pb.FileEntry{Index: uint32(i), Path: fmt.Sprint("photos/", i),
			Sha256: fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, i))), ContentRevision: strings.Repeat("a1", 32)})
	}
	chunk := &pb.InventoryChunk{QueryId: uuid.NewString(), Content: &pb.InventoryChunk_ContentTree{ContentTree: part}}
	plain, packed := testkit.Must(archive.Stored(chunk)), testkit.Must(packChunk(chunk))
	if len(packed) > len(plain)/3 {
		t.Errorf("%d bytes are stored as %d", len(plain), len(packed))
	}
	for _, stored := range [][]byte{plain, packed} {
		if got, err := unpackChunk(stored); err != nil || !proto.Equal(got, chunk) {
			t.Errorf("%d stored bytes give another chunk: %v", len(stored), err)
		}
	}
	packed[len(packed)/2] ^= 1
	if _, err := unpackChunk(packed); err == nil {
		t.Error("a corrupt chunk was read")
	}
}
