package versions

import (
	"cmp"
	"encoding/hex"
	"iter"
	"slices"
	"strings"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/folder"
)

// keepMissing is how long a state remembers an entry that left the copy and never came back.
const keepMissing = 400 * 24 * time.Hour

// EntryList is a part of a content tree.
type EntryList interface {
	Len() int
	Entry(i int) *pb.FileEntry
}

// Entries yields the files of a content tree, and then its directories. others may be nil.
func Entries(files, others EntryList) iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		for _, list := range []EntryList{files, others} {
			for i := 0; list != nil && i < list.Len(); i++ {
				if e := entryOf(list.Entry(i)); e != nil && !yield(e) {
					return
				}
			}
		}
	}
}

// entryOf is nil for what cannot be carried.
func entryOf(m *pb.FileEntry) *Entry {
	o := m.GetOwnership()
	e := &Entry{File: folder.File{Path: folder.Below(m.GetPath())},
		Attributes: Attributes{Mode: o.GetMode(), UID: o.GetUid(), GID: o.GetGid(), Mtime: m.GetMtime().AsTime()}}
	switch m.GetKind() {
	case pb.FileKind_FILE_KIND_DIRECTORY:
		e.Kind = folder.Directory
	case pb.FileKind_FILE_KIND_SYMLINK:
		e.Kind, e.Digest = folder.Symlink, folder.LinkDigest(m.GetLinkText())
	case pb.FileKind_FILE_KIND_REGULAR:
		digest, _ := hex.DecodeString(m.GetSha256())
		copy(e.Digest[:], digest)
		e.Size = m.GetLogicalBytes()
	default:
		return nil
	}
	return e
}

// IsDir reports a directory.
func (e *Entry) IsDir() bool { return e.Kind == folder.Directory }

// compareEntries puts all files before the directories, as a content tree does.
func compareEntries(a, b *Entry) int {
	switch {
	case a.IsDir() == b.IsDir():
		return strings.Compare(a.Path, b.Path)
	case a.IsDir():
		return 1
	}
	return -1
}

// Walk visits each path with its entry in the state and in a tree; either may be nil. A nil State has no entries.
func (s *State) Walk(tree iter.Seq[*Entry], visit func(was, is *Entry) error) error {
	next, stop := iter.Pull(tree)
	defer stop()
	is, _ := next()
	upTo := func(was *Entry) error {
		for ; is != nil && (was == nil || compareEntries(is, was) < 0); is, _ = next() {
			if err := visit(nil, is); err != nil {
				return err
			}
		}
		return nil
	}
	if s == nil {
		return upTo(nil)
	}
	err := s.each(func(was Entry) error {
		if err := upTo(&was); err != nil {
			return err
		}
		if is == nil || compareEntries(is, &was) > 0 {
			return visit(&was, nil)
		}
		same := is
		is, _ = next()
		return visit(&was, same)
	})
	if err != nil {
		return err
	}
	return upTo(nil)
}

// StartState gives a state to a copy that has none. What read returns must be known to be a backup, and no job may be changing it.
func StartState(root *beneath.Root, folderPath string, now time.Time, read func() (iter.Seq[*Entry], error)) error {
	newest, err := newestLog(root, folderPath, "") // first, so that a job which ends meanwhile outdates the result
	if err != nil {
		return err
	}
	if s, err := OpenState(root, folderPath, ""); s != nil || err != nil {
		s.Close()
		return err
	}
	tree, err := read()
	if err != nil {
		return err
	}
	return writeState(root, folderPath, stateHeader{Since: now, Log: newest}, func(put func(*Entry) error) error {
		return (*State)(nil).Walk(tree, func(_, is *Entry) error { return put(is) })
	})
}

// Outcome is what a job has made of a folder.
type Outcome struct {
	Log  *Log // as the job's journal has it
	Tree iter.Seq[*Entry]
	// Confirmed are the files that the job has found to be its source's already.
	Confirmed []string
}

type entryKey struct {
	path  string
	isDir bool
}

func (e *Entry) key() entryKey { return entryKey{e.Path, e.IsDir()} }

// Written returns the entries that are the job's work, or that it vouches for.
func (o Outcome) Written() Written {
	w := Written{}
	for _, name := range o.Confirmed {
		w[entryKey{path: name}] = true
	}
	for _, c := range o.Log.Changes {
		w[entryKey{path: c.Path}] = true
	}
	for _, f := range o.Log.Files {
		w[entryKey{path: f.Path}] = true
	}
	for _, d := range o.Log.Directories {
		w[entryKey{path: d.Path, isDir: true}] = true
	}
	return w
}

// Written is a set of entries.
type Written map[entryKey]bool

// Advance writes the state after a job whose log is stored. What the job has not written stays as s has it; if s is nil, as it is now.
func (s *State) Advance(root *beneath.Root, o Outcome, written Written) (err error) {
	h := stateHeader{Since: o.Log.At, Job: o.Log.Job}
	if s != nil {
		h.Since = s.Since
	}
	if h.Log, err = newestLog(root, o.Log.Folder, ""); err != nil {
		return err
	}
	return writeState(root, o.Log.Folder, h, func(put func(*Entry) error) error {
		return s.Walk(o.Tree, func(was, is *Entry) error {
			e := is
			if s != nil && !written[cmp.Or(was, is).key()] {
				e = untouched(was, is, o.Log.At)
			}
			if e == nil {
				return nil
			}
			return put(e)
		})
	})
}

// untouched is what a state keeps of an entry that a job has left alone.
func untouched(was, is *Entry, now time.Time) *Entry {
	switch {
	case was == nil:
	case is != nil:
		was.MissingSince = time.Time{}
	case was.MissingSince.IsZero():
		was.MissingSince = now
	case now.Sub(was.MissingSince) > keepMissing:
		return nil
	}
	return was
}

// Correct makes a job's log start from the state, and not from what the job found on disk. Otherwise the damage that a job repairs
// would pass for the version before it.
func (s *State) Correct(root *beneath.Root, o Outcome, written Written) error {
	l := o.Log
	c := correction{root: root, log: l, changes: map[string]*Change{}, files: formersByPath(l.Files), dirs: formersByPath(l.Directories)}
	for i := range l.Changes {
		c.changes[l.Changes[i].Path] = &l.Changes[i]
	}
	err := s.Walk(o.Tree, func(was, is *Entry) error {
		if was != nil && written[was.key()] {
			c.correct(was, is)
		}
		return nil
	})
	l.Changes = slices.DeleteFunc(l.Changes, func(change Change) bool { return c.changes[change.Path] == nil })
	l.Files, l.Directories = c.files.Sorted(), c.dirs.Sorted()
	return err
}

type correction struct {
	root        *beneath.Root
	log         *Log
	changes     map[string]*Change
	files, dirs Formers
}

func (c *correction) correct(was, is *Entry) {
	if was.IsDir() {
		c.dirs.set(was, is)
		return
	}
	recorded := hex.EncodeToString(was.Digest[:])
	isSame := is != nil && is.Same(was.File)
	switch change := c.changes[was.Path]; {
	case change == nil && !isSame: // the source and the copy have got the same edit, and no job has retired anything
	case change == nil:
		c.files.set(was, is)
	case change.Kind != Added && cmp.Or(change.SHA256, recorded) == recorded:
		c.files.set(was, c.trashed(*change))
	case isSame && change.Kind == Added:
		delete(c.changes, was.Path)
		c.files.set(was, is)
	case isSame:
		change.Kind = Repaired
		c.files.set(was, is)
	case change.Kind == Added:
		change.Kind, change.Lost = Replaced, recorded
	default:
		change.Lost = recorded
	}
}

// trashed has the attributes of an old version; nil if they cannot be read.
func (c *correction) trashed(change Change) *Entry {
	st, err := c.root.Lstat(c.log.Trashed(change))
	if err != nil {
		return nil
	}
	return &Entry{Attributes: AttributesOf(st)}
}
