package daemon

import (
	"math"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
)

func TestTheBoundOfAnEntryCoversEveryField(t *testing.T) {
	digest := strings.Repeat("f", 64)
	e := &pb.FileEntry{Path: "\x01", SymlinkTarget: "\x01", LinkText: "\x01", Note: "\x01", Sha256: digest, PiecesRoot: digest, ContentRevision: digest,
		Kind: pb.FileKind_FILE_KIND_DIRECTORY, Present: pb.DiskPresence_DISK_PRESENCE_FINAL_NAME,
		AclDigest: digest[:16], XattrDigests: digest,
		Mtime:     &timestamppb.Timestamp{Seconds: 253_402_300_799, Nanos: 999_999_999},
		Ownership: &pb.Ownership{Mode: math.MaxUint32, Uid: math.MaxUint32, Gid: math.MaxUint32}}
	largest := map[protoreflect.Kind]any{protoreflect.BoolKind: true, protoreflect.Uint32Kind: uint32(math.MaxUint32),
		protoreflect.Uint64Kind: uint64(math.MaxUint64)}
	m := e.ProtoReflect()
	for i := range m.Descriptor().Fields().Len() {
		field := m.Descriptor().Fields().Get(i)
		if value, ok := largest[field.Kind()]; ok {
			m.Set(field, protoreflect.ValueOf(value))
		}
		if !m.Has(field) {
			t.Errorf("%s is not set", field.Name())
		}
	}
	const longerEnums = 30
	if size, err := jsonSize(e); err != nil || size+longerEnums > entryBound(e) {
		t.Errorf("it has %d bytes, and its bound is %d: %v", size, entryBound(e), err)
	}
}
