package valid_test

import (
	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/valid/validtest"
)

// treeSamples hold the fields of whole trees.
func treeSamples() map[string]proto.Message {
	own := &pb.Ownership{Mode: 0o2750, Uid: 1000, Gid: 100, Xattrs: []byte("user.a\x00\x00\x00\x00\x011")}
	file, link := validtest.File(0), validtest.File(1)
	file.Path, file.Sha256, file.Ownership, file.LinkGroup, file.Note = `photos/Icon\x0d`, validtest.Hash(1), own, 1, "an odd name"
	file.Busy = true
	file.AclDigest, file.XattrDigests = validtest.Hash(2)[:16], validtest.Hash(3)
	link.Kind, link.LinkText = pb.FileKind_FILE_KIND_SYMLINK, "/etc/localtime"
	tree := validtest.Tree()
	tree.ShapeRevision, tree.DeletedAtLimit = validtest.Hash(2), true
	refresh := validtest.Definition()
	refresh.Tree = &pb.TreePlan{SourceShapeRevision: validtest.Hash(2), AllDirectories: true, KeptDirectoriesSha256: validtest.Hash(5),
		Refresh: &pb.Refresh{ResourceId: "tree:1", ContentRevision: validtest.Hash(3), ShapeRevision: validtest.Hash(4), Retired: refresh.Requested, InPlace: refresh.Requested,
			Mends: []*pb.FileFinding{validtest.Finding()}}}
	manifest := validtest.Manifest()
	manifest.Torrent = nil
	manifest.Directories = []*pb.ManifestDirectory{{Path: "photos", Ownership: own, Mtime: file.Mtime}}
	last := manifest.Files[len(manifest.Files)-1]
	last.Ownership, last.LinkText = own, "../elsewhere"
	return map[string]proto.Message{
		"odd file": file, "link": link, "shaped tree": tree, "refresh": refresh, "tree manifest": manifest,
		"odd resource": &pb.ResourceSummary{Resource: tree.Resource, UncarriedCount: 1, NotedCount: 2, Problem: "cannot be read"},
		"content root": &pb.StorageEntry{RootId: "films", RootKind: pb.RootKind_ROOT_KIND_CONTENT, Publishing: &pb.Publishing{KeepsAcls: true, KeepsXattrs: true, FileMode: 0o644,
			DirectoryMode: 0o755, Uid: 1000, Gids: []uint32{100}, SetsOwner: true, FixedGroup: true, KeepsModes: true, SupportsSymlink: true,
			FirstMtime: proto.CloneOf(file.Mtime), LastMtime: proto.CloneOf(file.Mtime)}},
		"restore": &pb.RestoreParams{CopySeeds: true},
		"start":   &pb.VerifyParams{Start: true},
		"eviction": &pb.EvictionBasis{TargetCommit: validtest.Definition().GetEviction().GetTargetCommit(), XattrsSha256: validtest.Hash(6),
			StartCopy: true, AclCount: 1, XattrCount: 2},
		"refreshed": &pb.MaterializeEvidence{ProvenanceSha256: validtest.Hash(5), FilesRetired: 1, RetiredBytes: 2},
	}
}
