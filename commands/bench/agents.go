package bench

import (
	"context"
	"fmt"
	"time"

	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

// AgentOptions shape the load of task-queue agents.
type AgentOptions struct {
	Transport     string // ws or longpoll
	Duration      time.Duration
	Batch, Window int
	Commands      int
}

// IngestResult is what the ingest measured.
type IngestResult struct {
	Acked     int64     `json:"acked_events"`
	Accepted  int64     `json:"new_events"`
	Seconds   float64   `json:"seconds"`
	PerSecond float64   `json:"acked_events_per_second"`
	Latency   Quantiles `json:"send_to_ack"`
}

// Ingest has all agents send events for the duration.
func (b *AgentOptions) Ingest(ctx context.Context, configs []agentclient.Config) (IngestResult, error) {
	load := agentclient.Load{Batch: b.Batch, Window: b.Window, Data: agentclient.DefaultData, Engine: "celery"}
	sessions := make([]Session, len(configs))
	for i, cfg := range configs {
		s, err := b.Open(ctx, cfg)
		if err != nil {
			return IngestResult{}, fmt.Errorf("connect agent %d: %w", i+1, err)
		}
		sessions[i] = s
	}
	rec := agentclient.NewRecorder()
	timed, cancel := context.WithTimeout(ctx, b.Duration)
	defer cancel()
	start := time.Now()
	errs := make(chan error, len(sessions))
	for _, s := range sessions {
		go func() { errs <- s.run(timed, load, rec) }()
	}
	var failed error
	for range sessions {
		if err := <-errs; err != nil && failed == nil {
			failed = err
			cancel()
		}
	}
	took := time.Since(start).Seconds()
	if failed != nil {
		return IngestResult{}, fmt.Errorf("ingest: %w", failed)
	}
	acked := rec.Acked.Load()
	return IngestResult{Acked: acked, Accepted: rec.Accepted.Load(), Seconds: took, PerSecond: float64(acked) / took,
		Latency: QuantilesOf(rec.Waited())}, nil
}

// Session is one connected agent of either transport.
type Session struct {
	WS *agentclient.WS
	LP *agentclient.LP
}

func (s Session) run(ctx context.Context, load agentclient.Load, rec *agentclient.Recorder) error {
	if s.WS != nil {
		return load.RunWS(ctx, s.WS, rec)
	}
	return load.RunLP(ctx, s.LP, rec)
}

// Open connects one agent.
func (b *AgentOptions) Open(ctx context.Context, cfg agentclient.Config) (s Session, err error) {
	if b.Transport == "ws" {
		s.WS, err = agentclient.DialWS(ctx, cfg)
	} else {
		if s.LP, err = agentclient.OpenLP(ctx, cfg); err == nil {
			// Polls do not count as liveness, and commands for an agent that is not online are not counted as accepted.
			_, err = s.LP.Upload(ctx, agentclient.Outgoing{Type: agentwire.TypeHeartbeat, ID: "hb_1", Payload: []byte(agentclient.Heartbeat)})
		}
	}
	return s, err
}
