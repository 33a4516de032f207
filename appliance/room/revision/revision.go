// Package revision edits and deletes messages, and erases their old content from the data directory.
//
// The change is one transaction, which also records that an erasure is due. Where that is quick, it follows before the caller gets
// its response. Run finishes the others, many at once.
package revision

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"

	"github.com/google/uuid"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/media"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// Editor is safe for concurrent use.
type Editor struct {
	db    *store.DB
	log   *timeline.Timeline
	media *media.Media
	due   chan struct{} // wakes Run

	erasing sync.Mutex
	wiped   *batch // nil unless one waits for the log
}

// New returns the Editor of a database.
func New(db *store.DB, log *timeline.Timeline, files *media.Media) *Editor {
	return &Editor{db: db, log: log, media: files, due: make(chan struct{}, 1)}
}

// Result is a change that was committed.
type Result struct {
	Item      room.Item
	FilesKept int   // files that another message or upload has too
	EraseErr  error // why Item.Erasing is still set; nil if erasing would only have taken long
}

// Edit replaces the text of the user's own message.
func (e *Editor) Edit(ctx context.Context, by room.Actor, id uuid.UUID, body string) (Result, error) {
	return e.change(ctx, by, id, func(tx *store.Tx, r room.Room, out *Result) (changed bool, err error) {
		switch it := out.Item; {
		case !it.SentBy(by):
			return false, fault.New(fault.Forbidden, "only its author can edit a message")
		case it.Deleted():
			return false, fault.New(fault.Conflict, "this message was deleted")
		case it.Kind != room.ItemMessage:
			return false, fault.New(fault.Conflict, "commands and joins cannot be edited")
		case r.ArchivedAt != nil:
			return false, fault.New(fault.Conflict, "room %q is archived; its messages can be deleted but not edited", r.Name)
		case it.Body == body:
			return false, nil
		}
		out.Item, err = e.log.Edit(tx, out.Item, body)
		return true, err
	})
}

// Delete deletes the user's own message, or any in a room that they manage, even an archived one. It is idempotent.
// A repeat has the room's bridge try again, since the chat service may have rejected the deletion.
func (e *Editor) Delete(ctx context.Context, by room.Actor, id uuid.UUID) (Result, error) {
	return e.change(ctx, by, id, func(tx *store.Tx, r room.Room, out *Result) (changed bool, err error) {
		switch manages, err := directory.MayManage(tx, by, r); {
		case err != nil:
			return false, err
		case !manages && !out.Item.SentBy(by):
			return false, fault.New(fault.Forbidden, "only its author, the room's owner, its managers or an admin can delete a message")
		case out.Item.Deleted():
			return false, e.log.RelayDeletion(tx, out.Item)
		}
		out.Item, out.FilesKept, err = e.Remove(tx, out.Item)
		return true, err
	})
}

// Remove deletes a message and its files in the caller's transaction. The caller checks permissions.
func (e *Editor) Remove(tx *store.Tx, it room.Item) (_ room.Item, filesKept int, err error) {
	unused, filesKept, err := media.Detach(tx, it)
	if err != nil {
		return it, 0, err
	}
	if err := eraseFilesLater(tx, it, unused); err != nil {
		return it, 0, err
	}
	it, err = e.log.Delete(tx, it)
	return it, filesKept, err
}

// RemoveFile deletes one file of a message in the caller's transaction. The placeholder becomes the text of a message that has nothing
// else. The caller checks permissions.
func (e *Editor) RemoveFile(tx *store.Tx, it room.Item, key, placeholder string) error {
	var files []room.Attachment
	if err := store.FromJSON(cmp.Or(string(it.Attachments), "[]"), &files); err != nil {
		return err
	}
	at := slices.IndexFunc(files, func(f room.Attachment) bool { return f.Media == key })
	if at < 0 {
		return nil
	}
	unused, err := media.DetachFile(tx, it, files[at])
	if err != nil {
		return err
	}
	if err := eraseFilesLater(tx, it, unused); err != nil {
		return err
	}
	files = slices.Delete(files, at, at+1)
	body := it.Body
	if len(files) == 0 {
		it.Attachments = nil
		body = cmp.Or(body, placeholder)
	} else if it.Attachments, err = json.Marshal(files); err != nil {
		return err
	}
	_, err = e.log.Reword(tx, it, body)
	return err
}

func eraseFilesLater(tx *store.Tx, it room.Item, digests [][32]byte) error {
	for _, digest := range digests {
		if err := insertFileErasure(tx, it.No, digest[:]); err != nil {
			return err
		}
	}
	return nil
}

// EraseAfter has Run erase what the caller's own transaction has edited or removed.
func (e *Editor) EraseAfter(tx *store.Tx) { tx.Hint(e.wakeBackground) }

func (e *Editor) change(ctx context.Context, by room.Actor, id uuid.UUID,
	apply func(*store.Tx, room.Room, *Result) (changed bool, err error)) (out Result, err error) {
	err = e.db.Update(ctx, "room_revise", func(tx *store.Tx) error {
		it, in, err := e.log.ItemFor(tx, by, id)
		if err != nil {
			return err
		}
		r, err := directory.Readable(tx, by, in.ID)
		if err != nil {
			return err
		}
		out = Result{Item: it}
		if changed, err := apply(tx, r, &out); err != nil || !changed {
			return err
		}
		return audit.RecordAct(ctx, tx, id.String())
	})
	if err != nil {
		return Result{}, err
	}
	if !out.Item.Erasing {
		return out, nil
	}
	done, err := e.eraseIfQuick(context.WithoutCancel(ctx))
	if !done {
		e.wakeBackground()
	}
	out.Item.Erasing, out.EraseErr = !done, err
	return out, nil
}
