package task

import (
	"time"

	"signalbox/store"
)

// A queue that is never empty must be searched for the tasks that should be in it. Redis lets its messages be read. Each priority has a
// list that workers take from in order, so it is enough to read the front of each, and the messages that workers hold.

// Listing has the Celery tasks that a broker holds.
type Listing struct {
	TaskIDs []string // in queues, or taken and not acknowledged
	Cuts    []Cut
}

// Cut is where the reading of a long list stopped.
type Cut struct {
	Queue  string
	TaskID string // of the last message that was read; "": that was a returned one, and more of those may follow
}

// WantsListing reports whether tasks are sought in the project's broker.
func (r *Router) WantsListing(projectNo int64) bool {
	listing, isWanted := r.listings.Load(projectNo)
	return isWanted && listing == nil
}

// Listed takes a listing that was made after WantsListing had asked for one.
func (r *Router) Listed(projectNo int64, l *Listing) {
	r.listings.CompareAndSwap(projectNo, nil, l)
}

// takeListing returns nil if none has come. The next one must be asked for.
func (r *Router) takeListing(projectNo int64) *Listing {
	stored, _ := r.listings.LoadAndDelete(projectNo)
	listing, _ := stored.(*Listing)
	return listing
}

func (r *Router) askForListing(projectNo int64) { r.listings.LoadOrStore(projectNo, nil) }

// sentMargin is how much later than another a task must have been heard of to be behind it in a list. Producers announce a task after
// they have sent it, each at its own pace.
const sentMargin = 10 * time.Second

// listingEvidence says which tasks a listing rules out.
type listingEvidence struct {
	listed map[string]bool
	gapEnd time.Time
	// By queue, where "" stands for any: what the unread parts may have.
	mayHideSentFrom map[string]time.Time // tasks that were sent at this time or later
	mayHideReturned map[string]bool      // tasks that workers have returned
}

func weighListing(tx store.Reader, projectNo int64, l *Listing, gapEnd time.Time) (listingEvidence, error) {
	e := listingEvidence{map[string]bool{}, gapEnd, map[string]time.Time{}, map[string]bool{}}
	for _, id := range l.TaskIDs {
		e.listed[id] = true
	}
	for _, cut := range l.Cuts {
		if cut.TaskID == "" {
			e.mayHideReturned[cut.Queue], e.mayHideReturned[""] = true, true
		}
		firstHeard, err := selectFirstHeard(tx, projectNo, cut.TaskID)
		if err != nil {
			return e, err
		}
		for _, queue := range []string{cut.Queue, ""} {
			if from, isCut := e.mayHideSentFrom[queue]; !isCut || firstHeard.Before(from) {
				e.mayHideSentFrom[queue] = firstHeard
			}
		}
	}
	return e, nil
}

// lacks reports whether the broker did not have the task.
func (e listingEvidence) lacks(t *waitingTask) bool {
	switch {
	case e.listed[t.taskID], e.mayHideReturned[t.queue]:
		return false
	case t.isReceived && !t.hasStarted: // It returns to the front of its list.
		return true
	}
	sentBefore := t.updatedAt.Add(sentMargin)
	if t.beforeGap {
		sentBefore = e.gapEnd
	}
	from, isCut := e.mayHideSentFrom[t.queue]
	return !isCut || !from.Before(sentBefore)
}
