// Package revision edits and deletes messages, and erases their old content from the data directory.
//
// The change is one transaction, which also records that an erasure is due. Erasing follows before the caller gets its response;
// what a crash or a long reader leaves undone, Sweep finishes.
package revision

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/media"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// SweepEvery is how often Sweep should run.
const SweepEvery = 5 * time.Minute

// logAttempts lets a request wait about two seconds for the readers of the write-ahead log.
const logAttempts = 40

// contentTables hold texts, file names and the arguments of commands. None of these is in an index.
var contentTables = []string{"room_items", "room_media", "room_events", "room_proposals"}

// Editor is safe for concurrent use.
type Editor struct {
	db      *store.DB
	log     *timeline.Timeline
	media   *media.Media
	erasing sync.Mutex
}

// New returns the Editor of a database.
func New(db *store.DB, log *timeline.Timeline, files *media.Media) *Editor {
	return &Editor{db: db, log: log, media: files}
}

// Result is a change that was committed.
type Result struct {
	Item      room.Item
	FilesKept int   // files that another message or upload has too
	Erased    bool  // the old content is off the disk
	EraseErr  error // why not; nil if a reader was in the way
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
func (e *Editor) Delete(ctx context.Context, by room.Actor, id uuid.UUID) (Result, error) {
	return e.change(ctx, by, id, func(tx *store.Tx, r room.Room, out *Result) (changed bool, err error) {
		switch manages, err := directory.MayManage(tx, by, r); {
		case err != nil:
			return false, err
		case !manages && !out.Item.SentBy(by):
			return false, fault.New(fault.Forbidden, "only its author, the room's owner, its managers or an admin can delete a message")
		case out.Item.Deleted():
			return false, nil
		}
		var unused [][32]byte
		if unused, out.FilesKept, err = media.Detach(tx, out.Item); err != nil {
			return false, err
		}
		for _, digest := range unused {
			if err := insertErasure(tx, digest[:]); err != nil {
				return false, err
			}
		}
		out.Item, err = e.log.Delete(tx, out.Item)
		return true, err
	})
}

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
		if err := insertErasure(tx, nil); err != nil {
			return err
		}
		return audit.RecordAct(ctx, tx, id.String())
	})
	if err != nil {
		return Result{}, err
	}
	_, out.Erased, out.EraseErr = e.erase(context.WithoutCancel(ctx), logAttempts)
	return out, nil
}

// Sweep finishes the erasures that are still due, and counts them.
func (e *Editor) Sweep(ctx context.Context) (int, error) {
	n, _, err := e.erase(ctx, 1)
	return n, err
}

func (e *Editor) erase(ctx context.Context, attempts int) (n int, done bool, err error) {
	e.erasing.Lock()
	defer e.erasing.Unlock()
	var due []erasure
	err = e.db.View(ctx, func(tx store.Reader) error {
		due, err = selectErasures(tx)
		return err
	})
	if err != nil || len(due) == 0 {
		return 0, err == nil, err
	}
	var fileErr error // a file that cannot be removed must not keep texts on the disk
	for _, d := range due {
		if d.digest != nil {
			fileErr = errors.Join(fileErr, e.media.Erase(ctx, [32]byte(d.digest)))
		}
	}
	if err = e.db.Wipe(ctx, contentTables...); err == nil {
		done, err = e.db.EmptyLog(ctx, attempts)
	}
	if err = errors.Join(fileErr, err); err != nil || !done {
		return 0, false, err
	}
	err = e.db.Update(ctx, "room_erased", func(tx *store.Tx) error { return deleteErasures(tx, due[len(due)-1].no) })
	return len(due), true, err
}
