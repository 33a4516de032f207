package scrub

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/torrent"
)

// follower brings a record up to a tree as it is now. A file with its recorded size and time keeps its recorded digest, whatever the
// backend has read since.
type follower struct {
	access
	*record
	root *beneath.Root
	tree *backend.Tree
	// proven tells which files a job has read back, with the digest if it knows one; nil: none.
	proven func(i int) (digest string, read bool)
	// visit is given each file of the new record, in order; may be nil.
	visit func(*file)

	next                    int // place in the tree
	swaps                   swaps
	sum                     *torrent.TreeFingerprint
	count, unread, unlisted int
}

// follow counts the files that are not proven.
func (f *follower) follow(stored parts) (unread int, err error) {
	id := f.tree.Header.GetResource().GetIdentity()
	f.V1, f.V2, f.Name = id.GetInfohashV1(), id.GetInfohashV2(), id.GetDisplayName()
	f.Root, f.Dir, f.Selection = f.tree.Location.RootID, f.tree.Location.Dir, f.tree.SelectionToken()
	f.Partial, f.Bytes, f.sum = false, 0, torrent.NewTreeFingerprint()
	f.swaps = swaps{stored: stored, tree: f.tree}
	if err := stored(f.part); err != nil {
		return 0, err
	}
	if !f.plain() || f.unlisted > 0 && f.Tree != "" {
		return f.unread + f.unlisted, nil
	}
	was := f.Tree
	if f.Tree = id.GetTreeFingerprint(); f.count > 0 {
		f.Tree, err = f.sum.Sum()
	}
	if f.Tree != was {
		f.ReadAt = time.Time{}
	}
	return f.unread, err
}

func byPath(a, b file) int { return strings.Compare(a.Path, b.Path) }

// part follows one stored part, which becomes several if it has grown.
func (f *follower) part(was part) error {
	end, left := f.tree.Files.Len(), slices.SortedFunc(slices.Values(was.files), byPath)
	if was.until != "" {
		end = f.tree.PlaceOf(was.until)
	}
	for now := (part{from: was.from}); ; now = (part{from: now.until}) {
		last, stored := end, len(left)
		if f.tree.IsFolder() && end-f.next > 2*partFiles {
			last = f.next + partFiles
			now.until = f.tree.Files.Entry(last).GetPath()
			stored, _ = slices.BinarySearchFunc(left, file{Path: now.until}, byPath)
		}
		var err error
		if now.files, err = f.filesUpTo(last, left[:stored]); err != nil {
			return err
		}
		if err := f.replace(f.record, was, now); err != nil || last == end {
			return err
		}
		left = left[stored:]
	}
}

// filesUpTo makes the records of the tree's next files from those that are stored of the same range of paths.
func (f *follower) filesUpTo(end int, stored []file) (files []file, err error) {
	before := make(map[string]file, len(stored))
	for _, was := range stored {
		before[was.Path] = was
	}
	for ; f.next < end; f.next++ {
		e := f.tree.Files.Entry(f.next)
		if e.GetKind() == pb.FileKind_FILE_KIND_SYMLINK {
			f.sum.Symlink(e.GetPath(), archive.LinkIdentity(e.GetSymlinkTarget(), e.GetLinkText()))
		}
		if e.GetKind() != pb.FileKind_FILE_KIND_REGULAR {
			continue
		}
		was, recorded := before[e.GetPath()]
		delete(before, e.GetPath())
		now, keep, err := f.file(e, was, recorded)
		if err != nil {
			return nil, err
		}
		if !keep {
			continue
		}
		files = append(files, now)
		if b, _ := hex.DecodeString(now.SHA256); len(b) == sha256.Size {
			f.sum.File(now.Path, uint64(now.Size), [sha256.Size]byte(b))
		}
	}
	unlisted := f.keepUnlisted(f.root, before)
	files = append(files, unlisted...)
	if f.tree.IsFolder() && len(unlisted) > 0 {
		slices.SortFunc(files, byPath)
	}
	f.count += len(files)
	f.unlisted += len(unlisted)
	for i := range files {
		f.Bytes += files[i].Size
		if f.visit != nil {
			f.visit(&files[i])
		}
	}
	return files, nil
}

// file makes the record of the next entry; keep is false if it has none.
func (f *follower) file(e *pb.FileEntry, was file, recorded bool) (out file, keep bool, err error) {
	digest, read := "", false
	if f.proven != nil {
		digest, read = f.proven(f.next)
	}
	now, whole, err := describe(f.root, f.tree, f.next, e)
	if err != nil {
		return out, false, err
	}
	swapped, err := f.swaps.explain(&was, &now)
	if err != nil {
		return out, false, err
	}
	if swapped {
		f.note(&was, pb.FindingKind_FINDING_KIND_EDITED)
		was, recorded = file{}, false
	}
	out = now
	verdict := was.judge(&now, folder.Clues{})
	switch {
	case read && digest == "" && recorded && f.plain() && verdict == folder.Corrupt:
		// An adoption holds the bytes against what the backend has hashed, and that may be the rot itself.
		out.SHA256, read = was.SHA256, false
		f.note(&out, pb.FindingKind_FINDING_KIND_ROTTEN)
	case read && out.Disk != "":
		if digest != "" {
			out.SHA256 = digest
		}
		delete(f.Findings, out.Path)
	case recorded && (f.plain() || e.GetSelected()) && !(whole && f.edited(&was, verdict)):
		out = was
		out.Disk = f.tree.Files.DiskPath(f.next)
		// A scrub by pieces skips those that unselected files share, so the backend's reading of them decides.
		f.Partial = f.Partial || f.Selection != "" && !whole && out.Size > 0
	case !whole:
		f.Partial = f.Partial || e.GetLogicalBytes() > 0 && (f.plain() || e.GetSelected()) // Transmission never makes an empty file
		delete(f.Findings, e.GetPath())
		return out, false, nil
	}
	if !read {
		f.unread++
		f.compareDigest(f.root, &out, &now)
	}
	return out, true, nil
}

// describe makes the record of a file as it is now; it has no Disk if it is not there. whole: the backend holds it as complete.
func describe(root *beneath.Root, tree *backend.Tree, i int, e *pb.FileEntry) (f file, whole bool, err error) {
	f = file{Path: e.GetPath()}
	if e.GetPresent() != pb.DiskPresence_DISK_PRESENCE_FINAL_NAME {
		return f, false, nil
	}
	if tree.IsFolder() {
		// Recording the old digest under the mtime of a later edit would make that edit look like corruption.
		f.Size, f.Mtime = tree.State(i).Size, tree.State(i).MtimeNS
	} else if st, err := root.Lstat(tree.Files.DiskPath(i)); err == nil {
		f.Size, f.Mtime = st.Size, st.MtimeNS
	} else if beneath.IsNotFound(err) {
		return f, false, nil
	} else {
		return f, false, err
	}
	f.Disk = tree.Files.DiskPath(i)
	whole = e.GetCompletedBytes() == e.GetLogicalBytes() && uint64(f.Size) == e.GetLogicalBytes()
	if whole && f.Size == 0 {
		f.SHA256 = fmt.Sprintf("%x", sha256.Sum256(nil))
	} else if whole && tree.Digest != nil {
		if digest, known := tree.Digest(i); known && digest != [32]byte{} {
			f.SHA256 = hex.EncodeToString(digest[:])
		}
	}
	return f, whole, nil
}

// edited reports whether a recorded file is to be recorded anew. A plain tree is what its owner makes of it. The bytes of a
// torrent's file are right or wrong for good, so it takes a new time only together with its old digest.
func (c *record) edited(was *file, verdict folder.Verdict) bool {
	switch {
	case verdict == folder.Touched:
		delete(c.Findings, was.Path)
		return true
	case verdict == folder.Edited && c.plain():
		c.note(was, pb.FindingKind_FINDING_KIND_EDITED)
		return true
	}
	return false
}

// keepUnlisted goes through the recorded files that the tree lacks. A backend leaves out a file that it cannot read, which
// is just the one to look at.
func (c *record) keepUnlisted(root *beneath.Root, missing map[string]file) (kept []file) {
	for _, path := range slices.Sorted(maps.Keys(missing)) {
		f := missing[path]
		if st, err := root.Lstat(f.Disk); err == nil && f.as(st) && !c.writtenSilently(root, &f) || beneath.CodeOf(err) == beneath.ReadError {
			kept = append(kept, f)
		} else {
			c.note(&f, pb.FindingKind_FINDING_KIND_REMOVED)
		}
	}
	return kept
}
