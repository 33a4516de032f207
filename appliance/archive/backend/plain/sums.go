package plain

import (
	"slices"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/torrent"
)

// sums are the digests of a snapshot that listings and trees report. Each takes a pass over all entries.
type sums struct {
	fingerprint, revision, shape, attributes, entries string
}

// summed are the sums of a folder with the entries that they were made from. A job looks at the same ones many times.
type summed struct {
	sums
	root          int
	dir           string
	files, others []*diskFile
}

// sharesSums reports a large folder whose sums depend on nothing but its entries and its place.
func (s *snapshot) sharesSums() bool {
	return s.m == nil && s.res.asOf.IsZero() && len(s.files) >= largeFolder
}

// knownSums are those of an earlier snapshot with the same entries.
func (s *snapshot) knownSums() (sums, bool) {
	if !s.sharesSums() {
		return sums{}, false
	}
	last := s.lineage.summed.Load()
	if last == nil || last.root != s.res.root || last.dir != s.res.dir {
		return sums{}, false
	}
	return last.sums, slices.EqualFunc(last.files, s.files, sameEntry) && slices.EqualFunc(last.others, s.others, sameEntry)
}

// sumsOf returns the sums of a snapshot and the identity of its resource.
func (b *Backend) sumsOf(s *snapshot) (sums, *archivepb.ResourceIdentity, error) {
	if known, ok := s.knownSums(); ok {
		return known, s.treeIdentity(known.fingerprint), nil
	}
	id, err := s.identity()
	if err != nil {
		return sums{}, nil, err
	}
	made := sums{fingerprint: id.GetTreeFingerprint(), revision: b.revision(s, id)}
	made.shape, made.attributes = s.shapeAndAttributes()
	if s.m == nil {
		made.entries = s.entriesDigest()
	}
	if s.sharesSums() {
		s.lineage.summed.Store(&summed{sums: made, root: s.res.root, dir: s.res.dir, files: slices.Clone(s.files), others: slices.Clone(s.others)})
	}
	return made, id, nil
}

func (s *snapshot) shapeAndAttributes() (shape, attributes string) {
	if known, ok := s.knownSums(); ok {
		return known.shape, known.attributes
	}
	shape = s.shape()
	return shape, s.attributesRevision(shape)
}

// trimSums keeps the sums from holding any entries in memory but the latest. The caller holds the lock.
func (l *lineage) trimSums() {
	last := l.summed.Swap(nil)
	if last != nil && slices.EqualFunc(last.files, l.files, sameEntry) {
		trimmed := *last
		trimmed.files = l.files
		l.summed.Store(&trimmed)
	}
}

func sameEntry(a, b *diskFile) bool {
	if a == b {
		return true
	}
	x, y := *a, *b
	x.rare, y.rare = nil, nil
	return x == y && a.extra() == b.extra()
}

func (s *snapshot) treeIdentity(fingerprint string) *archivepb.ResourceIdentity {
	return &archivepb.ResourceIdentity{TreeFingerprint: fingerprint, DisplayName: torrent.DisplayName(s.res.name)}
}
