package snapshot

import (
	"context"
	"errors"
	"hash/maphash"
	"slices"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/snapshot/stamp"
)

// The names in a source's state directory.
const (
	sourceStamps = "stamps"
	capturesDir  = "captures"
)

// Source is a directory that is backed up. One goroutine uses it at a time, and a Scan serves until the next one begins.
type Source struct {
	root, state *beneath.Root
	busy        map[string]bool
}

// NewSource keeps its cache and its captures of busy files in state, a directory of its own. Scans work without room there.
func NewSource(root, state *beneath.Root) *Source {
	return &Source{root: root, state: state, busy: map[string]bool{}}
}

// Capture has the next scans copy the files that a run has found busy, so that they cannot change between scan and transfer again.
func (s *Source) Capture(paths ...string) {
	for _, path := range paths {
		s.busy[path] = true
	}
}

// ScanOptions change what a scan reads.
type ScanOptions struct {
	// Ignore reports a path that is left out, with all below it; nil: none is.
	Ignore func(path string, isDir bool) bool
	// Scrub is read although it is known, to find other bytes under an unchanged ctime; it may be nil.
	Scrub *Part
}

// State is what a scan has found.
type State struct {
	Tree  Hash  `json:"tree"`
	Attrs Attrs `json:"attrs"` // of the directory itself
	// Corrupt has the present bytes of the files that have changed although nothing wrote them. Tree has their earlier bytes.
	Corrupt Hash `json:"corrupt,omitzero"`
	// Unread names what could not be read.
	Unread []Problem `json:"unread,omitempty"`
	// Private names the directories whose secrets the caller of the scan has left out.
	Private []string `json:"private,omitempty"`
	// Mounts identifies the mounts by their paths; "" is the one that the directory lies on.
	Mounts map[string]string `json:"mounts,omitempty"`
}

// Scan is a State, and the Origin of its trees and contents.
type Scan struct {
	State
	source   *Source
	pages    map[Hash]string
	captured map[string]Hash // by path
	seed     maphash.Seed
	served   []uint64 // sorted; see fileID
}

// fileID stands for a file of the scan, so that Send serves no other: a destination must not get at ignored files.
func (s *Scan) fileID(path string, h Hash) uint64 {
	return maphash.Comparable(s.seed, Wanted{Path: path, Hash: h})
}

// Scan describes the directory. It writes nothing there.
func (s *Source) Scan(ctx context.Context, o ScanOptions) (*Scan, error) {
	stamps := stamp.Load[Hash](s.state, sourceStamps)
	sc := newScanner(ctx, s.root, stamps, o)
	sc.captures = &captures{source: s, kept: map[string]bool{}}
	sc.scan.source = s
	sc.skipDev, sc.skipIno = s.state.Identity()
	scan, err := sc.run()
	if stamps.Save(err == nil); err != nil {
		return nil, err
	}
	sc.captures.sweep()
	return scan, nil
}

// Pages implements Origin.
func (s *Scan) Pages(ctx context.Context, hashes []Hash) ([][]byte, error) {
	return (&forest{ctx: ctx, made: s.pages}).sendPages(hashes)
}

// Send implements Origin.
func (s *Scan) Send(ctx context.Context, files []Wanted, receive func(Wanted, Content) error) error {
	return sendFiles(ctx, files, s.open, receive)
}

func (s *Scan) open(w Wanted) (*beneath.File, error) {
	if _, found := slices.BinarySearch(s.served, s.fileID(w.Path, w.Hash)); !found {
		return nil, errors.New("the scan has no such file")
	}
	if s.captured[w.Path] == w.Hash {
		return s.source.state.Open(join(capturesDir, w.Hash.String()))
	}
	f, err := s.source.root.Open(w.Path)
	if beneath.IsNotFound(err) {
		return nil, ErrChanged
	}
	return f, err
}
