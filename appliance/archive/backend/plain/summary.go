package plain

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"hash"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/torrent"
)

// summary is what a listing says about a resource. What took reading the hash cache is kept for the next listing, as
// long as the stamp is the same.
type summary struct {
	stamp    [sha256.Size]byte
	written  [sha256.Size]byte
	known    bool // every file is in the hash cache
	complete bool // every selected file is complete
	identity *archivepb.ResourceIdentity
	totals   *archivepb.ContentTotals
	revision string // of the tree as far as it is known

	shape   string
	message *archivepb.ResourceSummary
	former  *archivepb.ResourceSummary // of a plain tree: the last message with an identity, unless it was written to since
}

// fail puts the resource into state ERROR, if there is an error.
func (s *summary) fail(err error) {
	if err != nil {
		s.message.BackendState, s.message.Problem = archivepb.BackendState_BACKEND_STATE_ERROR, backend.Detail(err).GetMessage()
	}
}

func hexSum(h hash.Hash) string { return hex.EncodeToString(h.Sum(nil)) }

// list adds a resource to a listing, and keeps its summary for the next one.
func (b *Backend) list(ctx context.Context, out *backend.Listing, r *resource, s *snapshot, trouble error) (*summary, error) {
	m := b.memory(r.id)
	m.mu.Lock()
	last := m.summary
	m.mu.Unlock()
	sum, err := b.summarize(ctx, r, s, trouble, last)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if was := m.summary; !sum.known && was.former != nil && was.written == sum.written {
		sum.former, out.Former[r.id] = was.former, was.former
	}
	if m.summary == last {
		m.summary = sum
	}
	out.Resources = append(out.Resources, sum.message)
	return sum, nil
}

// summarize describes a resource for a listing. It reads no content; trouble with one resource does not spoil the list.
func (b *Backend) summarize(ctx context.Context, r *resource, s *snapshot, trouble error, last *summary) (*summary, error) {
	m := &archivepb.ResourceSummary{
		Resource: &archivepb.ResourceRef{ResourceId: r.id, Identity: &archivepb.ResourceIdentity{DisplayName: torrent.DisplayName(shown(r.name))}},
	}
	if r.root >= 0 {
		m.ContentRootId, m.RelativeDir = b.o.Roots[r.root].ID, r.dir
	}
	m.HoldsTorrents = r.holdsOthers()
	sum := &summary{message: m}
	if r.torrent != nil {
		if mi, err := b.metainfo(r.torrent); err == nil {
			m.Resource.Identity, m.Trackers, m.Privacy = mi.Identity(), mi.Trackers, backend.Privacy(&mi.Private)
		}
		if side := r.torrent.sidecar(); side != nil {
			m.Category, m.Labels = side.Category, side.Labels
			m.ShareLimits, m.Stopped = side.ShareLimits.Message(), side.Stopped && !r.torrent.active
		}
		m.AddedAt = timestamppb.New(r.torrent.files[0].stat.Mtime())
	}
	if r.stray { // without an identity the daemon would try to read it after every listing
		m.Resource.Identity.TreeFingerprint = archive.StrayFingerprint(r.id)
	}
	if trouble != nil {
		sum.fail(trouble)
		return sum, nil
	}
	sum.stamp = s.stamp()
	if last.known && last.stamp == sum.stamp {
		sum.known, sum.complete, sum.identity, sum.totals, sum.revision = true, last.complete, last.identity, last.totals, last.revision
		sum.written = last.written
	} else {
		missing, err := b.unhashed(ctx, s)
		if err != nil {
			return sum, err
		}
		sum.stamp, sum.written = s.stamp(), s.written()
		id, err := s.identity()
		if err != nil {
			return sum, err
		}
		sum.known, sum.complete, sum.totals = len(missing) == 0, s.Incomplete() == nil, s.Totals()
		sum.identity, sum.revision = id, s.Revision(id)
	}
	m.Resource.Identity = sum.identity
	t := sum.totals
	m.LogicalBytes, m.SelectedBytes, m.CompletedSelectedBytes = t.Logical, t.Selected, t.CompletedSelected
	m.FileCount = uint32(t.FileCount)
	m.BackendState = r.state(sum.complete)
	if m.PartialSelection = t.Selected < t.Logical; m.PartialSelection {
		m.Selection = s.Selection()
	}
	var newest backend.NewestMtime
	var largest backend.LargestFiles
	for i := range s.Files {
		newest.Add(s.Files[i].Stat)
		largest.Add(s.Files[i].Stat)
	}
	m.Footprint = backend.NewFootprint(m.ContentRootId, r.top(), t.Selected, largest)
	m.NewestMtime = newest.Message()
	m.NotedCount, m.UncarriedCount = s.countNotes()
	if sum.known && t.Logical == 0 {
		busy := s.busyNote()
		m.AllBusy, m.Problem = busy != "", cmp.Or(busy, s.specialNote())
	}
	sum.shape = s.shape()
	if sum.known {
		m.ContentRevision = sum.revision
		if s.Meta == nil {
			sum.former = m
		}
		return sum, nil
	}
	sum.fail(b.memory(r.id).failed(s))
	return sum, nil
}

// state is the backend state (archive 2.10). A torrent whose file lies in the library, or that was activated
// without one, counts as seeding: whoever watches the library has it.
func (r *resource) state(complete bool) archivepb.BackendState {
	switch {
	case r.torrent == nil:
		return archivepb.BackendState_BACKEND_STATE_NOT_MANAGED
	case !complete:
		return archivepb.BackendState_BACKEND_STATE_STOPPED_INCOMPLETE
	case r.torrent.inLibrary():
		return archivepb.BackendState_BACKEND_STATE_SEEDING
	}
	return archivepb.BackendState_BACKEND_STATE_STOPPED_COMPLETE
}

// location is where the content lies.
func (b *Backend) location(r *resource) backend.Location {
	if r.root < 0 {
		return backend.Location{}
	}
	return backend.Location{RootID: b.o.Roots[r.root].ID, Dir: r.dir}
}
