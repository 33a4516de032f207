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
		{"renamed", "b 1-4 was a"},
		{"renamed", "b 1-4 was a"},
	} {
		o := &pb.FolderOrigin{RootId: "backup", Path: "a", Daemon: "desk", SourceRootId: "docs", Present: step.news == "present"}
		if step.news == "gone" {
			o.Absences = []*pb.SourceAbsence{{Since: timestamppb.New(at(n))}}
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
