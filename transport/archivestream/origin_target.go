package archivestream

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/archive/snapshot"
)

// Origin is a snapshot.Origin at the source of a route. A stream that breaks after it has brought something is followed by a new one,
// which goes on in the middle of the file. One goroutine uses it at a time.
type Origin struct {
	node   *Node
	ways   []pb.RouteWay
	route  *pb.Route
	id     string
	limits []*copyfile.Bucket

	in    *inbox // nil: no stream is open
	moved bool   // something has come on it
	buf   []byte
}

var _ snapshot.Origin = (*Origin)(nil)

// Origin returns the one that the source serves under an ID. It connects when it is first used, by the first of the ways that works.
// The caller closes it.
func (n *Node) Origin(route *pb.Route, ways []pb.RouteWay, id string, limits []*copyfile.Bucket) *Origin {
	return &Origin{node: n, ways: ways, route: route, id: id, limits: limits, buf: make([]byte, maxData)}
}

func (o *Origin) open(ctx context.Context) (l *link, err error) {
	err = backend.Fail("ROUTE_NOT_READY", "the route has no stream between the daemons")
	for _, way := range o.ways {
		if l, err = o.node.Way(way).open(ctx, o.route, originPrefix+o.id); err == nil || ctx.Err() != nil {
			break
		}
	}
	return l, err
}

// Close ends its stream.
func (o *Origin) Close() {
	if o.in != nil {
		o.in.close(errClosed)
	}
	o.in, o.moved = nil, false
}

// Pages implements snapshot.Origin.
func (o *Origin) Pages(ctx context.Context, hashes []snapshot.Hash) (pages [][]byte, err error) {
	for part := range slices.Chunk(hashes, maxBatch) {
		request := func(b []byte, i int, from int64) []byte {
			return header{kind: kindPage, file: uint32(i + 1), offset: from}.with(b, string(part[i][:]))
		}
		err := o.exchange(ctx, len(part), request, func(_ int, r *response) error {
			var page pageBuffer
			err := r.CopyTo(&page)
			pages = append(pages, page)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return pages, nil
}

type pageBuffer []byte

func (b *pageBuffer) WriteAt(data []byte, offset int64) (int, error) {
	if offset != int64(len(*b)) || len(*b)+len(data) > snapshot.MaxPageBytes {
		return 0, violation("a page with holes, or of more than %d bytes", snapshot.MaxPageBytes)
	}
	*b = append(*b, data...)
	return len(data), nil
}

// Send implements snapshot.Origin.
func (o *Origin) Send(ctx context.Context, files []snapshot.Wanted, receive func(snapshot.Wanted, snapshot.Content) error) error {
	for part := range slices.Chunk(files, maxBatch) {
		request := func(b []byte, i int, from int64) []byte { return appendWant(b, i+1, part[i], from) }
		if err := o.exchange(ctx, len(part), request, func(i int, r *response) error { return receive(part[i], r) }); err != nil {
			return err
		}
	}
	return nil
}

// response goes through the responses to one batch of requests.
type response struct {
	*Origin
	ctx     context.Context
	count   int
	request func(b []byte, i int, from int64) []byte
	unwatch func() bool // set once the requests are sent on the open stream

	index     int
	at        int64 // the end of what has come of this one
	dataBytes int64
	ended     bool
	broken    error // of the stream, and not of one file
}

func (o *Origin) exchange(ctx context.Context, count int, request func([]byte, int, int64) []byte, each func(int, *response) error) error {
	r := &response{Origin: o, ctx: ctx, count: count, request: request}
	defer r.stopWatching()
	for ; r.index < count; r.index++ {
		r.at, r.ended = 0, false
		h, _, err := r.next()
		if err == nil && h.kind != kindBegin {
			err = violation("a frame of kind %d out of turn", h.kind)
		}
		if err == nil {
			r.dataBytes = h.offset
			err = each(r.index, r)
		}
		for err == nil && !r.ended && r.broken == nil { // the receiver has not taken all of it
			_, _, _ = r.next()
		}
		if err := cmp.Or(r.broken, err); err != nil {
			o.Close()
			return err
		}
	}
	return nil
}

func (r *response) stopWatching() {
	if r.unwatch != nil {
		r.unwatch()
	}
	r.unwatch = nil
}

// DataBytes implements snapshot.Content.
func (r *response) DataBytes() int64 { return r.dataBytes }

// CopyTo implements snapshot.Content.
func (r *response) CopyTo(w io.WriterAt) error {
	for {
		h, data, err := r.next()
		if err != nil || h.kind == kindEnd {
			return err
		}
		if h.kind == kindData { // otherwise a new stream has begun the file again
			if _, err := w.WriteAt(data, h.offset); err != nil {
				return err
			}
		}
	}
}

// next returns the next frame about the present request, or the source's error for it.
func (r *response) next() (h header, data []byte, err error) {
	for r.broken == nil {
		if err = r.ask(); err == nil {
			h, data, err = r.read()
		}
		switch {
		case err == nil || r.ended:
			r.moved = r.moved || h.kind != kindBegin
			return h, data, err
		case r.ctx.Err() != nil:
			r.broken = context.Cause(r.ctx)
		case r.moved && isCut(err):
			r.stopWatching()
			r.Close()
		default:
			r.broken = err
		}
	}
	return h, nil, r.broken
}

// ask sends the requests that are left, unless the open stream has them.
func (r *response) ask() error {
	if r.unwatch != nil {
		return nil
	}
	if r.in == nil {
		l, err := r.open(r.ctx)
		if err != nil {
			return err
		}
		r.in = &inbox{link: l, used: make(chan struct{}, 1)}
		go r.in.grant(r.limits)
	}
	r.unwatch = r.in.before(r.ctx)
	frames := r.request(nil, r.index, r.at)
	for i := r.index + 1; i < r.count; i++ {
		frames = r.request(frames, i, 0)
	}
	return r.in.send(header{kind: kindGo}.append(frames))
}

func (r *response) read() (h header, data []byte, err error) {
	if h, err = r.in.next(); err != nil {
		return h, nil, err
	}
	isOurs := h.file == uint32(r.index+1)
	switch {
	case isOurs && h.kind == kindBegin:
	case isOurs && h.kind == kindEnd:
		r.ended = true
	case isOurs && h.kind == kindData && h.offset >= r.at:
		if data, err = r.in.data(r.buf[:h.length]); err == nil {
			r.at = h.offset + int64(h.length)
		}
	default:
		err = r.in.unexpected(h)
		if r.ended = isOurs && h.kind == kindFail && !isCut(err); r.ended {
			err = fromCode(pb.ErrorCode(h.offset), err)
		}
	}
	return h, data, err
}

// fromCode is the reverse of withCode.
func fromCode(code pb.ErrorCode, err error) error {
	switch code {
	case pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT:
		return snapshot.ErrChanged
	case pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE:
		return fmt.Errorf("%w: %w", snapshot.ErrDamaged, err)
	}
	return err
}
