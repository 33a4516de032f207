package operation

import (
	"math"

	"signalbox/appliance/room/timeline"
)

// fits reports whether a result is within the caller's page size.
func (r *request) fits(result any) bool { return r.PageBytes == 0 || len(quote(result)) <= r.PageBytes }

// Oversized is a result that exceeds the caller's page size, and counts as read only once all of it has been returned.
type Oversized interface {
	Returned() error
}

type oversizedHistory struct {
	roomHistory
	catchUp func() error
}

func (h oversizedHistory) Returned() error { return h.catchUp() }

// historyPage reads as many of the newest entries as fit, and at least one. If that is less than was asked for, items with a
// number below cutAt are missing; otherwise cutAt is 0.
func (r *request) historyPage(q timeline.HistoryQuery) (h timeline.History, cutAt int64, err error) {
	h, err = r.svc.Timeline.History(r.ctx, r.actor, q)
	if err != nil || r.fits(history(h)) {
		return h, 0, err
	}
	for low, high := 1, q.Limit; low <= high; {
		q.Limit = (low + high) / 2
		shorter, err := r.svc.Timeline.History(r.ctx, r.actor, q)
		if err != nil {
			return h, 0, err
		}
		r.elideLargeRoots(shorter)
		switch {
		case r.fits(history(shorter)):
			h, cutAt, low = shorter, oldestItem(shorter), q.Limit+1
		case q.Limit == 1:
			return shorter, oldestItem(shorter), nil
		default:
			high = q.Limit - 1
		}
	}
	return h, cutAt, nil
}

// elideLargeRoots keeps a long first message from filling every page of its replies. It comes with its own page.
func (r *request) elideLargeRoots(h timeline.History) {
	for i := range h.Threads {
		root := &h.Threads[i].Root
		if root.Item.At.Before(h.Oldest) && len(quote(entry(root.Item))) > r.PageBytes/2 {
			root.Elided = true
		}
	}
}

// oldestItem is the number of the item at which a page begins.
func oldestItem(h timeline.History) int64 {
	no := int64(math.MaxInt64)
	for _, t := range h.Threads {
		if !t.Root.Item.At.Before(h.Oldest) {
			no = min(no, t.Root.Item.No)
		}
		if len(t.Replies) > 0 {
			no = min(no, t.Replies[0].No)
		}
	}
	return no
}

// catchUp clears the room's count of missed messages (rooms D.10), unless the page was cut before some of them.
func (r *request) catchUp(roomNo, head, cutAt int64) error {
	if cutAt != 0 {
		read, _ := r.svc.Connections.Baseline(r.Agent.No, roomNo)
		omitted, err := r.svc.Feed.LastUnaddressed(r.ctx, r.Agent.No, roomNo, cutAt)
		if err != nil || omitted > read {
			return err
		}
	}
	r.svc.Connections.SetBaseline(r.Agent.No, roomNo, head)
	return nil
}
