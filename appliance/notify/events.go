package notify

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/clock"
	"signalbox/store"
)

// Event is something that happens once, and so has no all-clear. Its Key says which occurrences are counted as one.
type Event struct {
	Subject
	Wording
	Row    *condition.Condition `json:"-"`
	Group  string               `json:"group"` // its events share messages, of which there is one per interval of the rule
	Causes []CaseID             `json:"causes,omitempty"`
	Delay  time.Duration        `json:"delay,omitempty"` // in which it can still be withdrawn

	// An event can replace the one with FormerKey. A rule that has already sent that, as FormerPattern, does not get it again.
	FormerKey, FormerPattern string `json:"-"`
}

// EventStored is woken when Reconcile has an event to send at once.
type EventStored struct{}

// listener is a rule that leads to a channel, as far as an event needs to know. Reconcile checks permissions and exclusions.
type listener struct {
	channelNo int64
	rule      Rule
}

// eventBatch is the events of one transaction, which writes one row for each key and channel however many they are.
type eventBatch struct {
	listeners []listener
	pending   map[eventKey]*storedEvent
}

type eventKey struct {
	channelNo int64
	CaseID
}

type storedEvent struct {
	Event
	count int64
}

func (s *Service) batchOf(tx *store.Tx) (b *eventBatch, err error) {
	b, isNew := store.Local[eventBatch](tx)
	if isNew {
		b.pending = map[eventKey]*storedEvent{}
		b.listeners, err = selectListeners(tx)
		for _, o := range s.automationOutlets() {
			for _, r := range o.rules {
				b.listeners = append(b.listeners, listener{o.channel.No, *r})
			}
		}
		tx.AtEnd(func() error { return s.flush(tx, b) })
	}
	return b, err
}

func (l *listener) takes(row *condition.Condition, x *Subject) bool {
	if l.rule.Trigger == NeedsAttention {
		return !row.OwnRulesOnly && !row.HasEvents
	}
	return l.rule.fits(row, x)
}

// Announce stores an event for each channel that may want it, in the transaction of its cause.
func (s *Service) Announce(tx *store.Tx, e Event) error {
	b, err := s.batchOf(tx)
	if err != nil {
		return err
	}
	var channels []int64
	for i := range b.listeners {
		if l := &b.listeners[i]; l.takes(e.Row, &e.Subject) && !slices.Contains(channels, l.channelNo) {
			channels = append(channels, l.channelNo)
		}
	}
	if e.FormerKey != "" {
		unsent, err := s.Withdraw(tx, e.Row, e.FormerKey)
		if err != nil {
			return err
		}
		former := Subject{ProjectNo: e.ProjectNo, Pattern: e.FormerPattern}
		for _, l := range b.listeners {
			if e.FormerPattern != "" && l.takes(e.Row, &former) && !slices.Contains(unsent, l.channelNo) {
				channels = slices.DeleteFunc(channels, func(no int64) bool { return no == l.channelNo })
			}
		}
	}
	e.Condition, e.Since = e.Row.Name, cmp.Or(e.Since, tx.Now())
	e.LastAt = e.Since
	for _, no := range channels {
		b.add(eventKey{no, e.CaseID}, e)
	}
	return nil
}

func (b *eventBatch) add(key eventKey, e Event) {
	next := &storedEvent{Event: e, count: 1}
	if before := b.pending[key]; before != nil {
		next.count += before.count
		next.Since, next.LastAt = clock.Earlier(before.Since, e.Since), clock.Later(before.LastAt, e.LastAt)
	}
	b.pending[key] = next
}

// Withdraw deletes an event that has not been sent yet, and returns the channels for which it waited.
func (s *Service) Withdraw(tx *store.Tx, row *condition.Condition, key string) (channels []int64, err error) {
	b, err := s.batchOf(tx)
	if err == nil {
		err = s.flush(tx, b)
	}
	if err != nil {
		return nil, err
	}
	tx.Hint(s.ledger.eventsChanged)
	return deleteEvents(tx, CaseID{row.Name, key})
}

// flush wakes the reconciler only for a new row. One that is there waits for the end of its rule's interval.
func (s *Service) flush(tx *store.Tx, b *eventBatch) error {
	defer clear(b.pending)
	for key, e := range b.pending {
		e.Title, e.Detail = cut(e.Title, maxTitle), cut(e.Detail, maxDetail)
		isNew, err := countEvent(tx, key, e)
		if err != nil {
			return err
		}
		tx.Hint(s.ledger.eventsChanged)
		if isNew && e.Delay == 0 {
			tx.Hint(func() { s.hub.Wake(EventStored{}) })
		}
	}
	return nil
}

// asCase lets an event take the way of a case.
func (e *storedEvent) asCase(recordedAt time.Time) *Case {
	return &Case{Subject: e.Subject, Wording: e.Wording, Row: e.Row, State: CaseDue, Count: e.count, Causes: e.Causes,
		Group: fmt.Sprint(e.Condition, " ", e.ProjectNo, " ", e.Group), recordedAt: recordedAt.Add(e.Delay)}
}

// markOf names the entry that records the last message about an event's group.
func markOf(event *Case) CaseID { return CaseID{"event", event.Group} }

// tieOf names the entry which records that a case has had an event: a failure of its group, or a loss on its worker.
func tieOf(x *Subject) CaseID {
	return CaseID{"event", fmt.Sprint(x.Condition, " ", x.ProjectNo, " of ", cmp.Or(x.Links["worker"], x.ID.String()))}
}

// ServerEvent is an event of the server as a whole.
func ServerEvent(row *condition.Condition, detail string) Event {
	return Event{Row: row, Group: row.Title, Wording: Wording{Title: "Signalbox: " + row.Title, Detail: detail},
		Subject: Subject{CaseID: CaseID{row.Name, row.Title}, Pattern: row.Name, Links: map[string]string{"condition": row.Name, "trouble": row.Name}}}
}

// addRetries tells a later message about failures what has become of them meanwhile. It reports whether all are repaired.
func addRetries(tx store.Reader, failure *Case) (isRepaired bool, err error) {
	latest, err := retry.Latest(tx, failure.ProjectNo, failure.Links["engine"], failure.Links["task_id"])
	if store.NoRowIsZero(err) != nil {
		return false, err
	}
	hasSucceeded := latest != nil && latest.NewTaskState == task.Success
	if hasSucceeded {
		failure.Links["retry"] = "succeeded"
		failure.Title += "; its retry has since succeeded"
	}
	left, err := retry.CountUnretried(tx, failure.ID)
	failure.Title = strings.TrimSpace(failure.Title + "\n" + left.String())
	return hasSucceeded && failure.Links["failure_id"] != "" && left.String() == "", err
}
