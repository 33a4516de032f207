package scrub

import (
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/folder"
)

// swaps tells corruption from a file that has taken the name of another with its size and mtime.
type swaps struct {
	stored parts
	tree   *backend.Tree
	left   map[fileVersion]bool // what recorded paths no longer have; read when it is first needed
}

type fileVersion struct {
	sha256 string
	mtime  int64
}

// explain reports a file that looks corrupt, but whose bytes and mtime have left another path of the folder.
func (s *swaps) explain(was, now *file) (bool, error) {
	var err error
	hasLeft := func() bool {
		if s.left == nil {
			err = s.read()
		}
		return s.left[fileVersion{now.SHA256, now.Mtime}]
	}
	swapped := s.tree.IsFolder() && was.judge(now, folder.Clues{KnownBytes: hasLeft}) == folder.Renamed
	return swapped, err
}

func (s *swaps) read() error {
	s.left = map[fileVersion]bool{}
	find := s.tree.Places()
	return s.stored(func(p part) error {
		for _, f := range p.files {
			i, listed := find(f.Path)
			if !listed || s.tree.Files.Entry(i).GetSha256() != f.SHA256 {
				s.left[fileVersion{f.SHA256, f.Mtime}] = true
			}
		}
		return nil
	})
}
