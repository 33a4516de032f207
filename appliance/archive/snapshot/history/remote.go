package history

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/snapshot"
)

// Remote is a backup on another machine: it opens what History.Fetch writes there, and adds the path and time to the request.
// It is a snapshot.Origin.
type Remote func(ctx context.Context, q *pb.FetchContents) (io.ReadCloser, error)

// A request has so many files and bytes of paths, so that it fits the smallest envelope.
const (
	fetchFiles     = 256
	fetchPathBytes = 16 << 10
)

// item is the next page or file of a response.
type item struct {
	from   *bufio.Reader
	size   int64
	ended  bool
	broken error // of the response, and not of this item
	buf    []byte
}

func (r Remote) read(ctx context.Context, q *pb.FetchContents, count int, each func(int, *item) error) error {
	body, err := r(ctx, q)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	it := &item{from: bufio.NewReader(body)}
	for i := range count {
		it.ended = false
		err := each(i, it)
		for err == nil && !it.ended && it.broken == nil { // the receiver has not taken all of it
			_, _ = it.next()
		}
		if err := cmp.Or(it.broken, err); err != nil {
			return err
		}
	}
	return nil
}

// next reads a frame into buf. At the end of the item it returns the item's error.
func (it *item) next() (offset int64, err error) {
	var h frameHeader
	if err = binary.Read(it.from, binary.BigEndian, &h); err == nil && h.Length > maxFrameBytes {
		err = fmt.Errorf("it has a frame of %d bytes", h.Length)
	} else if err == nil {
		it.buf = slices.Grow(it.buf[:0], int(h.Length))[:h.Length]
		_, err = io.ReadFull(it.from, it.buf)
	}
	if err != nil {
		it.broken = fmt.Errorf("the download broke off: %w", err)
		return 0, it.broken
	}
	if it.ended = h.Offset == endOffset; it.ended && h.Length > 0 {
		err = errors.New(string(it.buf))
	}
	return h.Offset, err
}

// DataBytes implements snapshot.Content.
func (it *item) DataBytes() int64 { return it.size }

// CopyTo implements snapshot.Content.
func (it *item) CopyTo(w io.WriterAt) error {
	for {
		offset, err := it.next()
		if err != nil || it.ended {
			return err
		}
		if _, err := w.WriteAt(it.buf, offset); err != nil {
			return err
		}
	}
}

// Selection says which tree has the path.
func (r Remote) Selection(ctx context.Context) (s Selection, err error) {
	err = r.read(ctx, &pb.FetchContents{}, 1, func(_ int, it *item) error {
		if _, err := it.next(); err != nil {
			return err
		}
		return json.Unmarshal(it.buf, &s)
	})
	return s, err
}

// Pages implements snapshot.Origin.
func (r Remote) Pages(ctx context.Context, hashes []snapshot.Hash) (pages [][]byte, err error) {
	q := &pb.FetchContents{}
	for _, h := range hashes {
		q.PagesSha256 = append(q.PagesSha256, h.String())
	}
	err = r.read(ctx, q, len(hashes), func(_ int, it *item) error {
		_, err := it.next()
		pages = append(pages, slices.Clone(it.buf))
		return err
	})
	return pages, err
}

// Send implements snapshot.Origin.
func (r Remote) Send(ctx context.Context, files []snapshot.Wanted, receive func(snapshot.Wanted, snapshot.Content) error) error {
	for len(files) > 0 {
		q := &pb.FetchContents{}
		for room := fetchPathBytes; room > 0 && len(q.Files) < min(len(files), fetchFiles); {
			f := files[len(q.Files)]
			q.Files = append(q.Files, &pb.SnapshotFile{Path: f.Path, Bytes: uint64(f.Size), Sha256: f.Hash.String()})
			q.Verify, room = q.Verify || f.Verify, room-len(f.Path)
		}
		if err := r.read(ctx, q, len(q.Files), func(i int, it *item) error {
			it.size = files[i].Size
			return receive(files[i], it)
		}); err != nil {
			return err
		}
		files = files[len(q.Files):]
	}
	return nil
}

// ErrCorrupt is the error of a download whose bytes are not those of its snapshot.
var ErrCorrupt = errors.New("the backup's copy of this file is corrupt")

// heldBytes is how much of a download waits for its hash. A smaller file is not begun unless it is intact.
const heldBytes = 256 << 10

// Download writes the bytes of one file in order. It holds the last ones back until all have the right hash.
func (r Remote) Download(ctx context.Context, file *pb.SnapshotFile, w io.Writer) error {
	out := &verifier{w: w, size: int64(file.GetBytes()), sum: sha256.New()}
	if out.size > 0 {
		if err := r.read(ctx, &pb.FetchContents{Files: []*pb.SnapshotFile{file}}, 1, func(_ int, it *item) error { return it.CopyTo(out) }); err != nil {
			return err
		}
	}
	if _, err := out.WriteAt(nil, out.size); err != nil {
		return err
	}
	if snapshot.Hash(out.sum.Sum(nil)).String() != file.GetSha256() {
		return ErrCorrupt
	}
	_, err := w.Write(out.held)
	return err
}

type verifier struct {
	w        io.Writer
	size, at int64
	sum      hash.Hash
	held     []byte
}

// WriteAt implements io.WriterAt. It fills holes with zeros.
func (v *verifier) WriteAt(data []byte, offset int64) (int, error) {
	if offset < v.at || offset > v.size-int64(len(data)) {
		return 0, ErrCorrupt
	}
	for v.at < offset {
		if err := v.add(make([]byte, min(offset-v.at, heldBytes))); err != nil {
			return 0, err
		}
	}
	return len(data), v.add(data)
}

func (v *verifier) add(data []byte) (err error) {
	if len(data) > 0 && len(v.held) >= heldBytes {
		_, err = v.w.Write(v.held)
		v.held = v.held[:0]
	}
	v.sum.Write(data)
	v.held, v.at = append(v.held, data...), v.at+int64(len(data))
	return err
}
