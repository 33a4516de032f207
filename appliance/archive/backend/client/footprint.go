package client

import (
	"path"
	"strings"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
)

func (s *shape) addWanted(name string, bytes int64) {
	if s.wanted.add(name, bytes); bytes > s.largest.Bytes {
		s.largest = File{Path: name, Bytes: bytes}
	}
}

// footprint points at a torrent's own file or folder. One without a folder shares its directory, so its largest file stands for it.
func footprint(t *Torrent, s shape, at backend.Location) *archivepb.Footprint {
	if top, own := t.ownTop(); own {
		return backend.NewFootprint(at.RootID, path.Join(at.Dir, top), s.selected, nil)
	}
	return backend.NewFootprint(at.RootID, path.Join(at.Dir, s.largest.Path), uint64(s.largest.Bytes), nil)
}

// ownTop is the torrent's only file or its top folder, below Dir; own is false if its files lie directly in Dir.
func (t *Torrent) ownTop() (top string, own bool) {
	top, own = strings.CutPrefix(t.Top, strings.TrimSuffix(t.Dir, "/")+"/")
	return top, own && top != ""
}
