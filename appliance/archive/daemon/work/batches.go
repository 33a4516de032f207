package work

import (
	"iter"

	"signalbox/appliance/archive/files/beneath"
)

const (
	// A batch of small files is longer, because its flushes cost more than making it again after a crash.
	longBatch      = 8 * batch
	longBatchBytes = 32 << 20
)

// batches cuts the files that a step makes into those that share two writes of the journal.
func batches[File any](files []File, size func(File) uint64) iter.Seq[[]File] {
	return func(yield func([]File) bool) {
		for len(files) > 0 {
			n, bytes := 0, uint64(0)
			for ; n < min(len(files), longBatch); n++ {
				bytes += size(files[n])
				if n >= batch && bytes > longBatchBytes {
					break
				}
			}
			if !yield(files[:n]) {
				return
			}
			files = files[n:]
		}
	}
}

// sharedFlush makes the files of a batch durable in one call, where that proves as much as a flush of each.
type sharedFlush struct{ flusher *beneath.Flusher }

// begin precedes the first write below dir, so that the flush learns of each that fails.
func (s *sharedFlush) begin(r *beneath.Root, dir string, files int) {
	s.flusher = r.FlusherFor(dir, files)
}

// covers reports that a file which is made now needs no flush of its own.
func (s *sharedFlush) covers() bool { return s.flusher != nil }

// flush must succeed before the journal has any of the files.
func (s *sharedFlush) flush() error {
	if s.flusher == nil {
		return nil
	}
	return s.flusher.Flush()
}

func (s *sharedFlush) end() {
	s.flusher.Close()
	s.flusher = nil
}
