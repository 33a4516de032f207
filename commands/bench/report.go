package bench

import (
	"fmt"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"signalbox/transport/sim/agentclient"
	"signalbox/transport/sim/archivesim"
)

// Quantiles is a latency distribution in milliseconds.
type Quantiles struct {
	P50 float64 `json:"p50_ms"`
	P90 float64 `json:"p90_ms"`
	P99 float64 `json:"p99_ms"`
	Max float64 `json:"max_ms"`
}

func QuantilesOf(h *hdrhistogram.Histogram) Quantiles {
	ms := func(us int64) float64 { return float64(us) / 1000 }
	return Quantiles{P50: ms(h.ValueAtQuantile(50)), P90: ms(h.ValueAtQuantile(90)), P99: ms(h.ValueAtQuantile(99)), Max: ms(h.Max())}
}

func (q Quantiles) String() string {
	return fmt.Sprintf("p50 %.2f ms, p90 %.2f ms, p99 %.2f ms, max %.2f ms", q.P50, q.P90, q.P99, q.Max)
}

// histogram is one that many may record to.
type histogram struct {
	mu sync.Mutex
	h  *hdrhistogram.Histogram
}

func (h *histogram) record(d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.h == nil {
		h.h = agentclient.NewHistogram()
	}
	_ = h.h.RecordValue(min(max(d.Microseconds(), 1), h.h.HighestTrackableValue()))
}

func (h *histogram) mergeInto(all *hdrhistogram.Histogram) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.h != nil {
		all.Merge(h.h)
	}
}

func (h *histogram) quantiles() Quantiles {
	all := archivesim.NewHistogram()
	h.mergeInto(all)
	return QuantilesOf(all)
}

// RoomLoadResult is what the senders and receivers measured.
type RoomLoadResult struct {
	Posts struct {
		Stored    int64     `json:"stored"`
		Seconds   float64   `json:"seconds"`
		PerSecond float64   `json:"per_second"`
		ToAck     Quantiles `json:"post_to_ack"`
	} `json:"posts"`
	Deliveries struct {
		Received  int64     `json:"received"`
		Seconds   float64   `json:"seconds"`
		PerSecond float64   `json:"per_second"`
		ToReceipt Quantiles `json:"post_to_receipt"`
	} `json:"deliveries"`
}

// StormResult is one storm: from the first that comes back until the last has all it missed.
type StormResult struct {
	Receivers int       `json:"receivers"`
	Received  int64     `json:"received"`
	Seconds   float64   `json:"seconds"`
	PerSecond float64   `json:"per_second"`
	Each      Quantiles `json:"dial_to_caught_up"`
}

// RoomTrouble counts what must not happen.
type RoomTrouble struct {
	Gaps       int64 `json:"gaps"`
	Missing    int64 `json:"missing"`
	OutOfOrder int64 `json:"out_of_order"`
	// Broken streams are no fault of delivery: their clients came back for the rest.
	Broken int64 `json:"broken_streams"`
}

// Err is nil if every message arrived once and in order.
func (t RoomTrouble) Err() error {
	if t.Gaps+t.Missing+t.OutOfOrder == 0 {
		return nil
	}
	return fmt.Errorf("%d gaps, %d deliveries missing, %d out of order", t.Gaps, t.Missing, t.OutOfOrder)
}

// Rate is how much of something was done in a time.
type Rate struct {
	Count     int64   `json:"count"`
	Seconds   float64 `json:"seconds"`
	PerSecond float64 `json:"per_second"`
}

func rateOf(n int64, took time.Duration) Rate {
	return Rate{n, took.Seconds(), float64(n) / max(took.Seconds(), 1e-9)}
}

// DaemonsReport is what a run measured; what was skipped is nil.
type DaemonsReport struct {
	Registrations *RegistrationsResult
	Resources     *Rate
	TreeFiles     *Rate
	Jobs          *JobsResult
	Commands      *CommandsRate
	Events        *EventsRate
	Ceilings      *Ceilings
	Trouble       int64
}

type RegistrationsResult struct {
	Rate
	Each Quantiles `json:"dial_to_registered"`
}

type JobsResult struct {
	Rate
	Preview Quantiles `json:"preview"`
	Run     Quantiles `json:"start_to_closed"`
}

type CommandsRate struct {
	Rate
	Stored Quantiles `json:"commit_to_stored_answer"`
	Step   Quantiles `json:"step_to_step"`
}

type EventsRate struct {
	Rate
	ToAck Quantiles `json:"send_to_ack"`
}
