package plain

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
)

// digestPrefix is what a listing remembers of each file, so that a search walks only the folders that may have it.
func digestPrefix(digest [sha256.Size]byte) uint32 { return binary.BigEndian.Uint32(digest[:]) }

func (s *snapshot) digestPrefixes() []uint32 {
	if s.m != nil {
		return nil
	}
	list := make([]uint32, 0, len(s.files))
	for i := range s.files {
		if f := s.files[i]; f.known && f.logical > 0 {
			list = append(list, digestPrefix(f.digest))
		}
	}
	slices.Sort(list)
	return list
}

// Locate implements backend.Folders.
func (b *Backend) Locate(ctx context.Context, wanted map[[sha256.Size]byte]bool, found func(backend.Located)) error {
	b.mu.Lock()
	listed := b.listedAll
	b.mu.Unlock()
	if !listed {
		if _, err := b.ListResources(ctx); err != nil {
			return err
		}
	}
	b.mu.Lock()
	memo := b.memo
	b.mu.Unlock()
	for id, sum := range memo {
		if !sum.mayHave(wanted) {
			continue
		}
		s, err := b.current(ctx, id, false)
		if err == nil {
			_, err = b.recall(ctx, s)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		for i := 0; err == nil && i < len(s.files); i++ { // a folder that cannot be read has nothing to give
			if f := s.files[i]; f.known && f.kind == archivepb.FileKind_FILE_KIND_REGULAR && wanted[f.digest] {
				found(backend.Located{RootID: b.o.Roots[s.res.root].ID, Name: s.diskName(f), SHA256: f.digest})
			}
		}
	}
	return nil
}

func (s *summary) mayHave(wanted map[[sha256.Size]byte]bool) bool {
	if len(s.digests) == 0 {
		return false
	}
	for digest := range wanted {
		if _, found := slices.BinarySearch(s.digests, digestPrefix(digest)); found {
			return true
		}
	}
	return false
}
