package plain

import (
	"context"
	"crypto/sha256"

	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/backend/hashcache"
)

// What the backend finds out so that messages can name a file.

const letItRest = "stop what writes to it, or wait until it is finished"

// digest implements backend.Tree.Digest.
func (s *snapshot) digest(i int) ([sha256.Size]byte, bool) {
	return s.files[i].digest, s.files[i].digest != [sha256.Size]byte{}
}

// state implements backend.Tree.State.
func (s *snapshot) state(i int) hashcache.Key { return hashcache.KeyOf(s.files[i].stat) }

// touchedLast is the file with the latest ctime, which no program can set back; an empty one if none is there.
func (s *snapshot) touchedLast() *diskFile {
	last := &diskFile{}
	for i := range s.files {
		if f := s.files[i]; f.there && f.stat.CtimeNS > last.stat.CtimeNS {
			last = f
		}
	}
	return last
}

// beside counts the files in a torrent's directory that are not the torrent's, and names the first ones.
func (s *snapshot) beside(ctx context.Context) (names []string, count uint32) {
	if !s.anythingThere() || s.files[0].path == s.res.name {
		return nil, 0
	}
	own := make(map[string]bool, len(s.files))
	for i := range s.files {
		own[s.files[i].path] = true
	}
	return disk.Beside(ctx, s.root, s.res.dir, s.res.name, own)
}
