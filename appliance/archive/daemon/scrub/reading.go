package scrub

import (
	"context"
	"math/rand/v2"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/folder"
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
	edits fileEdits
	bytes uint64 // of its files, once they were compared with the disk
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
	r.Root, r.Dir, r.Selection = at.RootID, at.Dir, selection
	r.Whole, r.missingAt, r.Tree, r.Queued, r.due = whole, time.Time{}, "", "", false
	if r.become(d.state, d.path); d.state != asRead {
		r.Queued, r.due = d.digest, d.state != changed || !r.inUse()
	}
}

// Verified records the files that a job has read and found good, by path, as they were when it opened them.
func (s *Scrubber) Verified(ctx context.Context, tree *backend.Tree, read map[string]beneath.Stat) error {
	return s.recordReading(ctx, tree, read, true)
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
	return s.recordReading(ctx, tree, files, false)
}

func (s *Scrubber) recordReading(ctx context.Context, tree *backend.Tree, read map[string]beneath.Stat, proven bool) error {
	id := tree.Header.GetResource().GetResourceId()
	_, err := s.revise(ctx, id, func(r *reading) (bool, error) {
		r.Received = r.Received || proven && tree.IsFolder()
		if !proven && r.version > 0 && (r.Whole || r.State != asRead) {
			return false, nil
		}
		return true, s.followTree(ctx, r, tree, read, proven)
	})
	return err
}

// settleEdits takes the edited files of a source into its reading, as the backend has hashed them for a job.
func (s *Scrubber) settleEdits(ctx context.Context, tree *backend.Tree) error {
	_, err := s.revise(ctx, tree.Header.GetResource().GetResourceId(), func(r *reading) (bool, error) {
		if r.version == 0 || !tree.IsFolder() {
			return false, nil
		}
		r.Sent = true
		if !r.inUse() || r.State != changed {
			return false, nil
		}
		return true, s.followTree(ctx, r, tree, nil, false)
	})
	return err
}

func (s *Scrubber) followTree(ctx context.Context, r *reading, tree *backend.Tree, read map[string]beneath.Stat, proven bool) error {
	whole := true
	d, err := s.compare(tree.Location.RootID, func(do func(readFile) error) (err error) {
		whole, err = s.access(ctx).merge(r).follow(tree, read, proven, do)
		return err
	})
	r.renew(tree.Location, tree.SelectionToken(), whole, d)
	return err
}

// follow makes the reading one of a tree, and gives do each of its files. whole: it covers all of them.
func (m *merge) follow(tree *backend.Tree, read map[string]beneath.Stat, proven bool, do func(readFile) error) (whole bool, err error) {
	if m.version == 0 { // growing would hold a large list twice
		m.edits.put = make([]readFile, 0, tree.Files.Len())
	}
	whole = true
	for i, e := range regularFilesByPath(tree) {
		if tree.IsFolder() && isLitter(e.GetPath()) {
			continue
		}
		was, recorded, err := m.advance(e.GetPath())
		if err != nil {
			return false, err
		}
		recorded = recorded && (!m.inUse() || was.Size != void)
		f := readFile{e.GetPath(), tree.Files.DiskPath(i), was.fileStat}
		switch st, ok := read[f.path]; {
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
		m.keep(f)
		if err := do(f); err != nil {
			return false, err
		}
	}
	return whole, m.end()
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

// revise loads a reading, an empty one if there is none, and stores what change makes of it; change reports whether to store
// it even if nothing differs. It looks at the disk outside the transaction, and so runs again if somebody else has written meanwhile.
func (s *Scrubber) revise(ctx context.Context, id string, change func(*reading) (renewed bool, err error)) (*reading, error) {
	for {
		var r *reading
		if err := s.o.Store.View(ctx, func(tx store.Reader) (err error) {
			r, err = selectReading(tx, id)
			return err
		}); err != nil {
			return nil, err
		}
		was := r.readingState
		renewed, err := change(r)
		if err != nil || !renewed && r.edits.empty() && r.readingState == was {
			return r, err
		}
		var stored bool
		if err := s.o.Store.Update(ctx, "scrub.reading", func(tx *store.Tx) error {
			now, err := selectReading(tx, id)
			if stored = err == nil && now.version == r.version; !stored {
				return err
			}
			edited := *r // the transaction may be repeated
			return s.storeReading(tx, &edited)
		}); err != nil || stored {
			return r, err
		}
	}
}

func (s *Scrubber) storeReading(tx *store.Tx, r *reading) error {
	if r.due {
		tx.Hint(func() { poke(s.work) })
	}
	if err := putReading(tx, r); err != nil {
		return err
	}
	return putReadFiles(tx, r)
}

// isLitter reports a file of a folder that no reading covers: other programs rewrite it all the time, and each change would have the
// whole folder read again.
func isLitter(path string) bool { return folder.Litter().Ignores(folder.Below(path), false) }
