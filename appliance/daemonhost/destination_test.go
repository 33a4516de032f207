package daemonhost

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/needs"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/daemonconfig"
)

func TestRootsAreCreatedOnlyInTheDestination(t *testing.T) {
	needs.Linux(t)
	top := t.TempDir()
	c := &daemonconfig.Config{ClientID: uuid.NewString(), Destination: filepath.Join(top, "backup")}
	outside := filepath.Join(top, "outside")
	for _, err := range []error{os.Mkdir(c.Destination, 0o700), os.Mkdir(outside, 0o700), os.Symlink(outside, filepath.Join(c.Destination, "link"))} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, q := range []*pb.RootRequest{
		{RootId: "desk.a", Machine: "desk", Directory: ".."},
		{RootId: "desk.a", Machine: "desk", Directory: "../../outside/a"},
		{RootId: "desk.a", Machine: "desk", Directory: ".archive-control"},
		{RootId: "desk.a", Machine: "..", Directory: "outside"},
		{RootId: "receive", Machine: "desk", Directory: "a"},
		{RootId: "link.a", Machine: "link", Directory: "a"},
	} {
		if checkRootRequest(q) == nil && markNewRoot(c, q) == nil {
			t.Errorf("%v was created", q)
		}
	}
	if made, _ := os.ReadDir(outside); len(made) > 0 {
		t.Errorf("%v were made outside", made)
	}
}
