package frame

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
)

// fieldFiles is that of ContentTreePart.
const fieldFiles = 2

// PackFiles gives the packed_files of a part of a content tree, which take a fraction of the time of JSON to write and read.
func PackFiles(files []*pb.FileEntry) ([]byte, error) {
	return proto.Marshal(&pb.ContentTreePart{Files: files})
}

// unpackFiles turns the packed_files of a part, which may be nil, into its files. They are counted first, to bound the memory.
func unpackFiles(part *pb.ContentTreePart, most int) *Violation {
	packed := part.GetPackedFiles()
	if len(packed) == 0 {
		return nil
	}
	if len(part.GetFiles()) > 0 {
		return violation(8, -1, "content_tree.packed_files: must not stand beside files")
	}
	for rest, count := packed, 1; len(rest) > 0; count++ {
		number, kind, size := protowire.ConsumeField(rest)
		if size < 0 || number != fieldFiles || kind != protowire.BytesType {
			return violation(8, -1, "content_tree.packed_files: must hold nothing but files")
		}
		if count > most {
			return violation(8, -1, "content_tree.packed_files: too many entries")
		}
		rest = rest[size:]
	}
	var unpacked pb.ContentTreePart
	if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(packed, &unpacked); err != nil {
		return violation(8, -1, "content_tree.packed_files: an entry cannot be read")
	}
	part.Files, part.PackedFiles = unpacked.GetFiles(), nil
	return nil
}
