package plain

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"maps"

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

// summarize describes a resource for a listing. It reads no content; trouble with one resource does not spoil the list.
func (b *Backend) summarize(ctx context.Context, r *resource, s *snapshot, trouble error, last summary) (summary, error) {
	m := &archivepb.ResourceSummary{
		Resource: &archivepb.ResourceRef{ResourceId: r.id, Identity: &archivepb.ResourceIdentity{DisplayName: torrent.DisplayName(shown(r.name))}},
	}
	if r.root >= 0 {
		m.ContentRootId, m.RelativeDir = b.o.Roots[r.root].ID, r.dir
	}
	m.HoldsTorrents = r.holdsOthers()
	sum := summary{message: m}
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
		sum.known, sum.complete, sum.totals = len(missing) == 0, s.incomplete() < 0, s.totals()
		sum.identity, sum.revision = id, b.revision(s, id)
	}
	m.Resource.Identity = sum.identity
	t := sum.totals
	m.LogicalBytes, m.SelectedBytes, m.CompletedSelectedBytes = t.Logical, t.Selected, t.CompletedSelected
	m.FileCount = uint32(t.FileCount)
	m.BackendState = r.state(sum.complete)
	if m.PartialSelection = t.Selected < t.Logical; m.PartialSelection {
		m.Selection = s.selection()
	}
	var newest backend.NewestMtime
	var largest backend.LargestFiles
	for i := range s.files {
		newest.Add(s.files[i].stat)
		largest.Add(s.files[i].stat)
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
		if s.m == nil {
			sum.former = m
		}
		return sum, nil
	}
	sum.fail(b.failures.ended(s))
	return sum, nil
}

// forgetDigests is for a folder with a file that has other bytes in the same state, as after it was replaced on exFAT by one of the
// same size and mtime. The hash cache must have the new digest by then.
func (b *Backend) forgetDigests(id string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.corrections++
	b.memo = maps.Clone(b.memo) // a listing under way may be reading it
	if sum, listed := b.memo[id]; listed {
		sum.known, sum.former = false, nil
		b.memo[id] = sum
	}
}

// remember keeps the summaries for the next listing, and returns backend.Listing.Former. corrections is that count when this
// listing began: after a later one, its summaries may have the old digests, and must not be used again.
func (b *Backend) remember(fresh map[string]summary, corrections int, all bool) map[string]*archivepb.ResourceSummary {
	b.mu.Lock()
	defer b.mu.Unlock()
	former := map[string]*archivepb.ResourceSummary{}
	for id, sum := range fresh {
		if last := b.memo[id]; !sum.known && last.former != nil && last.written == sum.written {
			sum.former = last.former
			former[id] = sum.former
			fresh[id] = sum
		}
		if corrections != b.corrections {
			sum.stamp = [sha256.Size]byte{}
			fresh[id] = sum
		}
	}
	if !all { // a listing under way may be reading the old map
		for id, sum := range b.memo {
			if _, listed := fresh[id]; !listed {
				fresh[id] = sum
			}
		}
	}
	b.memo = fresh
	return former
}

// identity returns the torrent's identity, or the tree's if it is known.
func (s *snapshot) identity() (*archivepb.ResourceIdentity, error) {
	if s.m != nil {
		return s.m.Identity(), nil
	}
	fp, err := s.fingerprint()
	return &archivepb.ResourceIdentity{TreeFingerprint: fp, DisplayName: torrent.DisplayName(s.res.name)}, err
}

// totals adds up the tree. logical, selected and completed_selected leave padding out, which has its own sum; file_count
// counts every entry.
func (s *snapshot) totals() *archivepb.ContentTotals {
	t := &archivepb.ContentTotals{FileCount: uint64(len(s.files))}
	for i := range s.files {
		f := s.files[i]
		if f.kind == archivepb.FileKind_FILE_KIND_PADDING {
			t.Padding += uint64(f.logical)
			continue
		}
		t.Logical += uint64(f.logical)
		if f.selected {
			t.Selected += uint64(f.logical)
			t.CompletedSelected += uint64(f.completed)
		}
		if f.there && f.stat.Mode.IsRegular() {
			t.Allocated += uint64(f.stat.Allocated)
		}
	}
	return t
}

func (s *snapshot) selection() *archivepb.IndexSet {
	var selection backend.Selection
	for i := range s.files {
		if f := s.files[i]; f.kind != archivepb.FileKind_FILE_KIND_PADDING {
			selection.Add(f.logical, f.selected)
		}
	}
	return selection.Message()
}

// incomplete returns the first selected file that is not known to be complete, -1 if there is none. Links do not count:
// a policy may leave them out.
func (s *snapshot) incomplete() int {
	for i := range s.files {
		f := s.files[i]
		if f.kind == archivepb.FileKind_FILE_KIND_REGULAR && f.selected && (!f.usable() || !f.known || f.completed < f.logical) {
			return i
		}
	}
	return -1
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

func (b *Backend) revision(s *snapshot, id *archivepb.ResourceIdentity) string {
	r := backend.NewRevision(id, b.location(s.res), 0, 0)
	for i := range s.files {
		f := s.files[i]
		r.File(backend.RevisionFile{Index: uint32(i), Path: f.path, Kind: f.kind, Logical: uint64(f.logical),
			Completed: uint64(f.completed), Selected: f.selected, Present: f.presence(), DiskBytes: f.diskBytes(), MtimeNS: f.mtime()})
	}
	return r.Sum()
}

func (f *diskFile) presence() archivepb.DiskPresence {
	if f.there {
		return archivepb.DiskPresence_DISK_PRESENCE_FINAL_NAME
	}
	return archivepb.DiskPresence_DISK_PRESENCE_ABSENT
}

// diskBytes and mtime are those of regular files: a link has neither size nor time that matter.
func (f *diskFile) diskBytes() uint64 {
	if !f.there || !f.stat.Mode.IsRegular() {
		return 0
	}
	return uint64(f.stat.Size)
}

func (f *diskFile) mtime() int64 {
	if !f.there || !f.stat.Mode.IsRegular() {
		return 0
	}
	return f.stat.MtimeNS
}
