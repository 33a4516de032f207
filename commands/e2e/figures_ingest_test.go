package e2e

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/bench"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
	simshop "signalbox/transport/sim/shop"
)

// BenchmarkServeQuietFleet is all that the server writes for five tasks a second. Eight connections send each event in a frame of
// its own, at random times and without waiting. With -benchtime 10x it runs for ten minutes, and so includes packing.
func BenchmarkServeQuietFleet(b *testing.B) {
	p := figureProcess(b)
	cfg := p.mint("agent").cfg
	var fleet []*agentclient.WS
	for i := range 8 {
		cfg.WorkerID = fmt.Sprint("w", i)
		ws := testkit.Must(agentclient.DialWS(b.Context(), cfg))
		defer ws.Close()
		go receiveAcks(ws, func(string) {})
		fleet = append(fleet, ws)
	}
	var sent uint64
	runTasks := func(n int) {
		for range n {
			id, ws := uuid.NewString(), fleet[rand.IntN(len(fleet))]
			for _, kind := range []string{"task.received", "task.started", "task.succeeded"} {
				<-time.After(time.Duration(rand.ExpFloat64() * float64(time.Second) / 15))
				sent++
				payload := agentclient.AppendEventBatch(nil, []agentclient.Event{{ID: uuid.New(), Kind: kind, Engine: "celery",
					TaskID: id, OccurredAt: time.Now().UTC(), Data: agentclient.DefaultData}})
				testkit.NoError(b, ws.Send(agentwire.TypeEventBatch, agentclient.BatchID(sent), payload))
			}
			if rand.IntN(50) < len(fleet) { // each connection about every 10 s
				testkit.NoError(b, ws.SendJSON(agentwire.TypeHeartbeat, "hb", agentclient.Heartbeat))
			}
		}
	}
	runTasks(300) // the server learns that nobody waits
	events, bytes := sent, writtenBy(b, p.cmd.Process.Pid)
	for b.Loop() {
		runTasks(300)
	}
	bytes = writtenBy(b, p.cmd.Process.Pid) - bytes
	b.ReportMetric(bytes/float64(sent-events), "written_B/event")
	b.ReportMetric(bytes/1e9/b.Elapsed().Hours()*24, "written_GB/day")
	b.ReportMetric(0, "ns/op")
}

// BenchmarkServeIdleFleet is all that the server writes for ten agents that have no tasks. Like the published agent, each sends a
// heartbeat and a status every ten seconds. A turn is a minute.
func BenchmarkServeIdleFleet(b *testing.B) {
	p := figureProcess(b)
	var fleet []*agentclient.WS
	for i := range 10 {
		cfg := p.mint(fmt.Sprint("agent-", i)).cfg
		cfg.WorkerID = fmt.Sprint("w", i)
		ws := testkit.Must(agentclient.DialWS(b.Context(), cfg))
		defer ws.Close()
		go receiveAcks(ws, func(string) {})
		fleet = append(fleet, ws)
	}
	began := time.Now()
	beat := func(rounds int) {
		for n := range rounds * len(fleet) {
			<-time.After(10 * time.Second / time.Duration(len(fleet)))
			i := n % len(fleet)
			worker := simshop.Worker{Name: fmt.Sprint("celery@host-", i), Queues: []string{"celery"}, PID: 100 + i, Pool: 4}
			heartbeat := testkit.Must(json.Marshal(map[string]any{"adapter_health": simshop.Health(nil, []simshop.Worker{worker})}))
			status := fmt.Sprintf(`{"buffer_depth":0,"current_session_age_seconds":%d}`, int(time.Since(began).Seconds()))
			testkit.NoError(b, fleet[i].SendJSON(agentwire.TypeHeartbeat, "hb", string(heartbeat)))
			testkit.NoError(b, fleet[i].SendJSON(agentwire.TypeAgentStatus, "status", status))
		}
	}
	beat(2) // a new connection's frames share no commits
	bytes := writtenBy(b, p.cmd.Process.Pid)
	for b.Loop() {
		beat(6)
	}
	bytes = writtenBy(b, p.cmd.Process.Pid) - bytes
	b.ReportMetric(bytes/1e6/b.Elapsed().Hours()*24, "written_MB/day")
	b.ReportMetric(0, "ns/op")
}

// watchEverything gives a server the rule that makes it check every condition.
func watchEverything(b *testing.B, p *process) {
	hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	b.Cleanup(hook.Close)
	testkit.Must(p.cli("notifications", "channels", "create", "ops", "--kind", "webhook", "--url", hook.URL))
	testkit.Must(p.cli("notifications", "rules", "create", "attention", "--trigger", "needs_attention", "--channel", "ops"))
}

// BenchmarkServeIdleBesideBaseline compares the CPU time of two servers that run at once, each with ten workers that only send
// heartbeats. A turn is ten seconds.
func BenchmarkServeIdleBesideBaseline(b *testing.B) {
	baseline := os.Getenv("SIGNALBOX_BASELINE")
	if baseline == "" {
		b.Skip("SIGNALBOX_BASELINE names no binary")
	}
	var pids [2]int
	var fleet []*agentclient.WS
	for side, binary := range []string{buildBinary(b), baseline} {
		p := newProcess(b, binary)
		p.start()
		b.Cleanup(p.stop)
		watchEverything(b, p)
		pids[side] = p.cmd.Process.Pid
		cfg := p.mint("agent").cfg
		for i := range 10 {
			cfg.WorkerID = fmt.Sprint("w", i)
			ws := testkit.Must(agentclient.DialWS(b.Context(), cfg))
			defer ws.Close()
			go receiveAcks(ws, func(string) {})
			fleet = append(fleet, ws)
		}
	}
	turn := func() {
		for _, ws := range fleet {
			<-time.After(10 * time.Second / time.Duration(len(fleet)))
			testkit.NoError(b, ws.SendJSON(agentwire.TypeHeartbeat, "hb", agentclient.Heartbeat))
		}
	}
	turn()
	cpu := func(side int) float64 { return usageOf(b, pids[side]).cpu.Seconds() }
	before := [2]float64{cpu(0), cpu(1)}
	for b.Loop() {
		turn()
	}
	b.ReportMetric((cpu(0)-before[0])/(cpu(1)-before[1]), "cpu/baseline")
	b.ReportMetric(100*(cpu(0)-before[0])/b.Elapsed().Seconds(), "%core")
	b.ReportMetric(0, "ns/op")
}

// BenchmarkServeBesideBaseline compares the CPU time for an event at full load with that of the binary in SIGNALBOX_BASELINE, in
// short turns. The total also has the background work between the turns.
func BenchmarkServeBesideBaseline(b *testing.B) {
	baseline := os.Getenv("SIGNALBOX_BASELINE")
	if baseline == "" {
		b.Skip("SIGNALBOX_BASELINE names no binary")
	}
	var pids [2]int
	var agents [2][]agentclient.Config
	for side, binary := range []string{buildBinary(b), baseline} {
		p := newProcess(b, binary)
		p.args = []string{"--agent-rate-limits=false"}
		p.env = []string{"SIGNALBOX_AGENT_COMMIT_DELAY=10ms"} // so that a turn outlasts the warm-up
		p.start()
		b.Cleanup(p.stop)
		watchEverything(b, p)
		pids[side] = p.cmd.Process.Pid
		for i := range 4 {
			agents[side] = append(agents[side], p.mint(fmt.Sprint("agent-", i)).cfg)
		}
	}
	const turns = 61
	load := &bench.AgentOptions{Transport: "ws", Duration: 700 * time.Millisecond, Batch: 1, Window: 256}
	cpu := func(side int) float64 { return usageOf(b, pids[side]).cpu.Seconds() }
	var ratios []float64
	var events, cost [2]float64
	for turn := range turns {
		for _, side := range []int{turn % 2, 1 - turn%2} {
			before := cpu(side)
			acked := float64(testkit.Must(load.Ingest(b.Context(), agents[side])).Acked)
			cost[side] = (cpu(side) - before) / acked
			events[side] += acked
		}
		ratios = append(ratios, cost[0]/cost[1])
	}
	slices.Sort(ratios)
	b.ReportMetric(ratios[turns/4], "cpu/baseline_p25")
	b.ReportMetric(ratios[turns/2], "cpu/baseline_p50")
	b.ReportMetric(ratios[3*turns/4], "cpu/baseline_p75")
	b.ReportMetric(cpu(0)/events[0]/(cpu(1)/events[1]), "cpu/baseline_total")
	b.ReportMetric(0, "ns/op")
}
