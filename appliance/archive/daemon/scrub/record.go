package scrub

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/store"
)

// record is what is kept of one copy.
type record struct {
	id      string
	version int64 // raised by each commit: a scrub of an earlier one stores nothing
	wanted  urgency
	state
	files []file
}

// state is the part of a record that a scrub changes as it goes. It is stored as JSON.
type state struct {
	V1        string             `json:"v1,omitempty"`
	V2        string             `json:"v2,omitempty"`
	Tree      string             `json:"tree,omitempty"`
	Name      string             `json:"name,omitempty"`
	Root      string             `json:"root,omitempty"`
	Dir       string             `json:"dir,omitempty"`
	Bytes     int64              `json:"bytes,omitempty"`
	Partial   bool               `json:"partial,omitempty"`   // some selected files are not among the files, or not proven
	Selection string             `json:"selection,omitempty"` // as backend.SelectionToken names it
	ReadAt    time.Time          `json:"read_at,omitzero"`
	EndedAt   time.Time          `json:"ended_at,omitzero"`
	Findings  map[string]finding `json:"findings,omitempty"` // by path
	Problem   string             `json:"problem,omitempty"`
	Gone      bool               `json:"gone,omitempty"`
	Place     *place             `json:"place,omitempty"` // of the scrub that has begun
	// Suspects are the files, by path, that control found different in another copy. The next scrub takes them into the record.
	Suspects map[string]suspect `json:"suspects,omitempty"`
}

type finding struct {
	Kind   pb.FindingKind `json:"kind"`
	SHA256 string         `json:"sha256,omitempty"`
	// FoundState and FoundSHA256 name the damaged version of a torrent's file, as in pb.FileFinding.
	FoundState  string `json:"found_state,omitempty"`
	FoundSHA256 string `json:"found_sha256,omitempty"`
	// Links and Writable are as in pb.FileFinding.
	Links    []string `json:"links,omitempty"`
	Writable bool     `json:"writable,omitempty"`
	// Listed: it was found by the backend's digests, and no scrub has read the file since.
	Listed bool `json:"listed,omitempty"`
	// Earlier: the scrub that has begun has not found it again so far.
	Earlier bool `json:"earlier,omitempty"`
}

// place is how far a scrub is: by digests in a file, or by pieces.
type place struct {
	Began  time.Time `json:"began"`
	Done   int64     `json:"done"`
	Spoilt bool      `json:"spoilt,omitempty"` // a file was not as recorded
	File   int       `json:"file,omitempty"`
	Offset int64     `json:"offset,omitempty"`
	Hash   []byte    `json:"hash,omitempty"` // of the bytes before Offset, unfinished
	Piece  int       `json:"piece,omitempty"`
}

// file is a regular file as it was when its bytes were proven.
type file struct {
	Path   string `json:"p"`
	Disk   string `json:"d"` // below the root
	Size   int64  `json:"s"`
	Mtime  int64  `json:"t"`
	SHA256 string `json:"h,omitempty"` // empty: only the torrent's pieces tell
	// Other is the digest that the backend now has under the same size and time, if it differs. Only in a plain tree.
	Other string `json:"o,omitempty"`
	// Accepted: a user, or a job that a user allowed, put these bytes in place of others of the same size and time.
	Accepted bool `json:"a,omitempty"`
	// Began is how it was when the last scrub began.
	Began fileStat `json:"b,omitzero"`
}

func (f *file) as(st beneath.Stat) bool {
	return st.Mode.IsRegular() && st.Size == f.Size && st.MtimeNS == f.Mtime
}

func (f *file) rottedInto(now *file) bool {
	return now.Size == f.Size && now.Mtime == f.Mtime && f.SHA256 != "" && now.SHA256 != "" && now.SHA256 != f.SHA256
}

func (c *record) plain() bool { return c.V1 == "" && c.V2 == "" }

func (c *record) rotten() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(c.Findings)), func(f finding) bool { return archive.IsRot(f.Kind) })
}

func (c *record) note(f *file, kind pb.FindingKind) {
	if c.Findings == nil {
		c.Findings = map[string]finding{}
	}
	c.Findings[f.Path] = finding{Kind: kind, SHA256: f.SHA256}
}

// Committed records a copy that a job has committed. proven tells which files of the tree the job has read back, with the
// digest if it knows one. Repeating it is harmless.
func (s *Scrubber) Committed(ctx context.Context, tree *backend.Tree, proven func(i int) (digest string, read bool)) error {
	id := tree.Header.GetResource().GetResourceId()
	root, err := s.o.Roots.Root(tree.Location.RootID)
	if err != nil {
		return err
	}
	c := &record{id: id}
	err = s.o.Store.View(ctx, func(tx store.Reader) error {
		before, err := selectRecord(tx, id)
		if before == nil || before.Gone {
			return err
		}
		c = before
		c.files, err = selectFiles(tx, id)
		return err
	})
	if err != nil {
		return err
	}
	mended, found := c.rotten(), maps.Clone(c.Findings)
	unread, err := c.follow(root, tree, proven)
	if err != nil {
		return err
	}
	others, err := s.repairedToo(ctx, id, root, slices.DeleteFunc(slices.Clone(c.files), func(f file) bool {
		return !archive.IsRot(found[f.Path].Kind) || archive.IsRot(c.Findings[f.Path].Kind)
	}))
	if err != nil {
		return err
	}
	// What a job has removed or replaced is no news to anybody.
	maps.DeleteFunc(c.Findings, func(_ string, f finding) bool { return c.plain() && !archive.IsRot(f.Kind) })
	c.Place, c.Problem = nil, ""
	return s.o.Store.Update(ctx, "scrub.committed", func(tx *store.Tx) error {
		if err := putCommitted(tx, c, unread == 0); err != nil {
			return err
		}
		for _, other := range others {
			if err := cmp.Or(putCommitted(tx, other, false), want(tx, other.id, atOnce)); err != nil {
				return err
			}
			s.changed(tx, other.id)
		}
		s.changed(tx, id)
		tx.Hint(func() { s.reconsider(func() {}) })
		if mended && unread > 0 {
			return want(tx, id, atOnce)
		}
		return nil
	})
}

// follow brings the record up to the tree as it is now, and counts the files that are not proven. A file with its recorded
// size and time keeps its recorded digest, whatever the backend has read since.
func (c *record) follow(root *beneath.Root, tree *backend.Tree, proven func(i int) (string, bool)) (unread int, err error) {
	id := tree.Header.GetResource().GetIdentity()
	c.V1, c.V2, c.Name, c.Root, c.Partial = id.GetInfohashV1(), id.GetInfohashV2(), id.GetDisplayName(), tree.Location.RootID, false
	c.Dir, c.Selection = tree.Location.Dir, tree.SelectionToken()
	before := make(map[string]file, len(c.files))
	for _, f := range c.files {
		before[f.Path] = f
	}
	c.files = nil
	sum := torrent.NewTreeFingerprint()
	for i := range tree.Files.Len() {
		e := tree.Files.Entry(i)
		if e.GetKind() == pb.FileKind_FILE_KIND_SYMLINK {
			sum.Symlink(e.GetPath(), archive.LinkIdentity(e.GetSymlinkTarget(), e.GetLinkText()))
		}
		if e.GetKind() != pb.FileKind_FILE_KIND_REGULAR {
			continue
		}
		was, recorded := before[e.GetPath()]
		delete(before, e.GetPath())
		digest, read := proven(i)
		f, whole, err := describe(root, tree, i, e)
		if err != nil {
			return 0, err
		}
		now := f
		switch {
		case read && digest == "" && recorded && c.plain() && was.rottedInto(&f):
			// An adoption holds the bytes against what the backend has hashed, and that may be the rot itself.
			f.SHA256, read = was.SHA256, false
			c.note(&f, pb.FindingKind_FINDING_KIND_ROTTEN)
		case read && f.Disk != "":
			if digest != "" {
				f.SHA256 = digest
			}
			f.Accepted = was.rottedInto(&f) || was.Accepted && was.SHA256 == f.SHA256
			delete(c.Findings, f.Path)
		case recorded && (c.plain() || e.GetSelected()) && !c.edited(&was, &f, whole):
			f = was
			f.Disk = tree.Files.DiskPath(i)
			// A scrub by pieces skips those that unselected files share, so the backend's reading of them decides.
			c.Partial = c.Partial || c.Selection != "" && !whole && f.Size > 0
		case !whole:
			c.Partial = c.Partial || e.GetLogicalBytes() > 0 && (c.plain() || e.GetSelected()) // Transmission never makes an empty file
			delete(c.Findings, e.GetPath())
			continue
		}
		if !read {
			unread++
			c.applySuspect(&f, &now)
			c.compareDigest(root, &f, &now)
		}
		c.files = append(c.files, f)
		if b, _ := hex.DecodeString(f.SHA256); len(b) == 32 {
			sum.File(f.Path, uint64(f.Size), [32]byte(b))
		}
	}
	c.Suspects = nil
	unlisted := c.keepUnlisted(root, before)
	c.Bytes = 0
	for _, f := range c.files {
		c.Bytes += f.Size
	}
	if !c.plain() || unlisted > 0 && c.Tree != "" {
		return unread + unlisted, nil
	}
	was := c.Tree
	if c.Tree = id.GetTreeFingerprint(); len(c.files) > 0 {
		c.Tree, err = sum.Sum()
	}
	if c.Tree != was {
		c.ReadAt = time.Time{}
	}
	return unread, err
}

// describe makes the record of a file as it is now; it has no Disk if it is not there. whole: the backend holds it as complete.
func describe(root *beneath.Root, tree *backend.Tree, i int, e *pb.FileEntry) (f file, whole bool, err error) {
	f = file{Path: e.GetPath()}
	if e.GetPresent() != pb.DiskPresence_DISK_PRESENCE_FINAL_NAME {
		return f, false, nil
	}
	st, err := root.Lstat(tree.Files.DiskPath(i))
	if err != nil {
		if beneath.IsNotFound(err) {
			err = nil
		}
		return f, false, err
	}
	f.Disk, f.Size, f.Mtime = tree.Files.DiskPath(i), st.Size, st.MtimeNS
	whole = e.GetCompletedBytes() == e.GetLogicalBytes() && uint64(st.Size) == e.GetLogicalBytes()
	if tree.Header.GetTorrent() == nil && e.GetMtime() != nil {
		// Recording the old digest under the mtime of a later edit would make that edit look like corruption.
		f.Mtime = e.GetMtime().AsTime().UnixNano()
	}
	if whole && st.Size == 0 {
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
func (c *record) edited(was, now *file, whole bool) bool {
	switch {
	case now.Disk == "" || now.Size == was.Size && now.Mtime == was.Mtime || !whole:
		return false
	case now.SHA256 != "" && now.SHA256 == was.SHA256:
		delete(c.Findings, was.Path)
		return true
	case c.plain():
		c.note(was, pb.FindingKind_FINDING_KIND_EDITED)
		return true
	}
	return false
}

// keepUnlisted goes through the recorded files that the tree lacks. A backend leaves out a file that it cannot read, which
// is just the one to look at.
func (c *record) keepUnlisted(root *beneath.Root, missing map[string]file) (kept int) {
	for _, path := range slices.Sorted(maps.Keys(missing)) {
		f := missing[path]
		if st, err := root.Lstat(f.Disk); err == nil && f.as(st) || beneath.CodeOf(err) == beneath.ReadError {
			c.files = append(c.files, f)
			kept++
		} else {
			c.note(&f, pb.FindingKind_FINDING_KIND_REMOVED)
		}
	}
	return kept
}
