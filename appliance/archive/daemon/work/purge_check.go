package work

import (
	"context"
	"fmt"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
)

// edited is the detail of an entry whose file no longer has the bytes that were copied. RESTORE takes such a file as it is.
const edited = "edited"

const nothingDeleted = "nothing was deleted. Restore the job and copy the content again"

// trashPasses bounds how often the trash is searched for files to read before its removal begins.
const trashPasses = 3

// inTrash reports an entry about a file of the content that PURGE has yet to remove.
func inTrash(e daemon.JournalEntry) bool { return e.Index != thing && e.State == daemon.Trashed }

// checkTrash holds the job if a file in the trash is not the version that was copied. It runs before the first removal, so that
// RESTORE can still bring everything back. The move into the trash has changed every ctime and could hide a write, so each file
// is read once here; the state that it then had is journaled, and a later pass or PURGE reads only what was touched since.
func (w *Worker) checkTrash(ctx context.Context, t *daemon.Task, files []daemon.JournalEntry) error {
	for range trashPasses {
		due, err := w.touchedInTrash(ctx, t, files)
		if err != nil || len(due) == 0 {
			return err
		}
		changed, err := w.reread(ctx, t, due)
		if err != nil {
			return err
		}
		if len(changed) > 0 {
			return w.holdEdited(ctx, t.Job, changed, nothingDeleted)
		}
	}
	return nil
}

// touchedFile is a file in the trash that is not in the state of its entry.
type touchedFile struct {
	entry *daemon.JournalEntry
	root  *beneath.Root
	stat  beneath.Stat
}

func (w *Worker) touchedInTrash(ctx context.Context, t *daemon.Task, files []daemon.JournalEntry) (due []touchedFile, err error) {
	for i := range files {
		f := &files[i]
		if !inTrash(*f) {
			continue
		}
		// Shows that the purge is not stuck. If it has waited too long already, it still reads, and fails before it removes.
		if err := t.Confirmed(ctx); err != nil && ended(ctx, err) {
			return nil, err
		}
		r, err := w.root(f.RootID, "content root of the trash")
		if err != nil {
			return nil, err
		}
		st, there, err := found(r, f.TempName)
		if err != nil {
			return nil, err
		}
		if there && f.SHA256 == "" {
			return nil, held(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, fmt.Sprintf("version 0.2.0 or earlier put %s into the trash without a digest, so it "+
				"may differ from the copy; nothing was deleted. Restore the job and evict again", f.Name), "path", f.Name)
		}
		if there && !untouched(*f, st) {
			if err := noUncomparedXattrs(t.Job.Definition.GetEviction(), r, *f, st); err != nil {
				return nil, err
			}
			due = slices.Grow(due, len(files)-i) // only once: in the first pass, all are due
			due = append(due, touchedFile{f, r, st})
		}
	}
	return due, nil
}

// rereadBatchBytes is how much reading an interruption loses at most, beside the file at work.
const rereadBatchBytes = 1 << 30

// reread compares the files with their digests. It journals the state of those that pass, and returns the others.
func (w *Worker) reread(ctx context.Context, t *daemon.Task, due []touchedFile) (changed []daemon.JournalEntry, err error) {
	// A write within the tick of the last change would leave the ctime as it is.
	if _, err := disk.WaitForAge(ctx, w.o.Clock, len(due), func(i int) hashcache.Key { return hashcache.KeyOf(due[i].stat) }); err != nil {
		return nil, err
	}
	var size uint64
	for _, f := range due {
		size += f.entry.Size
	}
	meter := newMeter(t, len(due), size, 0)
	c := checker{w: w, progress: meter.within}
	var passed []daemon.JournalEntry
	for _, f := range due {
		switch ok, err := c.unchanged(ctx, f.root, f.entry.TempName, *f.entry, f.stat); {
		case err != nil && codeOf(err) == pb.ErrorCode_ERROR_CODE_BUSY: // left to the next pass
		case err != nil:
			return nil, err
		case ok:
			*f.entry = identify(*f.entry, f.stat)
			if string(f.entry.Detail) == edited {
				f.entry.Detail = nil
			}
			passed = append(passed, *f.entry)
		default:
			changed = append(changed, *f.entry)
		}
		meter.file(f.entry.Size, 0)
		if len(passed) >= batch || total(passed) >= rereadBatchBytes {
			if err := putAll(ctx, t.Job, passed); err != nil {
				return nil, err
			}
			passed = nil
		}
	}
	return changed, putAll(ctx, t.Job, passed)
}

// holdEdited marks the files in the trash as edited and holds the job. then says what is left, and how to get it back.
func (w *Worker) holdEdited(ctx context.Context, job *daemon.Job, files []daemon.JournalEntry, then string) error {
	for i := range files {
		files[i].Detail = []byte(edited)
	}
	if err := putAll(ctx, job, files); err != nil {
		return err
	}
	f := files[0]
	r, err := w.root(f.RootID, "content root of the trash")
	if err != nil {
		return err
	}
	return held(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, fmt.Sprintf("%s in the trash differs from the copy%s; %s, or move %s out of the trash and "+
		"resume the job", f.Name, othersToo(len(files)), then, r.Path(f.TempName)), "path", f.Name)
}

// editedFiles lists the names of the entries that are marked as edited.
func editedFiles(files []daemon.JournalEntry) (names []string) {
	for _, f := range files {
		if string(f.Detail) == edited {
			names = append(names, f.Name)
		}
	}
	return names
}

// othersToo is a clause for a message that names the first of so many files.
func othersToo(files int) string {
	if files < 2 {
		return ""
	}
	return fmt.Sprintf(" (%d files in all)", files)
}
