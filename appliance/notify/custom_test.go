package notify_test

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/notify"
)

func TestSend(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	ops := g.channel("ops")
	for _, c := range [][3]string{{"", " \n", "text"}, {"", strings.Repeat("é", 10001), "text"}, {"", "a\x00b", "text"},
		{"a\r\nBcc: b", "x", "subject"}, {strings.Repeat("s", 201), "x", "subject"}} {
		if _, err := g.s.Send(ctx, root, g.project, ops.ID, c[0], c[1]); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%.20q: %v", c, err)
		}
	}
	n, err := g.s.Send(ctx, root, g.project, ops.ID, "backup", "done\n3 GB")
	g.must(err)
	if n, err := g.s.Await(ctx, n, 0); err != nil || n.State != notify.Pending {
		t.Errorf("before anything is sent: %s, %v", n.State, err)
	}
	g.restart()
	g.run(g.s.Run)
	if n, err := g.s.Await(ctx, n, time.Hour); err != nil || n.State != notify.Delivered {
		t.Errorf("after a restart: %s, %v", n.State, err)
	}
	got := g.out.await(1)
	if m := got[0]; len(got) != 1 || m.Subject != "[one] backup" || m.Text != "backup\n\ndone\n3 GB" || bodyOf(t, m.Message)["type"] != "custom" {
		t.Errorf("sent %+v", got)
	}
}

func TestSendToAFullOutbox(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	full, other := g.channel("full"), g.channel("other")
	var refused atomic.Int32
	var senders sync.WaitGroup
	for range 1003 {
		senders.Go(func() {
			_, err := g.s.Send(ctx, root, g.project, full.ID, "", "x")
			if fault.Is(err, fault.Conflict) && strings.Contains(err.Error(), "1000 messages wait for channel full") {
				refused.Add(1)
			} else if err != nil {
				t.Error(err)
			}
		})
	}
	senders.Wait()
	if dead := g.outbox(notify.Filter{State: notify.Dead}); refused.Load() != 3 || len(dead) != 0 {
		t.Errorf("%d refused and %d dead, want 3 and 0", refused.Load(), len(dead))
	}
	_, err := g.s.Send(ctx, root, g.project, other.ID, "", "x")
	g.must(err)
}
