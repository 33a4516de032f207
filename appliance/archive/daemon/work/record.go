package work

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"path"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
)

// batch is how many files share a write of the journal while they are moved or removed.
const batch = 64

// thing is the index of entries that are no file of the content.
const thing = -1

// Details of entries that are no file.
const (
	isDir  = "dir"  // a directory that the job made
	isTree = "tree" // a directory with all below it that the job made and nobody else uses: a job directory, the work area
)

// entries are a job's journal entries of one step, by name.
type entries map[string]daemon.JournalEntry

// load reads the entries of a step.
func load(ctx context.Context, job *daemon.Job, step pb.JobStep) (entries, error) {
	all := entries{}
	err := job.Journal.List(ctx, func(e daemon.JournalEntry) bool {
		all[e.Name] = e
		return true
	}, step)
	return all, err
}

// identify fills in what tells the file from every other.
func identify(e daemon.JournalEntry, st beneath.Stat) daemon.JournalEntry {
	e.Device, e.Inode, e.Size, e.MtimeNs, e.CtimeNs = st.Dev, st.Ino, uint64(st.Size), st.MtimeNS, st.CtimeNS
	return e
}

// holds reports whether the name still has what the entry says: a file of the same device, inode, size and time; of links,
// whose time nobody sets, and of directories the same inode.
func holds(e daemon.JournalEntry, st beneath.Stat) bool {
	if e.Method == symlinked || e.Index == thing {
		return sameInode(e, st)
	}
	return same(e, st)
}

// same reports whether the name still has the file of the entry: device, inode, size and time (archive 7.6).
func same(e daemon.JournalEntry, st beneath.Stat) bool {
	return sameInode(e, st) && e.Size == uint64(st.Size) && e.MtimeNs == st.MtimeNS
}

// sameInode is same for directories, whose size and time change with what is in them.
func sameInode(e daemon.JournalEntry, st beneath.Stat) bool {
	return e.Inode != 0 && e.Device == st.Dev && e.Inode == st.Ino
}

// found describes a name, and whether it is there.
func found(r *beneath.Root, name string) (beneath.Stat, bool, error) {
	st, err := r.Lstat(name)
	if beneath.IsNotFound(err) {
		return st, false, nil
	}
	return st, err == nil, err
}

// reached is found for a name above which a link or a file may stand by now: it is not there then.
func reached(r *beneath.Root, name string) (beneath.Stat, bool, error) {
	st, there, err := found(r, name)
	if code := beneath.CodeOf(err); code == beneath.PathUnsafe || code == beneath.PathConflict {
		return st, false, nil
	}
	return st, there, err
}

// makeTree makes a job directory or a work area, which will be the job's with all below it, journaled as one thing. One that an
// earlier call made is used again. One that is there without an entry was made by a database that is gone (archive 9 row 13), for
// its name holds the job's ID: nobody knows what it is worth, so it is put aside, whole, for a person.
func (w *Worker) makeTree(ctx context.Context, job *daemon.Job, step pb.JobStep, r *beneath.Root, rootID, name string) error {
	e, _, err := job.Journal.Get(ctx, step, thing, name)
	if err != nil {
		return err
	}
	st, there, err := found(r, name)
	switch {
	case !there:
	case !inForce(e):
		if _, err := layout.PutAside(r, name); err != nil {
			return failure(pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, fmt.Sprintf("%s is there already, this daemon has no record of making it, and it "+
				"cannot be put aside: %v", name, err), "path", name)
		}
		err = r.SyncChanges(ctx)
	case e.State == daemon.Intent: // made by a call that did not live to say so, perhaps not whole
		err = w.removeTree(ctx, r, name)
	case sameInode(e, st):
		return nil
	default:
		err = failure(pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, fmt.Sprintf("another directory took the place of %s", name), "path", name)
	}
	if err != nil {
		return err
	}
	e = daemon.JournalEntry{Step: step, Index: thing, RootID: rootID, Name: name, State: daemon.Intent, Detail: []byte(isTree)}
	if err := job.Journal.Put(ctx, e); err != nil {
		return err
	}
	w.o.Reached("intent of a directory")
	if path.Dir(name) == layout.Jobs {
		err = layout.CreateJobDir(r, name)
	} else {
		_, err = r.MkdirAll(name, usable)
	}
	if err == nil {
		st, err = r.Lstat(name)
	}
	if err != nil {
		return err
	}
	e.State = daemon.Published
	return job.Journal.Put(ctx, identify(e, st))
}

// inForce reports an entry that exists and was not taken back.
func inForce(e daemon.JournalEntry) bool {
	return e.State == daemon.Intent || e.State == daemon.Built || e.State == daemon.Published
}

// putAll journals many entries, a few at a time.
func putAll(ctx context.Context, job *daemon.Job, list []daemon.JournalEntry) error {
	for some := range slices.Chunk(list, 8*batch) {
		if err := job.Journal.Put(ctx, some...); err != nil {
			return err
		}
	}
	return nil
}

// removeTree removes a directory that the job made for itself alone. In a job directory the marker goes first, so that what an
// interruption leaves is not taken for complete, and the payload's other names stay known to the cache.
func (w *Worker) removeTree(ctx context.Context, r *beneath.Root, name string) error {
	if err := dropTemp(r, path.Join(name, layout.MarkerFile)); err != nil {
		return err
	}
	shared, payload := w.inodes(), path.Join(name, layout.Payload)
	err := r.ReadDir(payload, func(e beneath.Entry) error {
		if ctx.Err() != nil || e.Type != 0 {
			return ctx.Err()
		}
		return shared.unlink(ctx, r, path.Join(payload, e.Name))
	})
	if err != nil && !beneath.IsNotFound(err) {
		return err
	}
	if err := shared.flush(ctx); err != nil {
		return err
	}
	return r.RemoveAll(ctx, name)
}

// provenance digests a step's entries about files in their order: what MaterializeEvidence proves.
type provenance struct{ h hash.Hash }

func newProvenance() provenance { return provenance{sha256.New()} }

func (p provenance) add(e daemon.JournalEntry) {
	fmt.Fprintf(p.h, "%d\x00%s\x00%d\x00%d\x00%s\n", e.Index, e.Name, e.Method, e.Size, e.SHA256)
}

func (p provenance) sum() string { return hex.EncodeToString(p.h.Sum(nil)) }

// methodName is the key of a method in evidence.
func methodName(m pb.MaterializeMethod) string {
	const prefix = len("MATERIALIZE_METHOD_")
	return m.String()[prefix:]
}

// digestOf reads a digest of 64 hex digits; nil when there is none.
func digestOf(text string) *[sha256.Size]byte {
	var d [sha256.Size]byte
	if n, err := hex.Decode(d[:], []byte(text)); err != nil || n != len(d) || len(text) != 2*len(d) {
		return nil
	}
	return &d
}

// journaled lists those entries of some steps for which keep is true, in the journal's order.
func journaled(ctx context.Context, job *daemon.Job, keep func(daemon.JournalEntry) bool, steps ...pb.JobStep) (list []daemon.JournalEntry, err error) {
	err = job.Journal.List(ctx, func(e daemon.JournalEntry) bool {
		if keep(e) {
			list = append(list, e)
		}
		return true
	}, steps...)
	return list, err
}
