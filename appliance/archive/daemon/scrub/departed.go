package scrub

import (
	"context"
	"errors"
	"path"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/kit/date"
	"signalbox/store"
)

// A record is kept under the name of its folder, but what it protects are the files. Those that leave their paths are remembered,
// and a folder in which they turn up inherits their digests and is scrubbed, however its owner has renamed, moved or split them.

// maxLookalikes bounds the departed files that one file is compared with.
const maxLookalikes = 200

// departed is a recorded file that has left its path.
type departed struct {
	path, sha256 string
	inode        int64
}

// noteDeparted remembers the recorded files that a folder no longer has; for a nil tree, all of them.
func (s *Scrubber) noteDeparted(ctx context.Context, c *record, tree *backend.Tree) error {
	var r *reading
	if err := s.o.Store.View(ctx, func(tx store.Reader) (err error) {
		r, err = selectReading(tx, c.id)
		return err
	}); err != nil || tree != nil && !tree.IsFolder() {
		return err
	}
	// What matters is a copy, which may be the only one. A source is its owner's to rearrange.
	if neverRead := r.Root == ""; neverRead {
		return nil
	}
	stays := func(file) bool { return false }
	if tree != nil {
		find := tree.Places()
		stays = func(f file) bool {
			i, listed := find(f.Path)
			return listed && (tree.State(i).MtimeNS == f.Mtime || tree.Files.Entry(i).GetSha256() == f.SHA256)
		}
	}
	return s.access(ctx).parts(c)(func(p part) error {
		left := slices.DeleteFunc(p.files, func(f file) bool {
			return f.Size == 0 || f.SHA256 == "" || isLitter(f.Path) || stays(f)
		})
		if len(left) == 0 {
			return nil
		}
		return s.o.Store.Update(ctx, "scrub.departed", func(tx *store.Tx) error {
			if err := deleteDeparted(tx, date.Cutoff(s.o.Clock, keepMissing)); err != nil {
				return err
			}
			added, err := insertDeparted(tx, c.id, left)
			if added > 0 {
				tx.Hint(func() { s.departures.Add(1) })
			}
			return err
		})
	})
}

// noteMissingFolder remembers the files of a folder that a listing lacks, unless a job is refreshing it.
func (s *Scrubber) noteMissingFolder(ctx context.Context, id string) error {
	var c *record
	if err := s.o.Store.View(ctx, func(tx store.Reader) error {
		busy, err := daemon.Refreshing(tx)
		if err == nil && archive.IsFolderID(id) && !slices.Contains(busy, id) {
			c, err = selectRecord(tx, id)
		}
		return err
	}); err != nil || c == nil {
		return err
	}
	if err := s.noteDeparted(ctx, c, nil); !errors.Is(err, errReplaced) {
		return err
	}
	return nil
}

// inherit adds to the record of a listed folder the departed files that it has now. One without a record is scrubbed from then on.
// It reads no content.
func (s *Scrubber) inherit(ctx context.Context, m *pb.ResourceSummary) error {
	id := m.GetResource().GetResourceId()
	now := comparison{m.GetResource().GetIdentity().GetTreeFingerprint(), s.departures.Load()}
	s.mu.Lock()
	last := s.searched[id]
	s.mu.Unlock()
	if !archive.IsFolderID(id) || now.tree == "" || now == last {
		return nil
	}
	var due bool
	if err := s.o.Store.View(ctx, func(tx store.Reader) error {
		c, err := selectOrEmpty(tx, id)
		if err == nil && (c.Gone || c.Tree != now.tree) {
			due, err = anyDeparted(tx, date.Cutoff(s.o.Clock, keepMissing))
		}
		return err
	}); err != nil || !due {
		return err
	}
	var searched bool
	err := s.reviseRecord(ctx, id, func(c *record) (bool, error) {
		tree, err := s.o.Content.ContentTree(ctx, id, backend.TreeOptions{CachedOnly: true})
		if err != nil {
			return false, nil // it has changed again, and is searched when it is next listed
		}
		root, err := s.o.Roots.Root(tree.Location.RootID)
		if err != nil {
			return false, nil
		}
		searched = true
		a := s.access(ctx)
		arrived, err := a.arrivals(c, tree)
		if err != nil || len(arrived) == 0 {
			return false, err
		}
		c.Place = nil
		stored := withFiles(a.parts(c), arrived)
		if c.Tree != "" && !c.Gone {
			// Following the tree would hide its other changes from the scrub that is to report them.
			return true, stored(func(p part) error { return a.replace(c, p, p) })
		}
		c.Gone, c.wanted = false, max(c.wanted, inHours)
		f := follower{access: a, record: c, root: root, tree: tree}
		_, err = f.follow(stored)
		return true, err
	})
	if err == nil && searched {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.searched[id] = now
	}
	return err
}

// withFiles adds sorted files to the parts that their paths belong in.
func withFiles(stored parts, added []file) parts {
	return func(do func(part) error) error {
		left := added
		return stored(func(p part) error {
			n := len(left)
			if p.until != "" {
				n, _ = slices.BinarySearchFunc(left, file{Path: p.until}, byPath)
			}
			if n > 0 {
				p.files, p.unsaved, left = append(p.files, left[:n]...), true, left[n:]
				slices.SortFunc(p.files, byPath)
			}
			return do(p)
		})
	}
}

// move is what differs between the old and the new path of a file. Files that were moved together have the same one.
type move struct{ from, to string }

func moveOf(from, to string) move {
	for from != "." && to != "." && path.Base(from) == path.Base(to) {
		from, to = path.Dir(from), path.Dir(to)
	}
	return move{from, to}
}

// lookalike is a file with the size and mtime of a departed one, and other bytes.
type lookalike struct {
	file
	was       departed
	sameInode bool
}

// arrivals returns the departed files that a folder has under paths which its record lacks, sorted, with the digests that they
// should have.
func (a access) arrivals(c *record, tree *backend.Tree) (arrived []file, err error) {
	var lookalikes []lookalike
	intact := map[move]int{} // how many more files are intact than not
	search := func(tx store.Reader, i int) error {
		e, state := tree.Files.Entry(i), tree.State(i)
		f := file{Path: e.GetPath(), Disk: tree.Files.DiskPath(i), Size: state.Size, Mtime: state.MtimeNS, SHA256: e.GetSha256()}
		list, err := selectDeparted(tx, &f, maxLookalikes)
		if len(list) > 0 && list[0].sha256 == f.SHA256 {
			arrived = append(arrived, f)
		}
		for _, was := range list {
			if was.sha256 == f.SHA256 {
				intact[moveOf(was.path, f.Path)]++
				continue
			}
			intact[moveOf(was.path, f.Path)]--
			lookalikes = append(lookalikes, lookalike{f, was, was.inode == int64(state.Inode)})
		}
		return err
	}
	if err := a.eachUnrecorded(c, tree, search); err != nil {
		return nil, err
	}
	lookalikes = slices.DeleteFunc(lookalikes, func(l lookalike) bool {
		// A finding stops jobs, so likeness is not enough. Inodes are reused, and unpacked files share a whole second.
		withNeighbours := intact[moveOf(l.was.path, l.Path)] > 0
		return !withNeighbours && (!l.sameInode || l.Mtime%1e9 == 0)
	})
	damaged, err := a.asDeparted(c, lookalikes)
	arrived = append(arrived, damaged...)
	slices.SortStableFunc(arrived, byPath)
	return slices.CompactFunc(arrived, func(a, b file) bool { return a.Path == b.Path }), err
}

// asDeparted gives lookalikes their old digests. It leaves out those whose bytes the record has under another path, as after
// they were accepted.
func (a access) asDeparted(c *record, lookalikes []lookalike) (files []file, err error) {
	if len(lookalikes) == 0 {
		return nil, nil
	}
	unknown := map[string]bool{}
	for _, l := range lookalikes {
		unknown[l.SHA256] = true
	}
	err = a.eachFile(c, func(f *file) error {
		delete(unknown, f.SHA256)
		return nil
	})
	for _, l := range lookalikes {
		if unknown[l.SHA256] {
			l.SHA256 = l.was.sha256
			files = append(files, l.file)
		}
	}
	return files, err
}

// eachUnrecorded calls do with the places of the files of a folder that its record lacks, a part's worth in each transaction.
func (a access) eachUnrecorded(c *record, tree *backend.Tree, do func(tx store.Reader, i int) error) error {
	next := 0
	return a.parts(c)(func(p part) error {
		slices.SortFunc(p.files, byPath)
		var places []int
		for ; next < tree.Files.Len(); next++ {
			e := tree.Files.Entry(next)
			if p.until != "" && e.GetPath() >= p.until {
				break
			}
			if _, recorded := slices.BinarySearchFunc(p.files, file{Path: e.GetPath()}, byPath); !recorded && isRead(e) && e.GetSha256() != "" {
				places = append(places, next)
			}
		}
		for some := range slices.Chunk(places, partFiles) {
			if err := a.view(func(tx store.Reader) (err error) {
				for i := 0; i < len(some) && err == nil; i++ {
					err = do(tx, some[i])
				}
				return err
			}); err != nil {
				return err
			}
		}
		return nil
	})
}
