package backups

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/snapshot"
)

// statePage describes what an origin serves. It goes over the stream like the page of a tree, so the server sees only its hash.
type statePage struct {
	State snapshot.State `json:"state"`
	// Records are those of a backup that is offered whole.
	Records []*snapshot.Snapshot `json:"records,omitempty"`
}

// served is the origin of an open call.
type served struct {
	snapshot.Origin
	routeID string
	hash    snapshot.Hash
	page    []byte
	turn    chan struct{} // full while a stream uses it
	ended   <-chan struct{}
}

// Pages implements snapshot.Origin.
func (s *served) Pages(ctx context.Context, hashes []snapshot.Hash) ([][]byte, error) {
	if len(hashes) == 1 && hashes[0] == s.hash {
		return [][]byte{s.page}, nil
	}
	return s.Origin.Pages(ctx, hashes)
}

// Close ends a stream's turn.
func (s *served) Close() { <-s.turn }

// serve responds, and lets the target of a route read an origin until the call ends.
func (c *call) serve(routeID string, origin snapshot.Origin, state statePage) error {
	page, err := json.Marshal(state)
	if err != nil {
		return err
	}
	s := &served{Origin: origin, routeID: routeID, hash: sha256.Sum256(page), page: page, turn: make(chan struct{}, 1), ended: c.ctx.Done()}
	c.served.Store(c.q.GetCallId(), s)
	c.respond(&pb.BackupResponse{StateSha256: s.hash.String()})
	<-c.ctx.Done()
	c.served.Delete(c.q.GetCallId())
	s.turn <- struct{}{} // the origin is closed or replaced next
	return nil
}

// Origin gives the target of a route what a call serves for that route, until it calls done.
func (s *Service) Origin(ctx context.Context, routeID, callID string) (_ snapshot.Origin, done func(), err error) {
	origin, err := s.takeTurn(ctx, routeID, callID)
	if err != nil {
		return nil, nil, err
	}
	return origin, origin.Close, nil
}

func (s *Service) takeTurn(ctx context.Context, routeID, callID string) (Stream, error) {
	found, _ := s.served.Load(callID)
	if origin, _ := found.(*served); origin != nil && origin.routeID == routeID {
		select {
		case origin.turn <- struct{}{}:
			return origin, nil
		case <-origin.ended:
		case <-ctx.Done():
		}
	}
	return nil, backend.Fail("TRANSFER_INTERRUPTED", "the other daemon no longer serves these files")
}

// dial opens an origin, and reads what it serves. The caller closes it.
func (c *call) dial(o *pb.BackupOrigin) (_ Stream, state statePage, err error) {
	open := c.o.Dial
	if o.GetRouteId() == "" {
		open = c.takeTurn
	}
	var hash snapshot.Hash
	if err := hash.UnmarshalText([]byte(o.GetStateSha256())); err != nil {
		return nil, state, err
	}
	stream, err := open(c.ctx, o.GetRouteId(), o.GetCallId())
	if err != nil {
		return nil, state, err
	}
	pages, err := stream.Pages(c.ctx, []snapshot.Hash{hash})
	switch {
	case err != nil:
	case sha256.Sum256(pages[0]) != hash:
		err = errors.New("the other daemon has sent another state than it has announced")
	default:
		err = json.Unmarshal(pages[0], &state)
	}
	if err != nil || slices.Contains(state.Records, nil) {
		stream.Close()
		return nil, state, backend.Fail("TRANSFER_INTERRUPTED", "the other daemon's files cannot be listed: %v", err)
	}
	return stream, state, nil
}

// before stays open, so that the run for another destination does not rewrite a dump while this one is sending it.
func (c *call) before() (*pb.BackupResponse, error) {
	r, command := &pb.BackupResponse{}, c.o.Before(c.q.GetRootId())
	if command == nil {
		return r, nil
	}
	unlock, err := c.writers.Lock(c.ctx, "before "+c.q.GetRootId())
	if err != nil {
		return nil, err
	}
	defer unlock()
	if err := command(c.ctx); err != nil {
		r.BeforeFailure = err.Error()
	}
	if c.ctx.Err() == nil {
		c.respond(r)
	}
	<-c.ctx.Done()
	return nil, nil
}

func (c *call) scan(q *pb.ScanSource) error {
	sc, err := c.scopeOf(q.GetScope())
	if err != nil {
		return err
	}
	if err := c.o.Covered(c.ctx, c.q.GetRootId(), func(place string) bool { return !sc.ignores(place, true) }); err != nil {
		return err
	}
	source, done, err := c.source(q.GetBackupId())
	if err != nil {
		return err
	}
	defer done()
	c.removeCaches(append(q.GetOtherBackupIds(), q.GetBackupId(), restoresCache))
	source.Capture(q.GetBusy()...)
	o := snapshot.ScanOptions{Ignore: sc.ignores}
	if q.GetScrub() != nil {
		o.Scrub = new(c.partOf(q.GetScrub()))
	}
	scan, err := source.Scan(c.ctx, o)
	if err != nil {
		return err
	}
	scan.Private = sc.private
	return c.serve(q.GetRouteId(), scan, statePage{State: scan.State})
}

// source opens the call's root with a cache, which it has to itself until done is called.
func (c *call) source(cache string) (_ *snapshot.Source, done func(), err error) {
	unlock, err := c.writers.Lock(c.ctx, "cache "+cache)
	if err != nil {
		return nil, nil, err
	}
	dir := filepath.Join(c.o.StateDir, cache)
	if os.MkdirAll(dir, 0o700) != nil { // a full disk must not stop a backup, and takes no cache anywhere else either
		dir = filepath.Dir(c.o.StateDir)
	}
	state, err := beneath.Open(dir, beneath.Options{})
	if err != nil {
		unlock()
		return nil, nil, err
	}
	return snapshot.NewSource(c.root, state), func() {
		_ = state.Close() // a directory has nothing to lose
		unlock()
	}, nil
}

// removeCaches removes those of backups that are gone, since they have copies of busy files. What stays is tried again by the next scan.
func (c *call) removeCaches(kept []string) {
	entries, _ := os.ReadDir(c.o.StateDir)
	for _, e := range entries {
		if !slices.Contains(kept, e.Name()) {
			_ = os.RemoveAll(filepath.Join(c.o.StateDir, e.Name()))
		}
	}
}

func (c *call) offer(q *pb.OfferBackup) error {
	r := snapshot.NewReader(c.root, c.q.GetName())
	defer r.Close()
	records, err := readable(r.Records())
	if err != nil {
		return err
	}
	wanted := q.GetSnapshot()
	if wanted == nil {
		return c.serve(q.GetRouteId(), r, statePage{Records: records})
	}
	i := slices.IndexFunc(records, func(s *snapshot.Snapshot) bool {
		return s.Number == wanted.GetNumber() && s.Time.Equal(wanted.GetTakenAt().AsTime())
	})
	if i < 0 {
		return snapshot.ErrNoSnapshot
	}
	state := snapshot.State{Attrs: records[i].Attrs}
	if err := state.Tree.UnmarshalText([]byte(wanted.GetTreeSha256())); err != nil {
		return err
	}
	isState := state.Tree == records[i].Tree
	if !isState {
		shown, _ := r.WithEvicted(c.ctx, records[i]) // if that is wanted and fails, so does the request for its first page
		isState = state.Tree == shown
	}
	for _, p := range records[i].Unread { // a migrated snapshot names the versions that had expired
		if e, err := r.Lookup(c.ctx, state.Tree, p.Path); p.Cause == snapshot.Damaged && e == nil && err == nil && isState {
			state.Unread = append(state.Unread, p)
		}
	}
	return c.serve(q.GetRouteId(), r, statePage{State: state})
}

// readable passes over damaged records, so that the others still restore. Runs and scrubs report them.
func readable(records []*snapshot.Snapshot, err error) ([]*snapshot.Snapshot, error) {
	if errors.Is(err, snapshot.ErrDamaged) && len(records) > 0 {
		err = nil
	}
	return records, err
}
