package versions

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
)

func directory(mode uint32) *pb.DirectoryState {
	return &pb.DirectoryState{Ownership: &pb.Ownership{Mode: mode}, Mtime: timestamppb.New(time.Unix(1e9, 0))}
}

func emptiedSince(at time.Time) *pb.SourceAbsence {
	return &pb.SourceAbsence{Since: timestamppb.New(at), Directories: []*pb.DirectoryState{directory(0o700)}}
}

func TestNewFilesEndTheTimeOfAnEmptiedFolder(t *testing.T) {
	at := func(n int64) time.Time { return time.Unix(1e9+n, 0) }
	added := []Change{{Path: "a", Kind: Added}}
	o := &pb.FolderOrigin{Absences: []*pb.SourceAbsence{emptiedSince(at(2))}}
	EndRefilled(o, []*Log{{At: at(1), Changes: added}, {At: at(3)}, {At: at(5), Changes: added}, {At: at(7), Changes: added}})
	if until := o.GetAbsences()[0].GetUntil().AsTime(); !until.Equal(at(5)) {
		t.Errorf("it ends at %v", until)
	}
}

func TestANewOrWipedDiskIsNotRecordedAsTheRoot(t *testing.T) {
	here, lost := &pb.FolderOrigin{Present: true, SourceRootMark: "new"}, &pb.FolderOrigin{SourceRootMark: "new"}
	onOldDisk := &pb.FolderOrigin{Present: true, SourceRootMark: "old"}
	deleted := &pb.FolderOrigin{Absences: []*pb.SourceAbsence{{Since: timestamppb.New(time.Unix(1e9, 0))}}}
	foreign := &pb.FolderOrigin{Daemon: "other"}
	for i, c := range []struct {
		origins []*pb.FolderOrigin
		want    bool
	}{
		{nil, false},
		{[]*pb.FolderOrigin{here, deleted, deleted, foreign}, true},
		{[]*pb.FolderOrigin{here, here, lost}, true},
		{[]*pb.FolderOrigin{here, lost}, false},
		{[]*pb.FolderOrigin{here, onOldDisk, onOldDisk}, false},
	} {
		if got := hasMostOriginals(&pb.RootOrigin{SourceRootMark: "new"}, c.origins); got != c.want {
			t.Errorf("case %d: %v", i, got)
		}
	}
}

func TestOriginsKeepTheirHistory(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, originsFile)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(os.Mkdir(filepath.Dir(file), 0o700))
	check(os.WriteFile(file, []byte("damaged"), 0o600))
	root, err := beneath.Open(dir, beneath.Options{})
	check(err)
	defer root.Close()
	const start = 1e9
	at := func(n int) time.Time { return time.Unix(start+int64(n), 0) }
	for n, step := range []struct{ news, want string }{
		{"present", "a"},
		{"gone", "a 1-"},
		{"gone", "a 1-"},
		{"nothing", "a 1-"},
		{"present", "a 1-4"},
		{"gone", "a 1-4 5-"},
		{"emptied", "a 1-4 5-6 6-"},
		{"emptied", "a 1-4 5-6 6-"},
		{"nothing", "a 1-4 5-6 6-"},
		{"gone", "a 1-4 5-6 6-9 9-"},
		{"renamed", "b 1-4 5-6 6-9 was a"},
		{"renamed", "b 1-4 5-6 6-9 was a"},
	} {
		o := &pb.FolderOrigin{RootId: "backup", Path: "a", Daemon: "desk", SourceRootId: "docs", Present: step.news == "present"}
		if step.news == "gone" {
			o.Absences = []*pb.SourceAbsence{{Since: timestamppb.New(at(n))}}
		}
		if step.news == "emptied" {
			o.Present, o.Absences = true, []*pb.SourceAbsence{emptiedSince(at(n))}
		}
		if step.news == "renamed" {
			check(RenameOrigin(root, "a", "b", at(n)))
		} else {
			check(RecordOrigins(root, []*pb.FolderOrigin{o}, at(n)))
		}
		list, err := Origins(root)
		check(err)
		got := ""
		for _, o := range list {
			got += o.GetPath()
			for _, a := range o.GetAbsences() {
				got += fmt.Sprint(" ", a.GetSince().GetSeconds()-start, "-")
				if a.Until != nil {
					got += fmt.Sprint(a.GetUntil().GetSeconds() - start)
				}
			}
			for _, former := range o.GetFormerNames() {
				got += " was " + former.GetName()
			}
		}
		if got != step.want {
			t.Errorf("step %d: %q, want %q", n, got, step.want)
		}
	}
}
