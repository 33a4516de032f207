package archivestream

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/snapshot"
)

// backupRig backs a directory of the source up to one of the target.
type backupRig struct {
	*rig
	src, dst string
	served   snapshot.Origin
	backup   *snapshot.Backup
	received atomic.Int64
	cutAfter int64 // bytes of each stream; 0: never
}

func newBackupRig(t *testing.T) *backupRig {
	r := &backupRig{rig: newRig(t), src: t.TempDir(), dst: t.TempDir()}
	r.backup = &snapshot.Backup{Root: beneathtest.Open(t, r.dst)}
	r.source.o.Origin = func(_ context.Context, _, id string) (snapshot.Origin, func(), error) {
		if id != "run" {
			return nil, nil, backend.Fail("PERMISSION_DENIED", "not a run of this route")
		}
		return r.served, func() {}, nil
	}
	dial := r.target.o.Dial
	r.target.o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		return &flakyConn{Conn: conn, rig: r}, err
	}
	return r
}

type flakyConn struct {
	net.Conn
	rig  *backupRig
	read int64
}

func (c *flakyConn) Read(p []byte) (int, error) {
	if c.rig.cutAfter > 0 && c.read > c.rig.cutAfter {
		return 0, io.ErrUnexpectedEOF
	}
	n, err := c.Conn.Read(p)
	c.read += int64(n)
	c.rig.received.Add(int64(n))
	return n, err
}

func (r *backupRig) write(name string, size int) {
	data := make([]byte, size)
	testkit.Must(rand.NewChaCha8([32]byte{byte(size), byte(len(name))}).Read(data))
	path := filepath.Join(r.src, name)
	must(r.t, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, data, 0o644))
}

func (r *backupRig) scan() snapshot.State {
	source := snapshot.NewSource(beneathtest.Open(r.t, r.src), beneathtest.Open(r.t, r.t.TempDir()))
	scan := testkit.Must(source.Scan(r.t.Context(), snapshot.ScanOptions{}))
	r.served = scan
	return scan.State
}

func (r *backupRig) take(ctx context.Context, state snapshot.State, id string) (*snapshot.Result, error) {
	origin := r.target.Origin(r.route, []pb.RouteWay{pb.RouteWay_ROUTE_WAY_TARGET_DIALS}, id, nil)
	defer origin.Close()
	return r.backup.Take(ctx, state, origin, snapshot.TakeOptions{})
}

func (r *backupRig) wantCopyIn(dir string) {
	r.t.Helper()
	out, err := exec.Command("rsync", "-aHAXnci", "--delete", "--exclude=/"+beneath.ControlDir, r.src+"/", dir).CombinedOutput()
	if errors.Is(err, exec.ErrNotFound) {
		r.t.Skip("needs rsync")
	}
	if err != nil || len(out) > 0 {
		r.t.Fatalf("rsync: %v\n%s", err, out)
	}
}

func TestABackupAndItsRestoreOutlastCutStreams(t *testing.T) {
	const large = 6 << 20
	r := newBackupRig(t)
	r.cutAfter = 1 << 20
	r.write("large", large)
	r.write("sparse", 100)
	must(t, os.Truncate(r.src+"/sparse", 16<<20))
	for i := range 200 {
		r.write(fmt.Sprintf("%d/%d", i%70, i), i)
	}
	result, err := r.take(t.Context(), r.scan(), "run")
	if err != nil || len(result.Unread)+len(result.Damaged) > 0 {
		t.Fatalf("%+v, %v", result, err)
	}
	r.wantCopyIn(r.dst)
	if received := r.received.Load(); received > 2*large {
		t.Errorf("%d bytes came", received)
	}

	reader, into := snapshot.NewReader(r.backup.Root, ""), t.TempDir()
	defer reader.Close()
	r.served, r.cutAfter = reader, 0 // a reader serves one stream at a time
	origin := r.target.Origin(r.route, []pb.RouteWay{pb.RouteWay_ROUTE_WAY_TARGET_DIALS}, "run", nil)
	defer origin.Close()
	o := snapshot.RestoreOptions{Tree: result.Snapshot.Tree, Attrs: result.Snapshot.Attrs}
	if failed, err := snapshot.Extract(t.Context(), origin, o, beneathtest.Open(t, into)); err != nil || len(failed) > 0 {
		t.Fatal(failed, err)
	}
	r.wantCopyIn(into)
}

func TestOneFilesFailureIsNotTheStreams(t *testing.T) {
	r := newBackupRig(t)
	for name, size := range map[string]int{"a-vanishes": 10, "b-does-not-fit": 32 << 20, "c-becomes-a-directory": 20, "d": 30} {
		r.write(name, size)
	}
	state := r.scan()
	must(t, os.Remove(r.src+"/a-vanishes"), os.Remove(r.src+"/c-becomes-a-directory"), os.Mkdir(r.src+"/c-becomes-a-directory", 0o700))
	r.backup.Root = beneathtest.Open(t, beneathtest.Tmpfs(t, 16<<20))
	result, err := r.take(t.Context(), state, "run")
	must(t, err)
	var causes []snapshot.Cause
	for _, p := range result.Unread {
		causes = append(causes, p.Cause)
	}
	if !slices.Equal(causes, []snapshot.Cause{snapshot.Busy, snapshot.NoRoom, snapshot.Unreadable}) || result.Snapshot.Files != 1 {
		t.Errorf("%+v", result)
	}
	if received := r.received.Load(); received > 1<<20 {
		t.Errorf("%d bytes came", received)
	}
}

func TestARunWithoutItsStreamRecordsNothing(t *testing.T) {
	r := newBackupRig(t)
	r.write("large", 2<<20)
	state := r.scan()
	_, err := r.take(t.Context(), state, "another")
	failsWith(t, err, "PERMISSION_DENIED", "not a run of this route")

	r.cutAfter = 100 << 10 // less than a frame, so that no stream brings any of the file
	_, err = r.take(t.Context(), state, "run")
	failsWith(t, err, "TRANSFER_INTERRUPTED", "the stream ended")
	if records := testkit.Must(snapshot.NewReader(r.backup.Root, "").Records()); len(records) > 0 {
		t.Errorf("%+v", records[0])
	}
}

// FuzzOriginFrames gives both ends any bytes. The source gets only batches of one kind, and the target only rising data of its file.
func FuzzOriginFrames(f *testing.F) {
	f.Add(slices.Concat(appendWant(nil, 1, snapshot.Wanted{Path: "a", Size: 3}, 0), frame(kindGo, 0, 0, "")))
	f.Add(slices.Concat(frame(kindBegin, 1, 3, ""), frame(kindData, 1, 2, "abc"), frame(kindEnd, 1, 0, "")))
	f.Fuzz(func(t *testing.T, data []byte) {
		reading := func() *link { return &link{frames: frames{r: bytes.NewReader(data)}} }
		o, batches := &outbox{link: reading(), credit: credit{more: make(chan struct{})}}, make(chan batch, 1)
		if _ = o.listenForBatches(batches); len(batches) > 0 {
			if b := <-batches; b.pages != nil && b.files != nil {
				t.Errorf("%+v", b)
			}
		}
		r := &response{Origin: &Origin{in: &inbox{link: reading()}, buf: make([]byte, maxData)}}
		for end := int64(0); !r.ended; {
			h, body, err := r.read()
			if err != nil {
				return
			}
			if h.file != 1 || len(body) > 0 && h.offset < end {
				t.Fatalf("%+v after byte %d", h, end)
			}
			end = r.at
		}
	})
}
