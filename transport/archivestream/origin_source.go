package archivestream

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/snapshot"
)

// originPrefix begins what OPEN names in the place of a job directory, for the trees and contents of a backup.
const originPrefix = "origin/"

// The body of WANT is a flag to verify, the size, the room, the hash and the path.
const wantBytes = 1 + 8 + 8 + sha256.Size

// maxBatch bounds the requests before a GO.
const maxBatch = 4096

func appendWant(b []byte, number int, file snapshot.Wanted, from int64) []byte {
	body := []byte{0}
	if file.Verify {
		body[0] = 1
	}
	body = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(body, uint64(file.Size)), uint64(file.Room))
	return header{kind: kindWant, file: uint32(number), offset: from}.with(b, string(append(body, file.Hash[:]...))+file.Path)
}

func parseWant(body []byte) snapshot.Wanted {
	return snapshot.Wanted{Verify: body[0] != 0, Size: int64(binary.BigEndian.Uint64(body[1:])), Room: int64(binary.BigEndian.Uint64(body[9:])),
		Hash: snapshot.Hash(body[17:]), Path: string(body[wantBytes:])}
}

// batch is the requests up to a GO: pages or files. Their numbers follow each other.
type batch struct {
	first header // has the first number, and where in that page or file to begin
	pages []snapshot.Hash
	files []snapshot.Wanted
}

// serveOrigin is the source's part of a link on which the target has opened an origin.
func (n *Node) serveOrigin(o *outbox, id string) {
	l := o.link
	if n.o.Origin == nil {
		_ = l.refuse(backend.Fail("PERMISSION_DENIED", "no backups are served"))
		return
	}
	origin, done, err := n.o.Origin(l.ctx, o.routeID, id)
	if err != nil {
		_ = l.refuse(err)
		return
	}
	defer done()
	if l.send(header{kind: kindOK}.append(nil)) != nil {
		return
	}
	batches := make(chan batch, 1)
	go func() { l.close(o.listenForBatches(batches)) }()
	for s := (&originSender{sender: sender{outbox: o}}); ; s.flush() {
		select {
		case b := <-batches:
			if err := s.respond(origin, b); err != nil {
				s.buf = appendFail(s.buf, 0, withCode(err))
			}
		case <-l.ctx.Done():
			return
		}
	}
}

// listenForBatches waits for nothing but the link, so that it finds a dead target whatever the sender does.
func (o *outbox) listenForBatches(batches chan<- batch) error {
	for b := (batch{}); ; {
		h, err := o.link.next()
		if err != nil {
			return err
		}
		body, err := o.link.body(h)
		if err != nil {
			return err
		}
		if len(b.pages)+len(b.files) == 0 {
			b.first = h
		}
		switch {
		case h.kind == kindCredit:
			o.credit.add(h.offset)
		case h.kind == kindPage && b.files == nil && len(b.pages) < maxBatch:
			b.pages = append(b.pages, snapshot.Hash(body))
		case h.kind == kindWant && b.pages == nil && len(b.files) < maxBatch:
			b.files = append(b.files, parseWant(body))
		case h.kind == kindGo && len(batches) == 0:
			batches <- b
			b = batch{}
		default:
			return violation("a frame of kind %d out of turn", h.kind)
		}
	}
}

// originSender writes one page or file after the other.
type originSender struct {
	sender
	number uint32
	from   int64 // the target has the bytes before this
}

func (s *originSender) respond(origin snapshot.Origin, b batch) error {
	s.number, s.from = b.first.file, b.first.offset
	if b.files != nil {
		return origin.Send(s.link.ctx, b.files, func(file snapshot.Wanted, c snapshot.Content) error {
			needs := max(0, c.DataBytes())
			s.frame(header{kind: kindBegin, file: s.number, offset: needs})
			if needs > file.Room {
				return s.end(backend.Fail("NO_SPACE", "the file does not fit"))
			}
			return s.end(c.CopyTo(s))
		})
	}
	for _, h := range b.pages { // one at a time, since a batch of them may be large
		page, err := origin.Pages(s.link.ctx, []snapshot.Hash{h})
		if s.frame(header{kind: kindBegin, file: s.number}); err == nil {
			_, err = s.WriteAt(page[0], 0)
		}
		if err := s.end(err); err != nil {
			return err
		}
	}
	return nil
}

// WriteAt implements io.WriterAt.
func (s *originSender) WriteAt(data []byte, offset int64) (int, error) {
	for at := int(min(max(0, s.from-offset), int64(len(data)))); at < len(data); {
		n := s.credit.take(s.link.ctx, min(int64(len(data)-at), maxData), s.flush)
		if n == 0 {
			return at, context.Cause(s.link.ctx)
		}
		at += copy(s.frame(header{kind: kindData, file: s.number, offset: offset + int64(at), length: n}), data[at:])
	}
	return len(data), nil
}

// end reports how one page or file went. It fails only if the link has.
func (s *originSender) end(err error) error {
	if err != nil {
		s.flush()
		s.buf = appendFail(s.buf, s.number, withCode(err))
	} else {
		s.frame(header{kind: kindEnd, file: s.number})
	}
	s.number, s.from = s.number+1, 0
	return context.Cause(s.link.ctx)
}

// withCode gives the errors that a target acts on their codes.
func withCode(err error) error {
	switch {
	case errors.Is(err, snapshot.ErrChanged):
		return backend.Fail("STALE_FINGERPRINT", "%v", err)
	case errors.Is(err, snapshot.ErrDamaged):
		return backend.Fail("INTEGRITY_FAILURE", "%v", err)
	}
	return err
}
