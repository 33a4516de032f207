package rsync

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon/work"
	"signalbox/appliance/archive/files/arrival"
	"signalbox/appliance/archive/files/beneath"
)

// lateFailure is rsync on a network file system that tells of a full disk when the second file is closed, at its full size.
const lateFailure = `#!/bin/sh
for to; do :; done
for name in payload/0 payload/1; do echo "file:$name"; printf 0123456789 >"$to$name"; echo "10 100%"; done
echo 'rsync: [receiver] close failed on "payload/1": Disk quota exceeded (122)' >&2
exit 11
`

func TestASizeIsNotTrustedAfterAFailedWrite(t *testing.T) {
	needs.Linux(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	programs := t.TempDir()
	check(errors.Join(os.WriteFile(filepath.Join(programs, "rsync"), []byte(lateFailure), 0o700), os.Symlink("rsync", filepath.Join(programs, "ssh"))))
	t.Setenv("PATH", programs)
	root, err := beneath.Open(t.TempDir(), beneath.Options{})
	check(err)
	defer root.Close()
	o := arrival.Options{Root: root, Dir: "job", Files: []arrival.File{{Name: "payload/0", Bytes: 10, Data: 10}, {Name: "payload/1", Bytes: 10, Data: 10}},
		Progress: func(int, int64, int64) {}}
	o.Keep = func(_ context.Context, record []byte) error { o.Record = record; return nil }
	dir, err := arrival.Open(t.Context(), o)
	check(err)
	defer dir.Close()
	c := New(t.TempDir(), []Key{{Name: "key", File: filepath.Join(programs, "key")}})
	defer c.Close()
	login := &pb.RsyncEndpoint{Host: "source.invalid", User: "me", HostKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"}
	_, err = c.Carry(t.Context(), &work.Delivery{JobDir: "j", Begin: func(work.ReadFunc) (*arrival.Dir, error) { return dir, nil },
		Route: &pb.Route{Source: &pb.RouteEndpoint{Endpoint: &pb.RouteEndpoint_Rsync{Rsync: login}}}})
	if backend.CodeOf(err) != pb.ErrorCode_ERROR_CODE_NO_SPACE {
		t.Fatal(err)
	}
	check(dir.Finish(t.Context()))
	next, err := arrival.Open(t.Context(), o)
	check(err)
	defer next.Close()
	if want, err := next.Want(1); !next.Whole(0) || next.Whole(1) || want != (arrival.Want{Until: 10}) {
		t.Errorf("the next try takes for whole: %t, %t, and wants %v (%v)", next.Whole(0), next.Whole(1), want, err)
	}
}
