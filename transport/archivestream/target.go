package archivestream

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon/work"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/term"
)

// Way is one way on which a target gets streams from its sources.
type Way struct {
	node *Node
	way  pb.RouteWay
}

var _ work.Carrier = (*Way)(nil)

// Way returns the way TARGET_DIALS, SOURCE_DIALS or RELAYED.
func (n *Node) Way(way pb.RouteWay) *Way { return &Way{n, way} }

var wayNames = map[pb.RouteWay]string{
	pb.RouteWay_ROUTE_WAY_TARGET_DIALS: "direct, " + term.TheTarget + " calls",
	pb.RouteWay_ROUTE_WAY_SOURCE_DIALS: "direct, " + term.TheSource + " calls",
	pb.RouteWay_ROUTE_WAY_RELAYED:      "relayed",
}

// Fetch reads the route's probe file.
func (w *Way) Fetch(ctx context.Context, route *pb.Route) (text []byte, err error) {
	err = w.use(ctx, route, "", nil, func(in *inbox) error { return in.read(probeFile, maxText, &text) })
	return text, err
}

// Carry implements work.Carrier. A stream that breaks after it has brought something is followed by a new one.
func (w *Way) Carry(ctx context.Context, d *work.Delivery) (string, error) {
	var bytes int64
	parts := map[string][]byte{} // of marker and manifest, while they are not whole
	for streams := 1; ; streams++ {
		moved := false
		err := w.use(ctx, d.Route, d.JobDir, d.Limits, func(in *inbox) error {
			defer func() { bytes += in.received.Load() }()
			dir, err := d.Begin(func(name string, limit int64) ([]byte, error) {
				content := parts[name]
				err := in.read(name, limit, &content)
				moved = moved || len(content) > len(parts[name])
				parts[name] = content
				return content, err
			})
			if err != nil {
				return err
			}
			clear(parts)
			f := newFiller(in, dir)
			err = f.run()
			moved = moved || f.moved
			return err
		})
		switch {
		case err == nil:
			return fmt.Sprintf("%s: %d bytes received, stream %d was the last (earlier attempts not counted)", wayNames[w.way], bytes, streams), nil
		case ctx.Err() != nil:
			return "", context.Cause(ctx)
		case !moved || !isCut(err):
			return "", err
		}
	}
}

// use runs fn with a new stream.
func (w *Way) use(ctx context.Context, route *pb.Route, jobDir string, limits []*copyfile.Bucket, fn func(*inbox) error) error {
	l, err := w.open(ctx, route, jobDir)
	if err != nil {
		return err
	}
	defer l.close(errClosed)
	defer l.before(ctx)()
	in := &inbox{link: l, used: make(chan struct{}, 1)}
	go in.grant(limits)
	if err = fn(in); work.IsBroken(err) {
		return l.fail(err)
	}
	return err
}

// inbox is the target's end of a stream.
type inbox struct {
	*link
	received atomic.Int64 // bytes of data
	awaited  atomic.Int64 // grant has nothing to do until so many are received
	used     chan struct{}
}

// Credit is given in steps, and at most so many steps ahead: a second's worth under a limit, and without one enough for a
// fast line with a long round trip.
const (
	leastStep  = 256
	mostStep   = 4 << 20
	stepsAhead = 8
)

// grant gives the source credit as the limits allow, until the link is closed. Reading slowly would limit too, but only after
// the buffers on the way had filled at full speed, and what they held would be lost with the stream.
func (in *inbox) grant(limits []*copyfile.Bucket) {
	for granted := int64(0); in.ctx.Err() == nil; {
		step := int64(mostStep)
		for _, b := range limits {
			if rate := b.Rate(); rate > 0 {
				step = min(step, max(rate/stepsAhead, leastStep))
			}
		}
		awaited := granted - (stepsAhead-1)*step
		in.awaited.Store(awaited)
		if in.received.Load() < awaited {
			select {
			case <-in.used:
			case <-in.ctx.Done():
			}
			continue
		}
		for _, b := range limits {
			if b.Wait(in.ctx, int(step)) != nil {
				return
			}
		}
		granted += step
		_ = in.send(header{kind: kindCredit, offset: step}.append(nil)) // a failure closes the link
	}
}

// data reads the body of a data frame, or returns as much of it as came: TLS has vouched for that too.
func (in *inbox) data(p []byte) ([]byte, error) {
	n, err := io.ReadFull(in.r, p)
	received := in.received.Add(int64(n))
	if err != nil {
		return p[:n], cut(err)
	}
	if received >= in.awaited.Load() {
		wake.Hint(in.used)
	}
	return p, nil
}

// read appends the rest of a file to content. It is for the few files that are needed before the others.
func (in *inbox) read(name string, limit int64, content *[]byte) error {
	const file = 1
	if err := in.send(header{kind: kindGet, file: file, offset: int64(len(*content))}.with(nil, name)); err != nil {
		return err
	}
	for {
		h, err := in.next()
		have, end := int64(len(*content)), h.offset+int64(h.length)
		switch {
		case err != nil:
			return err
		case h.kind != kindData && h.kind != kindEnd:
			return in.unexpected(h)
		case end > limit:
			return backend.Fail("MANIFEST_INVALID", "%s of "+term.TheSource+" is larger than %d bytes", name, limit)
		case h.file != file || h.offset != have: // text has no holes, so memory grows only with what is sent
			return violation("a part of %s that does not follow the last", name)
		case h.kind == kindEnd:
			return nil
		}
		if cap(*content) < int(end) {
			*content = slices.Grow(*content, int(min(2*end, limit)-have))
		}
		got, err := in.data((*content)[have:end])
		if *content = (*content)[:int(have)+len(got)]; err != nil {
			return err
		}
	}
}
