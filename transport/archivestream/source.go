package archivestream

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"math"
	"strings"
	"sync"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/arrival"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
)

const (
	// filesAtOnce is how many files a source reads, and a target writes, at a time.
	filesAtOnce = 4
	// turnBytes of a large file are sent before another large file's: a spinning disk must not seek for every frame.
	turnBytes = 16 << 20
	// probeFile is what a target calls the route's probe file.
	probeFile = "probe"
)

// request is one file that the target has asked for.
type request struct {
	file uint32
	name string
	want arrival.Want
	sum  [sha256.Size]byte // of the bytes in doubt
}

// outbox is the source's end of a stream.
type outbox struct {
	link     *link
	root     *beneath.Root
	routeID  string
	dir      string // of the job; empty for the probe file
	requests chan request
	credit   credit
	turn     chan struct{}
}

// serve is the source's part of a link whose first frame has come. It closes the link.
func (n *Node) serve(routeID string, l *link, first header) {
	defer l.close(errClosed)
	if first.kind != kindOpen {
		return
	}
	name, err := l.body(first)
	if err != nil {
		return
	}
	o := &outbox{link: l, routeID: routeID, requests: make(chan request, maxAsked), turn: make(chan struct{}, 1)}
	o.credit.more = make(chan struct{})
	if id, isOrigin := strings.CutPrefix(string(name), originPrefix); isOrigin {
		n.serveOrigin(o, id)
		return
	}
	jobID, attempt, ok := layout.ParseJobDir(string(name))
	if ok {
		o.dir = layout.JobDir(jobID, attempt)
	} else if len(name) > 0 {
		_ = l.refuse(backend.Fail("PERMISSION_DENIED", "only job directories are served"))
		return
	}
	if o.root, err = n.o.Allow(l.ctx, routeID, jobID); err != nil {
		_ = l.refuse(err)
		return
	}
	if l.send(header{kind: kindOK}.append(nil)) != nil {
		return
	}
	var senders sync.WaitGroup
	for range filesAtOnce {
		senders.Go((&sender{outbox: o}).run)
	}
	l.close(o.listen())
	senders.Wait()
}

// listen reads what the target asks for. It waits for nothing else, so that it finds a dead target whatever the senders do.
func (o *outbox) listen() error {
	for {
		h, err := o.link.next()
		if err != nil {
			return err
		}
		if h.kind == kindCredit {
			o.credit.add(h.offset)
			continue
		}
		r, err := o.link.request(h)
		if err != nil {
			return err
		}
		select {
		case o.requests <- r:
		default:
			return violation("more than %d requests at once", maxAsked)
		}
	}
}

// request reads the body of a get or a check.
func (f *frames) request(h header) (request, error) {
	r := request{file: h.file, want: arrival.Want{From: h.offset, Until: h.offset}}
	if h.kind != kindGet && h.kind != kindCheck {
		return r, f.unexpected(h)
	}
	body, err := f.body(h)
	if err != nil {
		return r, err
	}
	if h.kind == kindCheck {
		if r.want.Until = int64(binary.BigEndian.Uint64(body)); r.want.Until <= r.want.From {
			return r, violation("a check of no bytes")
		}
		r.sum, body = [sha256.Size]byte(body[8:]), body[checkBytes:]
	}
	r.name = string(body)
	return r, nil
}

// path is where a file lies in the outbox root. Only the names of archive 7.1 are served.
func (o *outbox) path(name string) (string, error) {
	dir, base, _ := strings.Cut(name, "/")
	switch {
	case o.dir == "" && name == probeFile:
		return layout.ProbeName(o.routeID), nil
	case o.dir == "":
	case name == layout.MarkerFile, name == layout.ManifestFile, (dir == layout.Payload || dir == layout.Aux) && !strings.Contains(base, "/"):
		return o.dir + "/" + name, nil // the root refuses "..", and follows no link
	}
	return "", backend.Fail("PERMISSION_DENIED", "no file of that name is served")
}

// sender answers one request after the other. The frames of small files gather in its buffer until it would have to wait.
type sender struct {
	*outbox
	buf     []byte
	hasTurn bool
}

// senderBytes is room for a full data frame behind a few frames without a body.
const senderBytes = maxData + 4*headerBytes

func (s *sender) run() {
	for s.link.ctx.Err() == nil {
		var r request
		select {
		case r = <-s.requests:
		default:
			s.flush()
			select {
			case r = <-s.requests:
			case <-s.link.ctx.Done():
				return
			}
		}
		if err := s.answer(r); err != nil {
			s.flush()
			s.buf = appendFail(s.buf, r.file, err)
		}
		s.endTurn()
	}
}

// flush sends the buffer. A failure closes the link, which every loop looks at.
func (s *sender) flush() {
	_ = s.link.send(s.buf)
	s.buf = s.buf[:0]
}

// frame begins a frame and returns the room for its body.
func (s *sender) frame(h header) []byte {
	if len(s.buf)+headerBytes+h.length > senderBytes {
		s.flush()
	}
	if cap(s.buf) < senderBytes {
		s.buf = append(make([]byte, 0, senderBytes), s.buf...)
	}
	s.buf = h.append(s.buf)
	s.buf = s.buf[:len(s.buf)+h.length]
	return s.buf[len(s.buf)-h.length:]
}

func (s *sender) answer(r request) error {
	name, err := s.path(r.name)
	if err != nil {
		return err
	}
	if s.dir != "" {
		name = layout.OnDisk(s.root, s.dir, r.name)
	}
	f, err := s.root.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	before, err := f.Stat()
	if err != nil {
		return err
	}
	at := r.want.From
	if r.want.Until > at && r.want.Until <= before.Size {
		sum, err := r.want.Digest(s.link.ctx, f)
		if err != nil {
			return err
		}
		if sum == r.sum {
			at = r.want.Until
			s.frame(header{kind: kindKept, file: r.file, offset: at})
		}
	}
	if err := s.content(r.file, f, before, at); err != nil {
		return err
	}
	// Staging may have linked the content itself, which its owner can still write to. Where reading took a while, finding that
	// now saves the rest of the transfer; VERIFY finds it in any case.
	if before.Size > maxData {
		if after, err := f.Stat(); err != nil {
			return err
		} else if !after.Unchanged(before) {
			return changed(f)
		}
	}
	s.frame(header{kind: kindEnd, file: r.file, offset: before.Size})
	return nil
}

func changed(f *beneath.File) error {
	return backend.Fail("STALE_FINGERPRINT", "%s changed while it was read", f.Name())
}

// content sends the runs of data from an offset on.
func (s *sender) content(file uint32, f *beneath.File, st beneath.Stat, at int64) (err error) {
	large, end, run := st.Size-at > maxData, at, 0
	if st.Size <= 4<<10 && st.Allocated > 0 {
		end = st.Size // one block has no hole worth asking for
	}
	for at < st.Size {
		if at >= end {
			if at, end, err = f.NextData(at, st.Size); err != nil {
				return err
			}
			continue
		}
		if large && (!s.hasTurn || run >= turnBytes) {
			s.awaitTurn()
			run = 0
		}
		n := s.credit.take(s.link.ctx, min(end-at, maxData), s.flush)
		if n == 0 {
			return context.Cause(s.link.ctx)
		}
		if got, err := f.ReadAt(s.frame(header{kind: kindData, file: file, offset: at, length: n}), at); got < n {
			s.buf = s.buf[:len(s.buf)-headerBytes-n]
			if err == io.EOF {
				err = changed(f)
			}
			return err
		}
		at, run = at+int64(n), run+n
	}
	return nil
}

// awaitTurn lets the other large files go first.
func (s *sender) awaitTurn() {
	s.endTurn()
	s.flush()
	s.turn <- struct{}{} // whoever has it gives it back when the link is closed
	s.hasTurn = true
}

func (s *sender) endTurn() {
	if s.hasTurn {
		s.hasTurn = false
		<-s.turn
	}
}

// credit is how many bytes of data the target allows.
type credit struct {
	mu    sync.Mutex
	bytes int64
	more  chan struct{} // closed, and made anew, when some is added
}

func (c *credit) add(n int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes += min(n, math.MaxInt64-c.bytes)
	close(c.more)
	c.more = make(chan struct{})
}

// take takes up to n bytes; 0 when ctx has ended. It calls idle before it waits.
func (c *credit) take(ctx context.Context, n int64, idle func()) int {
	for ctx.Err() == nil {
		c.mu.Lock()
		got, more := min(n, c.bytes), c.more
		c.bytes -= got
		c.mu.Unlock()
		if got > 0 {
			return int(got)
		}
		idle()
		select {
		case <-more:
		case <-ctx.Done():
		}
	}
	return 0
}
