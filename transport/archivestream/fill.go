package archivestream

import (
	"cmp"
	"encoding/binary"
	"sync"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon/work"
	"signalbox/appliance/archive/files/arrival"
	"signalbox/appliance/term"
)

// What may wait between the reader and the writers: pieces for each writer, and full buffers for all. Smaller pieces have
// memory of their own. The buffers hold a whole turn of the source. With less, reader and writer keep waiting for each other,
// and a processor stands idle meanwhile.
const (
	queuedPieces  = queuedBuffers
	queuedBuffers = turnBytes / maxData
	smallPiece    = 16 << 10
)

var buffers = sync.Pool{New: func() any { return new([maxData]byte) }}

// filler brings what the files of a job directory lack. One goroutine asks, one reads the answers and holds them to what was
// asked, and several write.
type filler struct {
	*inbox
	dir    *arrival.Dir
	asked  chan struct{} // a token for each file in coming
	queued chan struct{} // a token for each full buffer
	moved  bool          // something has come

	mu     sync.Mutex
	coming map[uint32]*coming
	failed error // of this machine, which counts more than what then happens to the stream
}

// coming is a file that was asked for. The source names it by its number and nothing else.
type coming struct {
	index int
	want  arrival.Want

	begun  bool
	start  int64 // where its writer begins
	at     int64 // the end of what has come
	writer chan piece
}

// piece is data of a file, or its end, or only its beginning.
type piece struct {
	file   *coming
	offset int64
	data   []byte
	end    bool
}

func newFiller(in *inbox, dir *arrival.Dir) *filler {
	return &filler{inbox: in, dir: dir, asked: make(chan struct{}, maxAsked), queued: make(chan struct{}, queuedBuffers), coming: map[uint32]*coming{}}
}

// run returns when all that has come is written.
func (f *filler) run() error {
	var lacking []int
	for i := range f.dir.Files() {
		if !f.dir.Whole(i) {
			lacking = append(lacking, i)
		}
	}
	var group sync.WaitGroup
	group.Go(func() { f.stop(f.ask(lacking)) })
	var writers [filesAtOnce]chan piece
	for i := range writers {
		writers[i] = make(chan piece, queuedPieces)
		group.Go(func() { f.write(writers[i]) })
	}
	err := f.listen(len(lacking), writers[:])
	if err != nil {
		f.close(err)
	}
	for _, w := range writers {
		close(w)
	}
	group.Wait()
	return cmp.Or(f.failed, err)
}

// stop ends the stream if there is an error.
func (f *filler) stop(err error) {
	if err == nil {
		return
	}
	f.close(err)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failed == nil && !work.IsBroken(err) {
		f.failed = err
	}
}

// ask sends the requests, many at a time and well ahead of the answers.
func (f *filler) ask(lacking []int) error {
	var buf []byte
	flush := func() {
		_ = f.send(buf) // a failure closes the link, which the reader tells
		buf = buf[:0]
	}
	for n, i := range lacking {
		const batch = maxAsked / 8
		if n%batch == 0 {
			flush()
			for range min(batch, len(lacking)-n) {
				select {
				case f.asked <- struct{}{}:
				case <-f.ctx.Done():
					return nil
				}
			}
		}
		want, err := f.dir.Want(i)
		if err != nil {
			return err
		}
		h, body := header{kind: kindGet, file: uint32(i) + 1, offset: want.From}, f.dir.Files()[i].Name
		if want.Until > want.From {
			if want.Until-want.From > maxData {
				flush()
			}
			sum, err := f.dir.Digest(f.ctx, i, want)
			if err != nil {
				return err
			}
			h.kind, body = kindCheck, string(binary.BigEndian.AppendUint64(nil, uint64(want.Until)))+string(sum[:])+body
		}
		f.mu.Lock()
		f.coming[h.file] = &coming{index: i, want: want, start: want.From, at: want.From}
		f.mu.Unlock()
		buf = h.with(buf, body)
	}
	flush()
	return nil
}

// listen reads answers until so many files have ended.
func (f *filler) listen(files int, writers []chan piece) error {
	for begun := 0; files > 0; {
		h, err := f.next()
		if err != nil {
			return err
		}
		c, err := f.expected(h)
		if err != nil {
			return err
		}
		if !c.begun {
			if begun++; begun > maxBegun {
				return violation("more than %d files at once", maxBegun)
			}
			c.begun, c.writer = true, writers[c.index%len(writers)]
		}
		p := piece{file: c, offset: h.offset, end: h.kind == kindEnd}
		switch h.kind {
		case kindKept:
			c.start = h.offset
		case kindData:
			p.data, err = f.data(f.buffer(h.length))
		case kindEnd:
			begun, files = begun-1, files-1
			f.mu.Lock()
			delete(f.coming, h.file)
			f.mu.Unlock()
			<-f.asked
		}
		c.at, f.moved = h.offset+int64(h.length), f.moved || h.kind != kindData || len(p.data) > 0
		c.writer <- p
		if err != nil {
			return err
		}
	}
	return nil
}

// expected returns the file of a frame that fits what was asked for and what has come.
func (f *filler) expected(h header) (*coming, error) {
	if h.kind != kindData && h.kind != kindEnd && h.kind != kindKept {
		return nil, f.unexpected(h)
	}
	f.mu.Lock()
	c := f.coming[h.file]
	f.mu.Unlock()
	if c == nil {
		return nil, violation("a file that was not asked for")
	}
	switch file := f.dir.Files()[c.index]; {
	case h.offset+int64(h.length) > file.Bytes, h.kind == kindEnd && h.offset != file.Bytes:
		return nil, backend.Fail("MANIFEST_INVALID", "%s of "+term.TheSource+" does not have the %d bytes that the manifest says",
			file.Name, file.Bytes).
			With("path", file.Name)
	case h.offset < c.at:
		return nil, violation("bytes that have come before")
	case h.kind == kindKept && (c.begun || h.offset != c.want.Until || h.offset == c.want.From):
		return nil, violation("the answer to a check that was not asked for")
	}
	return c, nil
}

func (f *filler) buffer(n int) []byte {
	if n <= smallPiece {
		return make([]byte, n)
	}
	f.queued <- struct{}{}
	return buffers.Get().(*[maxData]byte)[:n]
}

// write writes pieces, also those that wait when the stream ends. After a failure it only takes them off.
func (f *filler) write(pieces <-chan piece) {
	open := map[*coming]*arrival.Writer{}
	var err error
	for p := range pieces {
		if err == nil {
			err = f.put(open, p)
			f.stop(err)
		}
		if cap(p.data) > smallPiece {
			buffers.Put((*[maxData]byte)(p.data[:maxData]))
			<-f.queued
		}
	}
	for _, w := range open {
		f.stop(w.Close())
	}
}

func (f *filler) put(open map[*coming]*arrival.Writer, p piece) (err error) {
	w := open[p.file]
	if w == nil {
		if w, err = f.dir.Begin(p.file.index, p.file.start); err != nil {
			return err
		}
		open[p.file] = w
	}
	switch {
	case p.end:
		delete(open, p.file)
		return w.End()
	case len(p.data) > 0:
		return w.WriteAt(p.data, p.offset)
	}
	return nil
}
