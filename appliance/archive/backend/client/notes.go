package client

import (
	"slices"
	"strings"

	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
)

// A note is a file about one torrent that must outlive the process and its database.
const notesDir = pathrule.ControlDir + "/client"

// The endings of notes.
const (
	addingNote  = ".adding"  // the torrent file, from before the client gets it until all is arranged
	mtimesNote  = ".mtimes"  // a reselection as JSON, until the addition ends
	keptNote    = ".torrent" // the torrent file, if the client does not give it back
	stoppedNote = ".stopped" // empty: it ran until Quiesce
	copyNote    = ".copy"    // its partfile on the way to another name
)

func noteName(id, ending string) string {
	return notesDir + "/" + strings.TrimPrefix(id, "torrent:") + ending
}

func hasNote(root *beneath.Root, id, ending string) bool {
	_, err := root.Lstat(noteName(id, ending))
	return err == nil
}

// putNote writes a note unless it is there.
func putNote(root *beneath.Root, id, ending string, data []byte) error {
	if hasNote(root, id, ending) {
		return nil
	}
	if err := disk.MakeDir(root, notesDir); err != nil {
		return err
	}
	return disk.PlaceFile(root, noteName(id, ending), data, 0o600)
}

// dropNotes looks in every root: a person may have moved the torrent since.
func (b *Backend) dropNotes(id string, endings ...string) error {
	for _, r := range b.o.Roots {
		for _, ending := range endings {
			if ending == stoppedNote {
				b.mu.Lock()
				delete(b.stopped, id)
				b.mu.Unlock()
			}
			if !hasNote(r.Dir, id, ending) {
				continue
			}
			if err := r.Dir.Unlink(noteName(id, ending)); err != nil && !beneath.IsNotFound(err) {
				return err
			}
			if _, err := r.Dir.SyncDir(notesDir); err != nil {
				return err
			}
		}
	}
	return nil
}

// noteStopped remembers that a torrent ran. A source on a full or read-only disk must still be held still and copied.
func (b *Backend) noteStopped(t Torrent) {
	if at, err := b.MapPath(t.Dir); err == nil {
		root, _ := disk.FindRoot(b.o.Roots, at.RootID)
		if putNote(root.Dir, t.id(), stoppedNote, nil) == nil {
			return
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stopped[t.id()] = true
}

// heldStill reports a torrent that ran until Quiesce.
func (b *Backend) heldStill(id string) bool {
	b.mu.Lock()
	stopped := b.stopped[id]
	b.mu.Unlock()
	return stopped || slices.ContainsFunc(b.o.Roots, func(r Root) bool { return hasNote(r.Dir, id, stoppedNote) })
}
