package arrival

import (
	"context"
	"encoding/binary"
	"path"
	"time"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/kit/clock"
)

const (
	// MaxRecord is the size of a record, however many files there are.
	MaxRecord = 4 << 10

	// What has come is flushed after so long, or so many bytes: the disk then works while more is coming.
	flushEvery = 2 * time.Second
	flushBytes = 64 << 20
)

// Run flushes and records what comes, until ctx ends or that fails.
func (d *Dir) Run(ctx context.Context, c clock.Clock) error {
	timer := c.NewTimer(flushEvery)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-d.due:
		case <-timer.C():
		}
		if err := d.flush(context.WithoutCancel(ctx)); err != nil {
			return err
		}
		timer.Reset(flushEvery)
	}
}

// Finish flushes and records the rest, also when ctx has ended. It follows Run and the last Writer. It must not follow a
// WRITE_ERROR: a second flush proves nothing.
func (d *Dir) Finish(ctx context.Context) error { return d.flush(context.WithoutCancel(ctx)) }

// Close comes last.
func (d *Dir) Close() { d.flusher.Close() }

func (d *Dir) flush(ctx context.Context) error {
	d.mu.Lock()
	dirty := d.dirty
	if len(dirty) == 0 && !d.outdated {
		d.mu.Unlock()
		return nil
	}
	record := encode(d.have) // before the flush: what is written during it is not covered
	d.dirty, d.dirtyBytes, d.outdated = map[int]int64{}, 0, false
	d.flushed = [2]map[int]int64{dirty, d.flushed[0]}
	select {
	case <-d.due:
	default:
	}
	d.mu.Unlock()
	if err := d.sync(dirty); err != nil {
		return err
	}
	return d.o.Keep(ctx, record)
}

func (d *Dir) sync(files map[int]int64) error {
	if d.flusher != nil && len(files) >= beneath.ManyFiles {
		return d.flusher.Flush()
	}
	for i := range files {
		if err := syncFile(d.o.Root, d.name(i)); err != nil {
			return err
		}
	}
	for _, sub := range []string{layout.Payload, d.aux} {
		if _, err := d.o.Root.SyncDir(path.Join(d.o.Dir, sub)); err != nil {
			return err
		}
	}
	return nil
}

func syncFile(root *beneath.Root, name string) error {
	f, err := root.OpenWrite(name)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}

// encode writes runs of files as varints: so many whole ones, then so many that have the same offset, then that offset.
// Files come about in order, so there are few runs. Those that do not fit are left out, as if nothing of them had come.
func encode(have []int64) (record []byte) {
	for i := 0; i < len(have) && len(record) <= MaxRecord-3*binary.MaxVarintLen64; {
		start := i
		for i < len(have) && have[i] == whole {
			i++
		}
		end, offset := i, int64(0)
		for i < len(have) && have[i] != whole && have[i] == have[end] {
			offset = have[i]
			i++
		}
		for _, n := range []int64{int64(end - start), int64(i - end), offset} {
			record = binary.AppendUvarint(record, uint64(n))
		}
	}
	return record
}

// decode reads a record of so many files. One that is none says nothing.
func decode(record []byte, files int) []int64 {
	have := make([]int64, 0, files)
	for len(record) > 0 {
		var run [3]uint64
		for k := range run {
			v, n := binary.Uvarint(record)
			if n <= 0 || v >= 1<<63 {
				return make([]int64, files)
			}
			run[k], record = v, record[n:]
		}
		if run[0]+run[1] > uint64(files-len(have)) {
			return make([]int64, files)
		}
		for range run[0] {
			have = append(have, whole)
		}
		for range run[1] {
			have = append(have, int64(run[2]))
		}
	}
	return have[:files]
}
