package valid

import (
	"fmt"
	"math"
	"path"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// ManifestFormat is the format of the manifests and markers of this version.
const ManifestFormat = 1

// PayloadName returns the name of a file's payload relative to the job directory (archive 7.1).
func PayloadName(index uint32) string {
	return fmt.Sprintf("payload/%08d", index)
}

// manifestRelations leave it to the receiver to compare a manifest with the directory, the definition and the files (archive 7.2).
func (c *checker) manifestRelations(m proto.Message) {
	switch m := m.(type) {
	case *pb.TransferManifest:
		c.must(m.Source.Resource != nil, "source.resource", "is required")
		c.must(len(m.Requested.Ranges) > 0 || len(m.Files) == 0 && len(m.Directories) > 0, "requested.ranges", "must not be empty")
		c.manifestSets(m)
		c.manifestSums(m)
	case *pb.ManifestFile:
		c.manifestFile(m)
	case *pb.ManifestArtifact:
		c.must(path.Dir(m.Payload) == "aux", "payload", "must be aux/ and a name")
		c.must(m.Partfile == nil || m.Kind == pb.ArtifactKind_ARTIFACT_KIND_PARTFILE, "partfile", "must be set for PARTFILE only")
	}
}

func (c *checker) manifestSets(m *pb.TransferManifest) {
	read := func(m *pb.IndexSet) archive.IndexSet {
		set, _ := archive.ReadIndexSet("", m) // it has passed the rules of an IndexSet
		return set
	}
	requested := read(m.Requested)
	c.must(read(m.Delta).Equal(requested.Minus(read(m.Baseline.Present))), "delta", "must be requested without baseline.present")
	ordered(c, "files", ".index", m.Files, func(a, b *pb.ManifestFile) bool { return a.Index < b.Index })
	var listed uint64
	for _, f := range m.Files {
		if requested.Contains(f.Index) {
			listed++
		}
	}
	c.must(listed == requested.Count(), "files", "must have every requested index")
	ordered(c, "directories", ".path", m.Directories, func(a, b *pb.ManifestDirectory) bool { return a.Path < b.Path })
	distinct(c, "artifacts", ".payload", m.Artifacts, (*pb.ManifestArtifact).GetPayload)
}

func (c *checker) manifestSums(m *pb.TransferManifest) {
	sum := &pb.ManifestTotals{Files: uint32(len(m.Files))}
	for i, f := range m.Files {
		if f.LogicalBytes > math.MaxUint64-sum.LogicalBytes {
			c.must(false, element("files", i)+".logical_bytes", "must not make the sum overflow")
		}
		sum.LogicalBytes += f.LogicalBytes
		if f.Payload == "" {
			continue
		}
		if f.AllocatedBytes > math.MaxUint64-sum.PayloadAllocatedBytes {
			c.must(false, element("files", i)+".allocated_bytes", "must not make the sum overflow")
		}
		sum.PayloadFiles++
		sum.PayloadLogicalBytes += f.LogicalBytes
		sum.PayloadAllocatedBytes += f.AllocatedBytes
	}
	t := m.Totals
	c.must(t.Files == sum.Files, "totals.files", "must be the number of files")
	c.must(t.PayloadFiles == sum.PayloadFiles, "totals.payload_files", "must be the number of files with a payload")
	c.must(t.LogicalBytes == sum.LogicalBytes, "totals.logical_bytes", "must be the sum over the files")
	c.must(t.PayloadLogicalBytes == sum.PayloadLogicalBytes, "totals.payload_logical_bytes", "must be the sum over the payload")
	c.must(t.PayloadAllocatedBytes == sum.PayloadAllocatedBytes, "totals.payload_allocated_bytes", "must be the sum over the payload")
}

// manifestFile gives a payload and its digest to exactly those files of the action TRANSFER that hold bytes of their own (archive 7.1).
func (c *checker) manifestFile(m *pb.ManifestFile) {
	transferred := m.Action == pb.DeltaAction_DELTA_ACTION_TRANSFER
	c.must(m.Kind != pb.FileKind_FILE_KIND_DIRECTORY && m.Kind != pb.FileKind_FILE_KIND_UNCARRIED, "kind", "must be REGULAR, PADDING or SYMLINK")
	c.symlink(m.Kind, m.SymlinkTarget, m.LinkText)
	if m.Payload == "" {
		c.must(!transferred || m.Kind != pb.FileKind_FILE_KIND_REGULAR || m.LinkGroup != 0, "payload", "is required for TRANSFER outside a link group")
		return
	}
	c.must(transferred, "payload", "must be empty unless the action is TRANSFER")
	c.must(m.Payload == PayloadName(m.Index), "payload", "must be payload/ and the index in eight digits")
	c.must(m.Sha256 != "", "sha256", "is required with a payload")
}
