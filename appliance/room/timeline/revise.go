package timeline

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/item"
	"signalbox/store"
)

// ItemFor finds an item of a room whose messages the user may read.
func (t *Timeline) ItemFor(tx store.Reader, by room.Actor, id uuid.UUID) (room.Item, room.Ref, error) {
	it, err := item.ByID(tx, id)
	if err != nil {
		return it, room.Ref{}, err
	}
	cast, err := t.Cast(tx, it.RoomNo)
	if err != nil {
		return it, room.Ref{}, err
	}
	if !by.Admin {
		_, err = t.member(tx, cast, by)
	}
	return it, cast.Room.Ref(), err
}

// Edit replaces the text of a message, addresses the agents that it newly mentions, and withdraws it from those that it no longer
// means. The caller checks permissions.
func (t *Timeline) Edit(tx *store.Tx, it room.Item, body string) (room.Item, error) {
	edited, _, err := t.EditDelayed(tx, it, body, Delay{})
	return edited, err
}

// EditDelayed is Edit for a bridge. It also reports whether the edit has addressed an agent.
func (t *Timeline) EditDelayed(tx *store.Tx, it room.Item, body string, d Delay) (edited room.Item, addressed bool, err error) {
	if edited, err = t.replaceText(tx, it, body); err != nil {
		return edited, false, err
	}
	if err := t.reviseOrders(tx, edited, Relay{Delay: d}); err != nil {
		return edited, false, err
	}
	if addressed, err = t.addressEdit(tx, edited, it.Body, d); err != nil {
		return edited, false, err
	}
	return edited, addressed, t.withdrawEdit(tx, edited, it.Body)
}

// Reword is Edit for a text that must make no agent act.
func (t *Timeline) Reword(tx *store.Tx, it room.Item, body string) (room.Item, error) {
	edited, err := t.replaceText(tx, it, body)
	if err != nil {
		return edited, err
	}
	if err := t.reviseOrders(tx, edited, Relay{Passive: true}); err != nil {
		return edited, err
	}
	return edited, t.withdrawEdit(tx, edited, it.Body)
}

func (t *Timeline) replaceText(tx *store.Tx, it room.Item, body string) (room.Item, error) {
	files, err := it.Files()
	if err != nil {
		return it, err
	}
	if err := t.check(Draft{Body: body, Attachments: files}); err != nil {
		return it, err
	}
	it.Body, it.EditedAt = body, tx.Now()
	return t.revise(tx, it)
}

// Delete leaves a tombstone, so that positions, threads and agents' sequence numbers stay whole. The caller checks permissions.
func (t *Timeline) Delete(tx *store.Tx, it room.Item) (room.Item, error) {
	if it.Kind == room.ItemJoin {
		return it, fault.New(fault.Conflict, "a join cannot be deleted")
	}
	if err := t.warnOfDeletion(tx, it); err != nil {
		return it, err
	}
	it.Body, it.Attachments, it.EditedAt, it.DeletedAt = room.DeletedBody, nil, time.Time{}, tx.Now()
	it, err := t.revise(tx, it)
	if err != nil {
		return it, err
	}
	if it.Kind == room.ItemCommand {
		return it, t.deleteAnswers(tx, it)
	}
	if err := deleteTopic(tx, it.No); err != nil {
		return it, err
	}
	if err := clearCard(tx, it.No); err != nil {
		return it, err
	}
	if err := t.deleteOutcome(tx, it); err != nil {
		return it, err
	}
	return it, t.cancelDeleted(tx, it)
}

// revise stores the item and records that its old content is due to be erased.
func (t *Timeline) revise(tx *store.Tx, it room.Item) (room.Item, error) {
	if err := t.update(tx, it); err != nil {
		return it, err
	}
	if err := item.QueueErasure(tx, it.No); err != nil {
		return it, err
	}
	it.Erasing = true
	if it.SenderKind != room.KindPlatform || it.Deleted() {
		tx.AfterCommit(func() { t.failures.forget(it) })
	}
	tx.Hint(func() { t.hub.Wake(RoomKey{it.RoomNo}) })
	return it, t.feed.Revised(tx, it)
}

// Refresh has open pages read an item again, as when one of its erasures has finished. The item may be gone with its room.
func (t *Timeline) Refresh(tx *store.Tx, itemNo int64) error {
	roomNo, err := item.RaiseRevision(tx, itemNo)
	if err != nil {
		return store.NoRowIsZero(err)
	}
	tx.Hint(func() { t.hub.Wake(RoomKey{roomNo}) })
	return nil
}

// deleteAnswers deletes the server's answers to a command, which may quote it.
func (t *Timeline) deleteAnswers(tx *store.Tx, command room.Item) error {
	answers, err := item.Answers(tx, command, maxAnswers)
	for i := 0; i < len(answers) && err == nil; i++ {
		_, err = t.Delete(tx, answers[i])
	}
	return err
}

// RunnersGiven lists the agents whose runners were started for the item, or with it as context.
func (t *Timeline) RunnersGiven(ctx context.Context, it room.Item) (agents []int64, err error) {
	return store.Get(ctx, t.store, func(tx store.Reader) ([]int64, error) { return selectRunnersGiven(tx, it) })
}
