package bridge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/item"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// transferTimeout bounds one attempt, which may carry a file.
const transferTimeout = 5 * time.Minute

// delivery is one attempt at an entry.
type delivery struct {
	entry
	pair   Pair
	item   room.Item
	copies []message  // that are still in the channel
	order  room.Order // of a status; zero if nothing is to be sent
	status message    // that the channel has of the order
	out    chat.Outgoing
	// rootless is set if the thread's root is not known to be in the channel, so that the service may refuse a reply.
	rootless bool
}

// sendAll works off a pair's outbox in order, until ctx ends.
func (c *connection) sendAll(ctx context.Context, p Pair) {
	queued := c.o.Hub.Watch(outboxKey{p.no})
	defer queued.Stop()
	var statuses statusTimer
	for failures := 0; ctx.Err() == nil; {
		found, err := c.sendNext(ctx, p, statuses.dueNo)
		if err == nil && !found {
			err = c.awaitEntry(ctx, p, &statuses, queued.C())
		}
		if err == nil {
			failures = 0
			continue
		}
		loop.Sleep(ctx, c.o.Clock, max(pauses.Delay(failures), retryAfter(err)))
		failures++
	}
}

// statusTimer has the status entries up to waitingNo become due together.
type statusTimer struct {
	dueNo, waitingNo int64
	dueAt            time.Duration // by the clock's Elapsed
}

// awaitEntry returns when the outbox has a new entry, or statuses have waited long enough.
func (c *connection) awaitEntry(ctx context.Context, p Pair, statuses *statusTimer, queued <-chan struct{}) error {
	if statuses.waitingNo == 0 {
		no, err := store.Get(ctx, c.o.Store, func(tx store.Reader) (int64, error) { return selectLastStatusEntry(tx, p.no, statuses.dueNo) })
		if err != nil {
			return err
		}
		statuses.waitingNo, statuses.dueAt = no, c.o.Clock.Elapsed()+statusDelay
	}
	var due <-chan time.Time
	if statuses.waitingNo != 0 {
		timer := c.o.Clock.NewTimer(statuses.dueAt - c.o.Clock.Elapsed())
		defer timer.Stop()
		due = timer.C()
	}
	if loop.Wait(ctx, c.o.Clock, due, queued, nil) {
		statuses.dueNo, statuses.waitingNo = statuses.waitingNo, 0
	}
	return nil
}

func (c *connection) sendNext(ctx context.Context, p Pair, dueStatusNo int64) (found bool, err error) {
	var d *delivery
	err = c.update(ctx, func(tx *store.Tx) (err error) {
		d, err = c.claim(ctx, tx, p, dueStatusNo)
		return err
	})
	if err != nil || d == nil {
		return false, err
	}
	id, sendErr := c.deliver(ctx, d)
	if sendErr != nil && ctx.Err() != nil {
		return false, sendErr
	}
	err = c.update(context.WithoutCancel(ctx), func(tx *store.Tx) error { return c.settle(tx, d, id, sendErr) })
	if errors.Is(sendErr, chat.ErrRejected) {
		return true, err
	}
	return true, cmp.Or(sendErr, err)
}

// claim reads the next entry and records its first attempt. It returns nil if nothing is to be sent.
func (c *connection) claim(ctx context.Context, tx *store.Tx, p Pair, dueStatusNo int64) (*delivery, error) {
	if _, err := selectCurrentPair(tx, c.bridge, p.Channel.ID); err != nil {
		return nil, store.NoRowIsZero(err)
	}
	e, err := selectNextEntry(tx, p.no, dueStatusNo)
	if fault.Is(err, fault.NotFound) {
		return nil, setPairError(tx, p.no, "")
	}
	if err == nil && e.firstAttempt.IsZero() {
		err = setFirstAttempt(tx, e.no, tx.Now())
	}
	d := &delivery{entry: e, pair: p, out: chat.Outgoing{Key: e.key, FirstAttempt: e.firstAttempt, ChannelID: p.Channel.ID,
		ThreadID: e.rootID, SenderName: room.Platform().Name, Text: e.advice}}
	if err != nil || e.action == actionAdvise {
		return d, err
	}
	if e.action == actionStatus {
		return d, d.locateStatus(tx)
	}
	if d.item, err = item.ByID(tx, e.itemID.UUID); err != nil {
		return nil, err
	}
	if err := d.locate(tx); err != nil {
		return nil, err
	}
	return d, c.compose(ctx, tx, d)
}

// locate finds the item's copies and its thread. A thread that began before pairing starts in the channel with its next reply.
func (d *delivery) locate(tx store.Reader) error {
	copies, err := selectCopies(tx, d.pair, d.itemNo)
	d.copies = slices.DeleteFunc(copies, func(m message) bool { return m.deleted })
	if err != nil || d.item.ThreadNo == 0 && d.action == actionSend {
		return err
	}
	err = d.locateThread(tx, cmp.Or(d.item.ThreadNo, d.itemNo))
	if err == nil && d.action == actionSend && d.out.ThreadID != "" {
		d.out.InChannel, err = timeline.AsksForApproval(tx, d.item)
	}
	return err
}

func (d *delivery) locateThread(tx store.Reader, threadNo int64) error {
	last, err := selectLastInThread(tx, d.pair, threadNo)
	if err != nil || last.id == "" {
		return err
	}
	d.out.ThreadID = last.rootID
	root, err := selectMessage(tx, d.pair, last.rootID)
	d.rootless = root.id == "" || root.deleted
	return err
}

// compose fills in the text or the file. A deleted item whose attempt is in doubt goes out as its tombstone, since only sending
// again reveals the id to delete.
func (c *connection) compose(ctx context.Context, tx store.Reader, d *delivery) (err error) {
	d.out.SenderName = d.item.SenderName
	if d.part == 0 {
		d.out.Text = d.item.Body
		if d.out.Quiet, err = timeline.RepeatsRequest(tx, d.item); err != nil {
			return err
		}
		shown, err := timeline.ProminenceOf(tx, d.item)
		if err != nil {
			return err
		}
		d.out.Quiet = d.out.Quiet || shown.Quiet
		d.out.InChannel = d.out.InChannel || shown.InChannel && d.action == actionSend && d.out.ThreadID != ""
		d.out.Mentions, err = outwardMentions(tx, d.item)
		return err
	}
	files, err := d.item.Files()
	if err != nil {
		return err
	}
	if d.item.Deleted() {
		d.out.Upload = tombstoneFile()
		return nil
	}
	f := files[d.part-1]
	d.out.Upload = &chat.Upload{Name: f.Filename, MediaType: f.Mimetype, Size: f.Size, Open: func() (io.ReadCloser, error) {
		file, err := c.o.Media.OpenIn(ctx, d.item.RoomNo, f.Media, ctx.Err)
		if fault.Is(err, fault.NotFound) {
			err = fmt.Errorf("%w: the file is no longer on the server", chat.ErrRejected)
		}
		if err != nil {
			return nil, err
		}
		return file, nil
	}}
	return nil
}

func tombstoneFile() *chat.Upload {
	return &chat.Upload{Name: "deleted.txt", MediaType: "text/plain", Size: int64(len(room.DeletedBody)),
		Open: func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(room.DeletedBody)), nil }}
}

// deliver returns the id of the message that it posted, if it posted one.
func (c *connection) deliver(ctx context.Context, d *delivery) (id string, err error) {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	switch d.action {
	case actionStatus:
		return c.sendStatus(ctx, d)
	case actionDelete:
		return "", c.deleteCopies(ctx, d)
	case actionEdit:
		if len(d.copies) == 0 {
			return "", nil
		}
		own := slices.IndexFunc(d.copies, func(m message) bool { return m.authorID == "" && m.part == 0 })
		if own >= 0 {
			return "", c.service.Edit(ctx, d.copies[own].id, d.out)
		}
		// No service lets the bridge edit what a person wrote there.
		d.out.Text = "*(edited in Signalbox)*\n\n" + d.out.Text
	}
	return c.send(ctx, d)
}

func (c *connection) send(ctx context.Context, d *delivery) (id string, err error) {
	id, err = c.service.Send(ctx, d.out)
	if d.rootless && errors.Is(err, chat.ErrRejected) {
		d.out.ThreadID = ""
		return c.service.Send(ctx, d.out)
	}
	return id, err
}

// deleteCopies records each deletion at once, or a rate limit could keep it from ever reaching the last.
func (c *connection) deleteCopies(ctx context.Context, d *delivery) (rejected error) {
	for _, m := range d.copies {
		err := c.service.Delete(ctx, d.pair.Channel.ID, m.id)
		if err == nil {
			m.deleted = true
			err = c.update(ctx, func(tx *store.Tx) error { return putMessage(tx, d.pair, m) })
		}
		if errors.Is(err, chat.ErrRejected) {
			rejected = err
		} else if err != nil {
			return err
		}
	}
	return rejected
}

// settle stores the result of an attempt.
func (c *connection) settle(tx *store.Tx, d *delivery, id string, result error) error {
	p, err := selectPairOfRoom(tx, d.pair.Room.No)
	if err != nil || p.no != d.pair.no || p.Channel.ID != d.pair.Channel.ID {
		return store.NoRowIsZero(err)
	}
	switch {
	case retryAfter(result) > 0:
		return c.settleRateLimit(tx, d)
	case errors.Is(result, chat.ErrRejected):
		return c.reject(tx, d, result)
	case result != nil:
		return setPairError(tx, p.no, describe(result))
	case d.action == actionStatus && id == "":
		return deleteEntry(tx, d.no)
	case d.action == actionStatus:
		err = c.settleStatus(tx, d, id)
	case id != "":
		err = putMessage(tx, p, message{id: id, rootID: cmp.Or(d.out.ThreadID, id), itemNo: d.itemNo,
			threadNo: cmp.Or(d.item.ThreadNo, d.itemNo), part: d.part})
	}
	if err != nil {
		return err
	}
	c.count(tx, "sent")
	if err := setPairError(tx, p.no, ""); err != nil {
		return err
	}
	return deleteEntry(tx, d.no)
}

// slowAfter is how long a message may wait for rate limits before its pair counts as failing.
const slowAfter = 15 * time.Minute

// settleRateLimit takes the attempt back, since the service did nothing.
func (c *connection) settleRateLimit(tx *store.Tx, d *delivery) error {
	if err := setFirstAttempt(tx, d.no, d.firstAttempt); err != nil || tx.Now().Sub(d.createdAt) < slowAfter {
		return err
	}
	return setPairError(tx, d.pair.no, "the service's rate limit has held messages back for more than 15 minutes")
}

func (c *connection) reject(tx *store.Tx, d *delivery, reason error) error {
	c.count(tx, "rejected")
	if d.action == actionAdvise || d.action == actionStatus {
		return deleteEntry(tx, d.no)
	}
	if err := rejectEntry(tx, d.no, describe(reason)); err != nil {
		return err
	}
	if d.item.Automatic && !timeline.IsCardOutcome(d.item) { // or the notice of a rejected notice would be next
		return nil
	}
	link := fmt.Sprintf("%s/rooms/%s%s", c.o.ConsoleURL, d.pair.Room.ID, timeline.Anchor(d.item.ThreadID, d.item.Position))
	notice := fmt.Sprintf("%s rejected %s of the message at %s\nFor the reason, run: signalbox rooms explain %s",
		c.title, d.subject(), link, d.item.ID)
	if d.action == actionDelete {
		notice += "\nTo try again, run: signalbox rooms delete-message " + d.item.ID.String()
	}
	return c.o.Timeline.Notice(tx, d.item.RoomNo, notice)
}
