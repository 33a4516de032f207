package e2e

import (
	"context"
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
