package e2e

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/transport/api/shape"
)

// otherMinor makes a daemon state another minor version, and otherwise send all that it has, as the releases up to 0.5.0 do.
type otherMinor struct {
	daemon.Dialer
	daemon.Conn
	minor uint32
}

func (o otherMinor) Dial(ctx context.Context) (daemon.Conn, error) {
	c, err := o.Dialer.Dial(ctx)
	return otherMinor{Conn: c, minor: o.minor}, err
}

func (o otherMinor) Register(ctx context.Context, e *pb.Envelope) (*pb.Envelope, error) {
	e.Version.Minor, e.GetRegisterRequest().ProtocolVersion.Minor = o.minor, o.minor
	return o.Conn.Register(ctx, e)
}

func (o otherMinor) Send(ctx context.Context, e *pb.Envelope, lane daemon.Lane) error {
	e.Version.Minor = o.minor
	return o.Conn.Send(ctx, e, lane)
}

// speaks restarts the daemon with another minor version, and returns what restarts it with the server's.
func (m *machine) speaks(minor uint32) (upgrade func()) {
	restart := func(d daemon.Dialer) {
		m.Stop()
		m.Options.Dialer = d
		m.Start()
	}
	own := m.Options.Dialer
	restart(otherMinor{Dialer: own, minor: minor})
	return func() { restart(own) }
}

func TestADaemonOfAnotherVersionGetsNoJobUntilTheUpgrade(t *testing.T) {
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	r.nas.Put("content", "films/a", noise(1, 1000))
	request := r.transfer("films", nil)
	for minor, advice := range map[uint32]string{archive.Minor - 1: "upgrade it", archive.Minor + 1: "upgrade the server"} {
		upgrade := r.vault.speaks(minor)
		var d shape.Daemon
		if r.Do("GET", "/daemons/"+r.vault.ID.String(), nil, 200, &d); d.State != "offline" || !d.Attached || !strings.HasSuffix(d.Mismatch, advice) {
			t.Errorf("minor %d: %+v", minor, d)
		}
		if _, body := r.Admin("POST", "/job-previews?wait=10", request); !strings.Contains(string(body), advice) {
			t.Errorf("minor %d: the preview is %s", minor, body)
		}
		upgrade()
	}
	r.await(r.startJob(r.preview(request)).ID, "completed")
}

func TestAJobOfAnOlderDaemonCanBeCancelled(t *testing.T) {
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	r.nas.Put("content", "films/a", noise(1, 1000))
	staging := r.nas.hold("stage: before the manifest")
	j := r.run("films", nil)
	staging.await()
	upgrade := r.vault.speaks(archive.Minor - 1)
	staging.release()
	r.await(j.ID, "waiting")
	r.Do("POST", "/jobs/"+j.ID+"/cancel", nil, 200, nil)
	upgrade()
	r.await(j.ID, "cancelled")
	r.clean()
	if _, err := os.Lstat(r.vault.Path("content", "films")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the target has a copy: %v", err)
	}
	if got, err := os.ReadFile(r.nas.Path("content", "films/a")); !bytes.Equal(got, noise(1, 1000)) {
		t.Errorf("the source has changed: %v", err)
	}
}

func TestABackupIsAtRiskUntilItsDaemonIsUpgraded(t *testing.T) {
	r := newBackupRig(t)
	docs := r.folder("desk", "/home/Documents")
	docs.Put("content", "2025/letter", []byte("text"))
	docs.Start()
	r.add(docs, true)
	r.are(verified)
	upgrade := docs.speaks(archive.Minor - 1)
	r.are("at_risk: " + archive.Mismatch(docs.Name, archive.Minor-1, archive.Minor))
	upgrade()
	r.are(verified)
}
