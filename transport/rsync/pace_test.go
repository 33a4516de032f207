package rsync

import (
	"bytes"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/kit/clock"
)

func TestRunsShareALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rate = 16 << 10
		route, content, start := copyfile.NewBucket(clock.System(), rate), strings.Repeat("0123", rate), time.Now()
		var runs sync.WaitGroup
		for range 3 {
			runs.Go(func() {
				var got bytes.Buffer
				if pass(t.Context(), &got, strings.NewReader(content), copyfile.All(route, nil)); got.String() != content {
					t.Errorf("%d bytes came, or others", got.Len())
				}
			})
		}
		runs.Wait()
		if took := time.Since(start); took < 11900*time.Millisecond || took > 12*time.Second {
			t.Errorf("three times four seconds' worth took %v", took)
		}
	})
}

func TestAPacedLoginNamesTheServerThatIsAway(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	// The port of a connection's near end is ours, and nothing listens there.
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, _, err = paced(t.Context(), &pb.RsyncEndpoint{Host: "127.0.0.1", Port: uint32(c.LocalAddr().(*net.TCPAddr).Port)}, nil)
	if d := backend.Detail(err); d.GetCode() != pb.ErrorCode_ERROR_CODE_UNAVAILABLE || !strings.Contains(d.GetMessage(), "ssh server at "+c.LocalAddr().String()) {
		t.Error(err)
	}
}
