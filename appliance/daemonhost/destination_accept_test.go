//go:build linux

package daemonhost

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/daemonconfig"
)

func destinationAt(t *testing.T, path string) *daemonconfig.Config {
	c := machine(t)
	c.Destination, c.Roots = path, nil
	for _, kind := range []daemonconfig.RootKind{daemonconfig.Receive, daemonconfig.Outbox} {
		c.Roots = append(c.Roots, daemonconfig.Root{ID: string(kind), Kind: kind, Path: filepath.Join(path, beneath.ControlDir, string(kind))})
	}
	return c
}

func TestABlankDiskGetsItsDestination(t *testing.T) {
	for name, c := range map[string]struct {
		below            string
		isMounted, empty bool
		refusal          string
	}{
		"at the top":            {"backup", false, true, ""},
		"further down":          {"backups/desk", true, true, ""},
		"without --empty":       {"backup", true, false, "add --empty"},
		"without a mount point": {"Backup/archive", false, true, "mount its disk"},
	} {
		t.Run(name, func(t *testing.T) {
			disk := t.TempDir()
			if c.isMounted {
				beneathtest.MountTmpfs(t, disk, "size=4m")
			}
			m := destinationAt(t, filepath.Join(disk, c.below))
			_, err := Accept(m, daemonconfig.DestinationID, c.empty)
			if c.refusal == "" {
				must(t, errors.Join(err, start(t, m)))
			} else if err == nil || !strings.Contains(err.Error(), c.refusal) || len(namesBelow(t, disk)) != 1 {
				t.Errorf("got %v, with %v", err, namesBelow(t, disk))
			}
		})
	}
}

func TestAFullDestinationIsTakenOver(t *testing.T) {
	disk := t.TempDir()
	beneathtest.MountTmpfs(t, disk, "size=8m")
	lost := destinationAt(t, disk)
	_, err := Accept(lost, daemonconfig.DestinationID, true)
	must(t, errors.Join(err, markNewRoot(lost, &pb.RootRequest{RootId: "desk.docs", Machine: "desk", Directory: "docs"})))
	if err := os.WriteFile(filepath.Join(disk, "filler"), make([]byte, 8<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}

	next := destinationAt(t, disk)
	next.ClientID = uuid.NewString()
	_, err = Accept(next, daemonconfig.DestinationID, true)
	must(t, errors.Join(err, start(t, next)))
	if owner := OwnerOf(filepath.Join(disk, "desk/docs")); owner != next.ClientID {
		t.Errorf("the backup belongs to %q", owner)
	}
}
