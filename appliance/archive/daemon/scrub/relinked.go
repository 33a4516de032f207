package scrub

import (
	"context"
	"slices"

	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/store"
)

// Relinked follows files whose ctime has moved only because a job of this daemon added or removed a name.
func (s *Scrubber) Relinked(ctx context.Context, before, after []hashcache.Key) error {
	others, err := s.otherNames(ctx, before, after)
	if err != nil {
		return err
	}
	return s.o.Store.Update(ctx, "scrub.relinked", func(tx *store.Tx) error {
		for i, k := range before {
			if err := moveCtime(tx, k, after[i].CtimeNS); err != nil {
				return err
			}
		}
		for k, ctime := range others {
			if err := moveCtime(tx, k, ctime); err != nil {
				return err
			}
		}
		return nil
	})
}

// otherNames finds the new ctimes of recorded hard links on mounts that give each name an inode number of its own. Such a link was
// read with the size, mtime and ctime that the file had before, and now has exactly the ctime that the job gave the file.
func (s *Scrubber) otherNames(ctx context.Context, before, after []hashcache.Key) (map[hashcache.Key]int64, error) {
	others := map[hashcache.Key]int64{}
	for _, id := range s.o.Roots.ContentRoots() {
		root, err := s.o.Roots.Root(id)
		if err != nil || !root.NumbersNames() {
			continue
		}
		device, _ := root.Identity()
		var ctimes []int64
		became := map[fileStat][]int64{}
		for i, k := range slices.Backward(before) { // backwards, because one file may have changed several times
			if k.Device == device {
				from := fileStat{Size: k.Size, Mtime: k.MtimeNS, Ctime: k.CtimeNS}
				to := fileStat{Size: k.Size, Mtime: k.MtimeNS, Ctime: after[i].CtimeNS}
				all := slices.Concat(became[from], became[to], []int64{to.Ctime})
				slices.Sort(all)
				became[from], ctimes = slices.Compact(all), append(ctimes, k.CtimeNS)
			}
		}
		if len(ctimes) == 0 {
			continue
		}
		files, err := store.Get(ctx, s.o.Store, func(tx store.Reader) ([]readFile, error) { return selectReadFilesByCtime(tx, id, ctimes) })
		if err != nil {
			return nil, err
		}
		for _, f := range files {
			if st, err := root.Lstat(f.disk); err == nil && slices.Contains(became[fileStat{Size: f.Size, Mtime: f.Mtime, Ctime: f.Ctime}], st.CtimeNS) {
				others[hashcache.Key{Inode: uint64(f.Inode), Size: f.Size, MtimeNS: f.Mtime, CtimeNS: f.Ctime}] = st.CtimeNS
			}
		}
	}
	return others, nil
}
