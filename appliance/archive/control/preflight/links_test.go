package preflight

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

func TestWhichHardLinksARepairReaches(t *testing.T) {
	t.Parallel()
	day := func(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }
	for name, c := range map[string]struct {
		change func(*Facts, *pb.FileFinding, *File)
		want   string
	}{
		"as the good copy": {func(*Facts, *pb.FileFinding, *File) {}, "repaired too"},
		"other mtime":      {func(_ *Facts, _ *pb.FileFinding, t *File) { t.Mtime++ }, "an edit"},
		"sound since": {func(f *Facts, _ *pb.FileFinding, t *File) {
			t.Mtime, f.TargetReport.ReadAt = day(2).UnixMicro(), timestamppb.New(day(3))
		}, "repaired too"},
		"edited since": {func(f *Facts, _ *pb.FileFinding, t *File) {
			t.Mtime, f.TargetReport.ReadAt = day(4).UnixMicro(), timestamppb.New(day(3))
		}, "an edit"},
		"unreadable": {func(_ *Facts, r *pb.FileFinding, _ *File) { r.Kind = pb.FindingKind_FINDING_KIND_UNREADABLE }, "cannot read"},
		"read-only":  {func(_ *Facts, r *pb.FileFinding, _ *File) { r.Writable = false }, "could not write"},
	} {
		file := File{Path: "a", Kind: kindRegular, Logical: 7, Links: 3, Mtime: day(1).UnixMicro(), Present: pb.DiskPresence_DISK_PRESENCE_FINAL_NAME}
		finding := &pb.FileFinding{Path: "a", Kind: pb.FindingKind_FINDING_KIND_ROTTEN, Links: []string{"/torrents/a", "/tv/a"}, Writable: true}
		f := &Facts{Mend: "r", Requested: archive.Indices(0), SourceTree: &Tree{Files: []File{file}},
			TargetTree: &Tree{Files: []File{file}}, TargetReport: &pb.CopyReport{Findings: []*pb.FileFinding{finding}}}
		c.change(f, finding, &f.TargetTree.Files[0])
		got, reached := f.mendComparison(), c.want == "repaired too"
		if len(got.linkWarnings) != 1 || got.inPlace.Contains(0) != reached || (got.backupBytes == 7) != reached {
			t.Fatalf("%s: %+v", name, got)
		}
		if text := got.linkWarnings[0].String(); !strings.Contains(text, c.want) || !strings.HasSuffix(text, `(2): "/tv/a", and 1 more`) {
			t.Errorf("%s: %s", name, text)
		}
	}
}

func TestAMoveCopiesUnlessItsDisksAreKnownToDiffer(t *testing.T) {
	for name, c := range map[string]struct {
		sourceFree, targetFree, targetSize uint64
		copies                             bool
	}{
		"an idle disk":             {1 << 39, 1 << 39, 1 << 40, true},
		"a busy disk":              {1 << 39, 1<<39 - 10<<30, 1 << 40, true},
		"a full disk and its twin": {0, 1 << 39, 1 << 40, false},
		"disks of two sizes":       {1 << 39, 1 << 39, 1 << 41, false},
	} {
		f := good()
		from, to := f.outboxRoot(), f.receiveRoot()
		from.TotalBytes, from.FreeBytes, to.TotalBytes, to.FreeBytes = 1<<40, c.sourceFree, c.targetSize, c.targetFree
		f.EvictAfter = true
		if f.copyToMove(); f.copiesToMove != c.copies {
			t.Errorf("%s: it copies: %t", name, f.copiesToMove)
		}
	}
}
