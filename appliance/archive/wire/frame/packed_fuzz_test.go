package frame

import (
	"reflect"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/archive/wire/valid/validtest"
)

// setEveryField gives each field a value, so that a new one is tested without being named.
func setEveryField(t *testing.T, m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		fd := fields.Get(i)
		if fd.Cardinality() == protoreflect.Repeated {
			t.Fatalf("%s is repeated, so counting the packed entries no longer bounds their memory", fd.FullName())
		}
		if fd.Message() != nil {
			setEveryField(t, m.Mutable(fd).Message())
			continue
		}
		for _, v := range []any{true, "x", []byte("x"), int32(1), int64(1), uint32(1), uint64(1), protoreflect.EnumNumber(1)} {
			if reflect.TypeOf(v) == reflect.TypeOf(fd.Default().Interface()) {
				m.Set(fd, protoreflect.ValueOf(v))
			}
		}
		if !m.Has(fd) {
			t.Fatalf("this test has no value for %s", fd.FullName())
		}
	}
}

func TestPackingKeepsEveryField(t *testing.T) {
	entry := new(pb.FileEntry)
	setEveryField(t, entry.ProtoReflect())
	packed, err := PackFiles([]*pb.FileEntry{entry})
	if err != nil {
		t.Fatal(err)
	}
	part := &pb.ContentTreePart{PackedFiles: packed}
	if v := unpackFiles(part, 1); v != nil || !proto.Equal(part, &pb.ContentTreePart{Files: []*pb.FileEntry{entry}}) {
		t.Errorf("%v comes back as %v, %v", entry, part, v)
	}
}

// FuzzPackedFiles checks that packing lets nothing in that JSON would not.
func FuzzPackedFiles(f *testing.F) {
	const most = 3
	var files []*pb.FileEntry
	for i := range uint32(most + 1) {
		files = append(files, validtest.File(i))
		packed, err := PackFiles(files)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(packed)
	}
	f.Fuzz(func(t *testing.T, packed []byte) {
		part := &pb.ContentTreePart{PackedFiles: packed}
		if unpackFiles(part, most) != nil {
			return
		}
		if len(part.GetFiles()) > most || len(part.GetPackedFiles()) > 0 {
			t.Fatalf("%q gives %v", packed, part)
		}
		for _, entry := range part.GetFiles() {
			if valid.Message(entry) != nil {
				continue
			}
			text, err := Marshal(entry)
			if err != nil {
				t.Fatal(err)
			}
			again := new(pb.FileEntry)
			if v := protojson.Unmarshal(text, again); v != nil || !proto.Equal(again, entry) {
				t.Fatalf("%v comes back from JSON as %v, %v", entry, again, v)
			}
		}
	})
}
