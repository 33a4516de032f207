package scrub

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/frame"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// A message is sent once it has messageBytes, and a report has at most findingBytes of findings: together they fit the
// smallest envelope that a control may take.
const (
	messageBytes = 24 << 10
	findingBytes = 28 << 10
)

// changed has a copy told of.
func (s *Scrubber) changed(tx *store.Tx, id string) { tx.Hint(func() { s.toTell(id) }) }

func (s *Scrubber) toTell(ids ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		s.untold[id] = true
	}
	wake.Hint(s.changes)
}

func (s *Scrubber) nextToTell() (string, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id := range s.untold {
		delete(s.untold, id)
		return id, true
	}
	return "", false
}

// Report implements daemon.Scrubs. Everything is told anew on each connection, so neither side has to remember what the other knows.
func (s *Scrubber) Report(ctx context.Context, client string, tell func(*pb.CopyReports) (*pb.CopyReportsAck, error)) error {
	ack, err := tell(&pb.CopyReports{Hardware: hardware(s.o.Roots, s.o.Disks)})
	if err != nil {
		return err
	}
	s.configure(ack)
	if err := s.o.Store.View(ctx, func(tx store.Reader) error {
		ids, err := selectIDs(tx)
		s.toTell(ids...)
		return err
	}); err != nil {
		return err
	}
	for {
		m, ends, err := s.gather(ctx, client)
		if err != nil {
			return err
		}
		if len(m.Copies) == 0 {
			select {
			case <-s.changes:
				continue
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		if _, err := tell(m); err != nil {
			return err
		}
		s.mu.Lock()
		maps.Copy(s.told, ends)
		close(s.stored)
		s.stored = make(chan struct{})
		s.mu.Unlock()
		s.forgetGone(ctx, m)
	}
}

// AwaitReports implements daemon.Scrubs. A scrub records what remains of a folder as read. From then on only its report says that
// files were removed or cut short, so control must have that report before it judges a list.
func (s *Scrubber) AwaitReports(ctx context.Context, list []*pb.ResourceSummary) error {
	for _, m := range list {
		for id := m.GetResource().GetResourceId(); archive.IsFolderID(id); {
			s.mu.Lock()
			told, stored := s.told[id], s.stored
			s.mu.Unlock()
			c, err := view(ctx, s, selectRecord, id)
			if err != nil {
				return err
			}
			if len(c.Findings) == 0 || c.EndedAt.IsZero() || c.EndedAt.Equal(told) {
				break
			}
			select {
			case <-stored:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
	}
	return nil
}

// gather makes a message of what is untold, and returns when the last scrub of each copy in it ended.
func (s *Scrubber) gather(ctx context.Context, client string) (m *pb.CopyReports, ends map[string]time.Time, err error) {
	m, ends = &pb.CopyReports{}, map[string]time.Time{}
	for size := 0; size < messageBytes && len(m.Copies) < valid.MaxReports; {
		id, ok := s.nextToTell()
		if !ok {
			break
		}
		// A snapshot of its own: one from before the ID was taken might lack the change.
		var c *record
		var last *reading
		if err := s.o.Store.View(ctx, func(tx store.Reader) (err error) {
			if c, err = selectRecord(tx, id); err == nil {
				last, err = selectReading(tx, id)
			}
			return err
		}); err != nil {
			return nil, nil, err
		}
		if c.exists {
			ends[id] = c.EndedAt
			r := c.report(client)
			if !r.Gone {
				r.SettledChangeId = last.SettledID
			}
			m.Copies, size = append(m.Copies, r), size+sizeOf(r)
		}
	}
	return m, ends, nil
}

func (s *Scrubber) forgetGone(ctx context.Context, told *pb.CopyReports) {
	for _, r := range told.GetCopies() {
		if !r.GetGone() {
			continue
		}
		err := s.o.Store.Update(ctx, "scrub.gone", func(tx *store.Tx) error { return deleteGone(tx, r.GetResource().GetResourceId()) })
		if err != nil && ctx.Err() == nil {
			s.o.Trouble(err)
		}
	}
}

func sizeOf(m proto.Message) int {
	b, _ := frame.Marshal(m) // what cannot be encoded fails when it is sent
	return len(b) + 1
}

func (c *record) report(client string) *pb.CopyReport {
	id := &pb.ResourceIdentity{InfohashV1: c.V1, InfohashV2: c.V2, TreeFingerprint: c.Tree, DisplayName: c.Name}
	if !archive.Identified(id) { // not looked at yet, and the protocol has no resource without an identity
		id.TreeFingerprint = fmt.Sprintf("%x", sha256.Sum256([]byte("unread "+client+c.id)))
	}
	r := &pb.CopyReport{Resource: &pb.ResourceRef{ClientId: client, ResourceId: c.id, Identity: id}}
	if r.Gone = c.Gone && c.wanted == byAge; r.Gone {
		return r
	}
	r.ReadAt, r.EndedAt, r.Scrubbing, r.TotalBytes, r.Problem = stamp(c.ReadAt), stamp(c.EndedAt), c.wanted != byAge, uint64(c.Bytes), c.Problem
	if c.Place != nil {
		r.DoneBytes = uint64(min(c.Place.Done, c.Bytes))
	}
	rank := func(path string) int {
		if c.isRotten(path) {
			return 0
		}
		return 1
	}
	size := 0
	for _, path := range slices.SortedFunc(maps.Keys(c.Findings), func(a, b string) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a, b)) }) {
		if rank(path) == 0 {
			r.RottenCount++
		} else {
			r.EditedCount++
		}
		if size < findingBytes && len(r.Findings) < valid.MaxFindings {
			x := c.Findings[path]
			f := &pb.FileFinding{Path: path, Kind: x.Kind, Sha256: x.SHA256, FoundState: x.FoundState, FoundSha256: x.FoundSHA256,
				Links: x.Links, Writable: x.Writable}
			if size += sizeOf(f); size < findingBytes && valid.Message(f) == nil {
				r.Findings = append(r.Findings, f)
			}
		}
	}
	return r
}

// stamp leaves out the time of a clock that was never set.
func stamp(t time.Time) *timestamppb.Timestamp {
	if t.Unix() < archive.EarliestClock {
		return nil
	}
	return timestamppb.New(t)
}
