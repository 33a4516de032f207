package verify

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
)

// Run reads the content and returns what it found. Bad content is a finding, not an error: see Result.Err. An error is
// the end of ctx, or a file that could not be opened or read (READ_ERROR and the like, naming it; it is not tried again,
// archive 9 row 42); the result is then nil.
func Run(ctx context.Context, c Content, open Opener, o Options) (*Result, error) {
	if c.Torrent != nil && c.Files != nil {
		return nil, fault.New(fault.Internal, "verify: a torrent and a list of files are given")
	}
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	if o.BufferBytes <= 0 {
		o.BufferBytes = defaultBuffer
	}
	r := &run{content: c, open: open, options: o, result: &Result{Files: make([]FileResult, c.count()), FirstBad: -1},
		free: make(chan *buffer, Buffers), inodes: map[beneath.Stat]int{}, sameAs: map[int]int{}}
	if t := c.Torrent; t != nil {
		if t.HasV1 {
			r.v1 = make([]torrent.PieceState, t.Pieces)
		}
		if t.HasV2 {
			r.v2 = make([]torrent.PieceState, t.Pieces)
		}
	}
	for i := range r.result.Files {
		if c.asked(i) {
			r.progress.TotalFiles++
			r.progress.TotalBytes += c.bytes(i)
			r.bufferBytes = max(r.bufferBytes, min(c.bytes(i), int64(o.BufferBytes))) // no more than the largest file needs
		}
	}
	if err := r.readAll(ctx); err != nil {
		return nil, err
	}
	r.shareReadings()
	r.conclude()
	return r.result, nil
}

type run struct {
	content  Content
	open     Opener
	options  Options
	result   *Result
	v1, v2   []torrent.PieceState
	stages   []stage
	progress Progress
	foundBad atomic.Bool

	free        chan *buffer
	buffers     int // made so far; most files are read in one go
	bufferBytes int64

	inodes map[beneath.Stat]int // files with several names, and the name that is read
	sameAs map[int]int          // the other names, and that one
}

// buffer is bytes on their way through the hashes; the last one to be done with it gives it back.
type buffer struct {
	b     []byte
	users atomic.Int32
}

func (r *run) takeBuffer() *buffer {
	if len(r.free) > 0 || r.buffers == Buffers {
		return <-r.free
	}
	r.buffers++
	return &buffer{b: make([]byte, r.bufferBytes)}
}

// part is a stretch of one file: read bytes, zeros of padding, or a gap.
type part struct {
	file  int
	buf   *buffer // nil for zeros and gaps
	n     int64
	zeros bool
	gap   torrent.PieceState // of a stretch that is not there; Unchecked: it is
	first bool               // begins the file
	last  bool               // ends it
	whole bool               // with last: the file was read in full, its digest counts
}

// stage is one hash with its queue.
type stage struct {
	queue chan part
	take  func(part)
}

func (r *run) send(p part) {
	if p.buf != nil {
		p.buf.users.Store(int32(len(r.stages)))
	}
	for _, st := range r.stages {
		st.queue <- p
	}
}

// readAll reads the files in order, while each hash runs in a goroutine of its own.
func (r *run) readAll(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	r.stages = r.newStages()
	for _, st := range r.stages {
		defer close(st.queue)
		wg.Go(func() {
			for p := range st.queue {
				st.take(p)
				if p.buf != nil && p.buf.users.Add(-1) == 0 {
					r.free <- p.buf
				}
			}
		})
	}
	for i := range r.result.Files {
		if ctx.Err() != nil || r.options.StopAtFirstBad && r.foundBad.Load() {
			break
		}
		if !r.content.asked(i) {
			r.pass(i)
			continue
		}
		if err := r.file(ctx, i); err != nil {
			if !r.options.PassUnreadable || r.content.Torrent != nil || !IsUnreadable(err) {
				return err
			}
			r.result.Files[i].Err = err
			r.blame(i, Unreadable)
		}
		r.advance(0, 0, 1)
	}
	return context.Cause(ctx)
}

// pass goes over a file that is not read.
func (r *run) pass(i int) {
	p := part{file: i, n: r.content.bytes(i), first: true, last: true, gap: torrent.Skipped}
	if t := r.content.Torrent; t != nil && t.Files[i].Kind == torrent.Padding {
		p.gap, p.zeros = torrent.Unchecked, true
	}
	r.send(p)
}

func (r *run) file(ctx context.Context, i int) error {
	res, size := &r.result.Files[i], r.content.bytes(i)
	f, err := r.open.OpenFile(ctx, i)
	if err != nil {
		if !absent(err) {
			return readFailed(r.content.path(i), err)
		}
		r.missing(i, Absent, size)
		return nil
	}
	defer f.Close()
	res.OpenedAt = date.Machine(r.options.Clock).Now()
	if res.Stat, err = f.Stat(); err != nil {
		return readFailed(r.content.path(i), err)
	}
	if res.Stat.Size > size {
		// None of it counts: what lies here is not a beginning of the file.
		r.missing(i, SizeDiffers, size)
		return nil
	}
	if r.readAlready(i) {
		r.advance(size, 0, 0)
		return nil
	}
	done, err := r.bytes(ctx, i, f, min(size, res.Stat.Size), size)
	if err != nil {
		return err
	}
	after, err := f.Stat()
	if err != nil {
		return readFailed(r.content.path(i), err)
	}
	switch {
	case !after.Unchanged(res.Stat) || done < res.Stat.Size:
		r.blame(i, Changed)
	case done < size:
		r.blame(i, SizeDiffers)
	}
	return nil
}

// bytes reads the first have bytes of a file of size bytes and returns how many there were.
func (r *run) bytes(ctx context.Context, i int, f File, have, size int64) (done int64, err error) {
	first := true
	for done < have {
		if err := context.Cause(ctx); err != nil {
			return done, err
		}
		buf := r.takeBuffer()
		n, err := f.ReadAt(buf.b[:min(int64(len(buf.b)), have-done)], done)
		if n == 0 && err == nil {
			err = io.ErrNoProgress
		}
		if err != nil && err != io.EOF {
			r.free <- buf
			return done, readFailed(r.content.path(i), err)
		}
		done += int64(n)
		if n == 0 {
			r.free <- buf
			break
		}
		last := done == size
		r.send(part{file: i, buf: buf, n: int64(n), first: first, last: last, whole: last})
		first = false
		r.advance(int64(n), int64(n), 0)
		if err := r.pace(ctx, int64(n)); err != nil {
			return done, err
		}
	}
	if done < size || size == 0 {
		r.send(part{file: i, n: size - done, gap: torrent.Bad, first: first, last: true, whole: size == 0})
		r.advance(size-done, 0, 0)
	}
	return done, nil
}

// missing records that none of the file can be used.
func (r *run) missing(i int, s State, size int64) {
	r.blame(i, s)
	r.send(part{file: i, n: size, gap: torrent.Bad, first: true, last: true})
	r.advance(size, 0, 0)
}

func (r *run) blame(i int, s State) {
	r.result.Files[i].State = s
	r.foundBad.Store(true)
}

func (r *run) advance(bytes, read int64, files int) {
	r.result.BytesRead += read
	r.progress.Bytes += bytes
	r.progress.Files += files
	if r.options.Progress != nil {
		r.options.Progress(r.progress)
	}
}

// pace blocks until n more bytes are within the rate.
func (r *run) pace(ctx context.Context, n int64) error {
	o := r.options
	if o.BytesPerSecond <= 0 {
		return nil
	}
	if !loop.Sleep(ctx, o.Clock, time.Duration(float64(n)/float64(o.BytesPerSecond)*float64(time.Second))) {
		return context.Cause(ctx)
	}
	return nil
}
