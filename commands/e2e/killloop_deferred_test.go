package e2e

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

// TestKillLoopWithSharedCommits kills a server whose only writes are deferred events. In TestKillLoop, commands flush those at once.
func TestKillLoopWithSharedCommits(t *testing.T) {
	p := newProcess(t, buildBinary(t))
	p.args = []string{"--agent-rate-limits=false", "--agent-commit-delay=20ms", "--metrics-listen=127.0.0.1:0"}
	p.start()
	led := newLedger()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var clients sync.WaitGroup
	for _, name := range []string{"a", "b", "c"} {
		a := &killAgent{p: p, led: led, cfg: p.mint(name).cfg, name: name}
		clients.Go(func() {
			for ; ctx.Err() == nil; a.pause(ctx) {
				a.trickle(ctx)
			}
		})
	}
	for range fewerKills(t) {
		testkit.Eventually(t, "events are deferred", func() bool { return p.deferredWrites() >= 20 })
		p.kill(rand.N(50 * time.Millisecond))
		p.start()
	}
	cancel()
	clients.Wait()
	p.stop()
	t.Log(led)
	db := testkit.Must(sql.Open("sqlite", "file:"+filepath.Join(p.dir, "signalbox.db")+"?mode=ro"))
	defer db.Close()
	checkEvents(t, db, led)
}

func (p *process) deferredWrites() (n int) {
	var addresses map[string]string
	testkit.NoError(p.t, json.Unmarshal(testkit.Must(os.ReadFile(filepath.Join(p.dir, "addresses.json"))), &addresses))
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp := testkit.Must(client.Get("http://" + addresses["metrics"] + "/metrics"))
	defer resp.Body.Close()
	_, count, _ := strings.Cut(string(testkit.Must(io.ReadAll(resp.Body))), `{op="deferred frames",result="ok"}`)
	_, _ = fmt.Sscan(count, &n)
	return n
}

// trickle sends its buffer, and then one event after another without waiting, until the connection ends.
func (a *killAgent) trickle(ctx context.Context) {
	ws, err := agentclient.DialWS(ctx, a.cfg)
	if err != nil {
		return
	}
	var buffer sync.Mutex
	var reader sync.WaitGroup
	defer reader.Wait()
	defer ws.Abort()
	reader.Go(func() {
		receiveAcks(ws, func(id string) {
			buffer.Lock()
			defer buffer.Unlock()
			a.ack(id)
		})
	})
	for sent := map[string]bool{}; err == nil && ctx.Err() == nil; a.pause(ctx) {
		buffer.Lock()
		a.fill(len(a.pending) + 1)
		for id, e := range a.pending {
			if !sent[id] {
				sent[id] = true
				err = ws.Send(agentwire.TypeEventBatch, id, agentclient.AppendEventBatch(nil, []agentclient.Event{e}))
			}
		}
		buffer.Unlock()
	}
}

// receiveAcks reads until the connection ends.
func receiveAcks(ws *agentclient.WS, acked func(id string)) {
	for {
		f, err := ws.Receive()
		if err != nil {
			return
		}
		acked(agentclient.ReadAck(&f).ID)
		f.Release()
	}
}
