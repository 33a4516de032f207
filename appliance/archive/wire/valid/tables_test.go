package valid

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// A misspelled name would leave its field unchecked.
func TestEveryNameInTheTablesIsInTheSchema(t *testing.T) {
	known := map[string]bool{}
	add := func(d protoreflect.Descriptor) {
		known[string(d.Name())], known[string(d.Parent().Name()+"."+d.Name())] = true, true
	}
	protoregistry.GlobalFiles.RangeFilesByPackage("archive_control.v1", func(file protoreflect.FileDescriptor) bool {
		for i := range file.Messages().Len() {
			md := file.Messages().Get(i)
			for j := range md.Fields().Len() {
				add(md.Fields().Get(j))
			}
			for j := range md.Oneofs().Len() {
				add(md.Oneofs().Get(j))
			}
		}
		return true
	})
	names := slices.AppendSeq(slices.Collect(maps.Keys(formats)), maps.Keys(longest))
	for message, fields := range required {
		for field := range strings.FieldsSeq(fields) {
			names = append(names, string(message)+"."+field)
		}
	}
	for _, name := range names {
		if !known[name] {
			t.Errorf("the schema has no %s", name)
		}
	}
}
