package bench

import (
	"os"
	"path/filepath"
	"time"

	"signalbox/transport/sim/agentclient"
)

// Ceilings are what the disk can do with the same bytes.
type Ceilings struct {
	Sync    Quantiles `json:"sync"`
	Entries float64   `json:"entries_per_second"`
	Events  float64   `json:"events_per_second"`
}

// ceilingFor is how long each ceiling is measured.
const ceilingFor = time.Second

// chunkEntries is how many entries a chunk has by default.
const chunkEntries = 500

// EventsTogether is how many events can at most share a commit: those of one connection are taken one after the other.
func (b *DaemonOptions) EventsTogether() int { return min(b.Jobs*b.Window, b.Daemons) }

// Ceilings measures raw appends to a file in dir, with entries and events of the given sizes.
func (b *DaemonOptions) Ceilings(dir string, entryBytes, eventBytes int64) (*Ceilings, error) {
	c := &Ceilings{}
	f, err := os.Create(filepath.Join(dir, "ceiling"))
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	if _, c.Sync, err = rawAppends(f, 4096); err != nil {
		return nil, err
	}
	if entryBytes > 0 {
		syncs, _, err := rawAppends(f, entryBytes*chunkEntries*int64(b.Daemons))
		if err != nil {
			return nil, err
		}
		c.Entries = syncs * chunkEntries * float64(b.Daemons)
	}
	if eventBytes > 0 {
		together := int64(b.EventsTogether())
		syncs, _, err := rawAppends(f, eventBytes*together)
		if err != nil {
			return nil, err
		}
		c.Events = syncs * float64(together)
	}
	return c, nil
}

// rawAppends appends so many bytes and has them on the disk, again and again, and returns how often in a second.
func rawAppends(f *os.File, bytes int64) (perSecond float64, each Quantiles, err error) {
	record := make([]byte, bytes)
	for i := range record {
		record[i] = byte(i * 31)
	}
	h := agentclient.NewHistogram()
	n, begun := 0, time.Now()
	for time.Since(begun) < ceilingFor {
		at := time.Now()
		if _, err := f.Write(record); err != nil {
			return 0, each, err
		}
		if err := f.Sync(); err != nil {
			return 0, each, err
		}
		_ = h.RecordValue(min(max(time.Since(at).Microseconds(), 1), h.HighestTrackableValue()))
		n++
	}
	return float64(n) / time.Since(begun).Seconds(), QuantilesOf(h), f.Truncate(0)
}
