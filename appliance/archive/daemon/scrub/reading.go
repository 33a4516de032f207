package scrub

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

const (
	asRead  = pb.ReadState_READ_STATE_AS_READ
	touched = pb.ReadState_READ_STATE_TOUCHED
	changed = pb.ReadState_READ_STATE_CHANGED
)

// reading ties a copy's verification to the files that it read, whether a job or a scrub did (archive 11.4).
type reading struct {
	id      string
	version int64
	readingState
	files, stored []readFile // sorted by path: as they are to be, and as they were loaded
	queues        bool       // storing it asks for a scrub
	renewed       bool       // it is stored even if nothing differs, so that a listing under way does not take the copy for missing
	bytes         uint64     // of its files, once they were compared with the disk
}

// readingState is a reading without its files.
type readingState struct {
	due       bool // a scrub is to be queued
	missingAt time.Time

	Root  string `json:"root,omitempty"`
	Whole bool   `json:"whole,omitempty"` // the files are all that the copy had selected
	// Selection names those, as backend.SelectionToken does.
	Selection string       `json:"selection,omitempty"`
	State     pb.ReadState `json:"state"`
	Path      string       `json:"path,omitempty"` // the first file in that state
	// ChangeID names the difference that is open, and SettledID the last one that has ended. Listings and reports overtake each
	// other, so control matches them by these.
	ChangeID  uint64 `json:"change,omitempty"`
	SettledID uint64 `json:"settled,omitempty"`
	// Queued is the digest of the files' state for which a scrub was queued, so that one state is not read over and over.
	Queued string `json:"queued,omitempty"`
	// Dir is the directory below Root that the backend had the copy in, and Added since when, in Unix seconds; 0: not listed yet.
	Dir   string `json:"dir,omitempty"`
	Added int64  `json:"added,omitempty"`
	// Tree and Entries are the identity and file count of a plain tree as it was listed with these files.
	Tree    string `json:"tree,omitempty"`
	Entries uint32 `json:"entries,omitempty"`
	// OtherBytes are those of its files that the reading does not cover.
	OtherBytes uint64 `json:"other_bytes,omitempty"`
	// Sent: a job has copied the folder from here. Received: one has verified it here.
	Sent     bool `json:"sent,omitempty"`
	Received bool `json:"received,omitempty"`
}

// inUse reports a folder that is only a source, and has not been missing. Edits are its owner's daily work, so they are no reason to
// read all of it again.
func (r *readingState) inUse() bool { return r.Sent && !r.Received && r.missingAt.IsZero() }

// isEdited reports such a folder that is listed with other content, or not hashed yet. The job that sends the edits settles them;
// none would come for a folder whose content is the same.
func (r *readingState) isEdited(m *pb.ResourceSummary) bool {
	tree := m.GetResource().GetIdentity().GetTreeFingerprint()
	return r.inUse() && r.State == changed && (tree == "" || tree != r.Tree)
}

// readFile is a regular file that is not empty.
type readFile struct {
	path, disk string
	fileStat
}

// fileStat leaves out the device, whose number may differ after every boot.
type fileStat struct {
	Size  int64 `json:"s"`
	Mtime int64 `json:"t"`
	Inode int64 `json:"i"`
	Ctime int64 `json:"c"`
}

// void is the size of a file that was seen changed or missing. No file has it, so putting the old mtime back undoes nothing.
const void = -1

func statOf(st beneath.Stat) fileStat {
	return fileStat{st.Size, st.MtimeNS, int64(st.Ino), st.CtimeNS}
}

// become sets the state, and opens or settles a difference.
func (r *reading) become(state pb.ReadState, path string) {
	r.State, r.Path = state, path
	switch {
	case state != asRead && r.ChangeID == 0:
		r.ChangeID = rand.Uint64()>>1 | 1
	case state == asRead && r.ChangeID != 0:
		r.SettledID, r.ChangeID, r.Queued, r.due = r.ChangeID, 0, "", false
	}
}

// renew notes a new reading of the files, and how they differ already.
func (r *reading) renew(at backend.Location, selection string, whole bool, d difference) {
	r.Root, r.Dir, r.Selection, r.files, r.renewed = at.RootID, at.Dir, selection, d.files, true
	r.Whole, r.missingAt, r.Tree, r.Queued, r.due = whole, time.Time{}, "", "", false
	if r.become(d.state, d.path); d.state != asRead {
		r.Queued, r.due = d.digest, d.state != changed || !r.inUse()
	}
}

// Verified records the files that a job has read and found good, by path, as they were when it opened them.
func (s *Scrubber) Verified(ctx context.Context, tree *backend.Tree, read map[string]beneath.Stat) error {
	_, err := s.revise(ctx, tree.Header.GetResource().GetResourceId(), func(r *reading) error {
		r.Received = r.Received || tree.IsFolder()
		s.followTree(r, tree, read, true)
		return nil
	})
	return err
}

// Staged records the files that a job is about to send, whose verification at the target will vouch for them. That may still
// fail, so what is recorded of a file stays.
func (s *Scrubber) Staged(ctx context.Context, tree *backend.Tree, sent func(index uint32) bool) error {
	root, err := s.o.Roots.Root(tree.Location.RootID)
	if err != nil {
		return err
	}
	files := map[string]beneath.Stat{}
	for i, e := range regularFiles(tree) {
		if !sent(e.GetIndex()) {
			continue
		}
		if st, err := root.Lstat(tree.Files.DiskPath(i)); err == nil { // STAGE reports the error
			files[e.GetPath()] = st
		}
	}
	_, err = s.revise(ctx, tree.Header.GetResource().GetResourceId(), func(r *reading) error {
		if r.version == 0 || !r.Whole && r.State == asRead {
			s.followTree(r, tree, files, false)
		}
		return nil
	})
	return err
}

// StagedFolder records the digests of a plain tree that a job is about to send, and fails if it would send a corrupt file. Edited
// files of a source enter its reading as the backend has hashed them.
func (s *Scrubber) StagedFolder(ctx context.Context, tree *backend.Tree, sent func(index uint32) bool) error {
	id := tree.Header.GetResource().GetResourceId()
	root, err := s.o.Roots.Root(tree.Location.RootID)
	if err != nil {
		return err
	}
	staged := &record{}
	if err := s.amend(ctx, id, func(c *record) (bool, error) {
		was, found := *c, maps.Clone(c.Findings)
		if _, err := c.follow(root, tree, nil); err != nil {
			return false, err
		}
		// The edits are why the job runs, so they are not reported.
		maps.DeleteFunc(c.Findings, func(path string, f finding) bool { return !archive.IsRot(f.Kind) && f.Kind != found[path].Kind })
		staged, c.Gone, c.Sent = c, false, true
		if slices.Equal(c.files, was.files) {
			return !was.Sent || c.Tree != was.Tree, nil
		}
		c.Place = nil
		return true, nil
	}); err != nil {
		return err
	}
	for _, e := range regularFiles(tree) {
		if sent(e.GetIndex()) && staged.isRotten(e.GetPath()) {
			return backend.Fail("INTEGRITY_FAILURE", "%s has other bytes under the same size and mtime, so nothing was sent; repair or accept it",
				e.GetPath()).With("path", e.GetPath())
		}
	}
	_, err = s.revise(ctx, id, func(r *reading) error {
		if r.Sent = r.version > 0; r.inUse() && r.State == changed {
			s.followTree(r, tree, nil, false)
		}
		return nil
	})
	return err
}

// followTree makes the reading one of a tree. read has files as a job has opened them; unless they are proven, what is recorded of
// them stays.
func (s *Scrubber) followTree(r *reading, tree *backend.Tree, read map[string]beneath.Stat, proven bool) {
	before, whole := statsByPath(r.files), true
	files := make([]readFile, 0, tree.Files.Len())
	for i, e := range regularFiles(tree) {
		was, recorded := before[e.GetPath()]
		recorded = recorded && (!r.inUse() || was.Size != void)
		f := readFile{e.GetPath(), tree.Files.DiskPath(i), was.fileStat}
		switch st, ok := read[f.path]; {
		case tree.IsFolder() && isLitter(f.path):
			continue
		case ok && (proven || !recorded):
			f.fileStat = statOf(st)
		case !e.GetSelected() && tree.Header.GetMetainfoAvailable():
			continue
		case !recorded && tree.IsFolder(): // the backend has hashed it in this state
			k := tree.State(i)
			f.fileStat = fileStat{k.Size, k.MtimeNS, int64(k.Inode), k.CtimeNS}
		case !recorded:
			whole = false
			continue
		}
		files = append(files, f)
	}
	slices.SortFunc(files, func(a, b readFile) int { return strings.Compare(a.path, b.path) })
	r.renew(tree.Location, tree.SelectionToken(), whole, s.compare(tree.Location.RootID, files))
}

func statsByPath(files []readFile) map[string]readFile {
	m := make(map[string]readFile, len(files))
	for _, f := range files {
		m[f.path] = f
	}
	return m
}

// regularFiles yields the files of a tree that a reading is about, with their places in it.
func regularFiles(tree *backend.Tree) iter.Seq2[int, *pb.FileEntry] {
	return func(yield func(int, *pb.FileEntry) bool) {
		for i := range tree.Files.Len() {
			if e := tree.Files.Entry(i); e.GetKind() == pb.FileKind_FILE_KIND_REGULAR && e.GetLogicalBytes() > 0 && !yield(i, e) {
				return
			}
		}
	}
}

// Unlinked takes the ctime of files as they are now that the source of their job has removed its names for them.
func (s *Scrubber) Unlinked(ctx context.Context, now []hashcache.Key) error {
	return s.o.Store.Update(ctx, "scrub.unlinked", func(tx *store.Tx) error {
		for _, k := range now {
			if err := setCtime(tx, k); err != nil {
				return err
			}
		}
		return nil
	})
}

// revise loads a reading, an empty one if there is none, and stores what change makes of it. change may look at the disk, so it runs
// outside the transaction, and again if somebody else has written meanwhile.
func (s *Scrubber) revise(ctx context.Context, id string, change func(*reading) error) (*reading, error) {
	for {
		r, err := view(ctx, s, selectReadFiles, id)
		if err != nil {
			return nil, err
		}
		was := r.readingState
		if err := change(r); err != nil || !r.renewed && r.readingState == was && slices.Equal(r.files, r.stored) {
			return r, err
		}
		err = s.o.Store.Update(ctx, "scrub.reading", func(tx *store.Tx) error {
			if now, err := selectReading(tx, id); err != nil || now.version != r.version {
				return cmp.Or(err, errReplaced)
			}
			return s.storeReading(tx, r)
		})
		if !errors.Is(err, errReplaced) {
			return r, err
		}
	}
}

func (s *Scrubber) storeReading(tx *store.Tx, r *reading) error {
	if r.due {
		tx.Hint(func() { wake.Hint(s.work) })
	}
	if err := cmp.Or(putReading(tx, r), putReadFiles(tx, r)); err != nil || !r.queues {
		return err
	}
	s.changed(tx, r.id)
	return want(tx, r.id, inHours)
}

// isLitter reports a file of a folder that no reading covers: other programs rewrite it all the time, and each change would have the
// whole folder read again.
func isLitter(path string) bool { return folder.Litter().Ignores(folder.Below(path), false) }
