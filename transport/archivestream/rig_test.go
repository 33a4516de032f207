package archivestream

import (
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon/work"
	"signalbox/appliance/archive/files/arrival"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
)

const (
	jobID  = "11111111-1111-4111-8111-111111111111"
	jobDir = jobID + "-1"
)

var must = testkit.NoError

// rig is a source and a target on a network in memory, in which "source" and "target" are their addresses.
type rig struct {
	t              testing.TB
	route          *pb.Route
	source, target *Node
	outbox         *beneath.Root
	// answer takes the place of the source's part after hello; nil: the real one.
	answer func(l *link)
}

func newRoot(t testing.TB) *beneath.Root {
	needs.Linux(t)
	root, err := beneath.Open(t.TempDir(), beneath.Options{})
	must(t, err)
	t.Cleanup(func() { _ = root.Close() })
	_, err = root.MkdirAll("jobs/"+jobDir+"/payload", 0o700)
	must(t, err)
	return root
}

func newRig(t testing.TB) *rig {
	r := &rig{t: t, route: &pb.Route{RouteId: "route", Source: &pb.RouteEndpoint{}, Target: &pb.RouteEndpoint{}}, outbox: newRoot(t)}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	dial := func(soon context.Context, address string) (net.Conn, error) {
		n := map[string]*Node{"source": r.source, "target": r.target}[address]
		if n == nil {
			<-soon.Done()
			return nil, soon.Err()
		}
		near, far := net.Pipe()
		l, answer := n.newLink(ctx, far), r.answer
		running.Go(func() {
			if answer == nil {
				n.accept(l)
			} else if _, _, err := n.admit(l); err == nil {
				defer l.close(errClosed)
				_ = l.send(header{kind: kindOK}.append(nil))
				answer(l)
			}
		})
		return near, nil
	}
	node := func(end *pb.RouteEndpoint, side pb.ParticipantRole, address string) *Node {
		public, key, err := ed25519.GenerateKey(nil)
		must(t, err)
		end.Endpoint = &pb.RouteEndpoint_Peer{Peer: &pb.PeerEndpoint{PublicKey: hex.EncodeToString(public), Addresses: []string{"nowhere", address}}}
		n, err := New(Options{Key: key, Dial: dial,
			Route: func(_ context.Context, id string) (*pb.Route, pb.ParticipantRole, error) {
				if id != r.route.RouteId {
					return nil, 0, errors.New("no such route")
				}
				return r.route, side, nil
			},
			Allow: func(_ context.Context, _, job string) (*beneath.Root, error) {
				if job != "" && job != jobID {
					return nil, backend.Fail("PERMISSION_DENIED", "not a job of this route")
				}
				return r.outbox, nil
			}})
		must(t, err)
		return n
	}
	r.source, r.target = node(r.route.Source, source, "source"), node(r.route.Target, target, "target")
	r.put(beneath.ControlDir+"/route-route.probe", "nonce")
	return r
}

func (r *rig) put(name, content string) {
	file := filepath.Join(r.outbox.Dir(), name)
	must(r.t, errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(content), 0o600)))
}

func (r *rig) direct() *Way { return r.target.Way(pb.RouteWay_ROUTE_WAY_TARGET_DIALS) }

// receiving is an empty job directory that lacks files of these sizes.
func receiving(t testing.TB, sizes ...int64) *arrival.Dir {
	o := arrival.Options{Root: newRoot(t), Dir: "jobs/" + jobDir, Keep: func(context.Context, []byte) error { return nil }, Progress: func(int, int64, int64) {}}
	for i, n := range sizes {
		o.Files = append(o.Files, arrival.File{Name: fmt.Sprintf("payload/%d", i), Bytes: n, Data: n})
	}
	dir, err := arrival.Open(context.Background(), o)
	must(t, err)
	t.Cleanup(dir.Close)
	return dir
}

func (r *rig) carry(ctx context.Context, dir *arrival.Dir, limits ...*copyfile.Bucket) error {
	_, err := r.direct().Carry(ctx, &work.Delivery{Route: r.route, JobDir: jobDir, Limits: limits,
		Begin: func(work.ReadFunc) (*arrival.Dir, error) { return dir, nil }})
	return err
}

// failsWith holds an error to a code and a part of its message.
func failsWith(t testing.TB, err error, code, text string) {
	t.Helper()
	if d := backend.Detail(err); err == nil || d.Code.String() != "ERROR_CODE_"+code || !strings.Contains(d.Message, text) {
		t.Errorf("got %v (%v), want %s with %q", err, d.Code, code, text)
	}
}
