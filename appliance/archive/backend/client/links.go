package client

import (
	"slices"
	"time"

	"signalbox/appliance/archive/backend/disk"
)

// linkSearch is what a search for symbolic links has met at and below the top of a complete torrent. It is never changed.
type linkSearch struct {
	top   string
	added time.Time
	met   []disk.Inode
}

// leadsFromTorrent is leadsFrom for the names that a torrent's top may have. With recall it goes by an earlier search of that
// torrent, so that a batch reads the folders of a large client once and not for each preview. That misses a link which has taken
// the place of a file since; whoever takes files away does not recall.
func (r *reach) leadsFromTorrent(a *About, t *Torrent, recall bool) bool {
	if !t.Complete {
		return r.leadsFrom(t.Top) || r.leadsFrom(t.Top+a.Suffix)
	}
	s, searched := r.b.memory.searches.get(t.Handle)
	if recall && searched && s.top == t.Top && s.added.Equal(t.Added) && !slices.ContainsFunc(s.met, r.marks.LeadsTo) {
		return false
	}
	r.met = nil
	if r.leadsFrom(t.Top) {
		return true
	}
	if r.looks != 0 && len(r.met) > 0 { // it was not cut short, and the files are there
		r.b.memory.searches.put(t.Handle, &linkSearch{top: t.Top, added: t.Added, met: r.met})
	}
	return false
}
