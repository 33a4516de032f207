package notify

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/condition"
	"signalbox/store"
)

// Automation rules have ledgers too, under these numbers in place of a channel's.
const (
	automationByTrigger = 0
	automationCatchAll  = -1
)

// entry is the last word that one channel has had on one case.
type entry struct {
	channelNo int64
	Subject
	facts

	incident  uuid.UUID
	isOpen    bool
	stage     string
	at        time.Time // of that word
	messageNo int64     // in the outbox; 0 if the ledger has written none
	isLost    bool      // that message is dead, and the channel has worked since; or see HeldBack

	hasReturned bool // after an end that was not announced
	unstored    bool // it was sent while the database took no writes
}

// facts are what an entry needs to word the end of its case, and to space its messages.
type facts struct {
	Title    string   `json:"title,omitempty"`
	AllClear string   `json:"all_clear,omitempty"`
	Pattern  string   `json:"pattern,omitempty"` // the name that the patterns of rules match
	Audience audience `json:"audience,omitzero"`
	Group    string   `json:"group,omitempty"` // set if its members share a cause
	Ending   Ending   `json:"ending,omitzero"`

	OpenedAt time.Time `json:"opened_at,omitzero"` // when the channel first heard of it

	Rank      int `json:"rank,omitempty"`       // 1 for an effect that was named in the message of its cause
	Returns   int `json:"returns,omitempty"`    // how often in a row it came back soon after its end
	FollowUps int `json:"follow_ups,omitempty"` // messages about its incident after the first

	HeldBack bool `json:"held_back,omitempty"` // the ceiling has kept its alert from the channel
	IsBack   bool `json:"is_back,omitempty"`   // and that alert takes back an all-clear
}

// account is the ledger of one channel. Its times are by Clock.Elapsed.
type account struct {
	entries map[CaseID]*entry

	dueSince   map[CaseID]time.Duration // of news that waits for the rest of its group
	endedSince map[CaseID]time.Duration // of open entries whose case has ended
	mutedBy    map[CaseID]muting
	spared     map[CaseID]bool          // the untold cases that have had a cause
	shown      map[uuid.UUID]shownTitle // by incident, where messages can be edited

	sentTrouble, sentOthers []time.Duration // the latest messages, for the ceiling
}

// muting remembers when the channel was last spared a case because it knew of the cause.
type muting struct {
	cause  CaseID
	at     time.Duration
	covers bool // see Case.CoveredBy
}

// ledger mirrors the table notification_cases. Only the caller of Reconcile touches it, except for stale.
type ledger struct {
	accounts   map[int64]*account // by the number of the channel
	stale      atomic.Bool        // the table may differ
	isRestored bool               // and the channels have yet to learn of it
	restoreDue time.Duration      // by Clock.Elapsed: when they do

	permissions permissionCache
}

func (l *ledger) account(channelNo int64) *account {
	if l.accounts[channelNo] == nil {
		l.accounts[channelNo] = &account{entries: map[CaseID]*entry{}, mutedBy: map[CaseID]muting{}}
	}
	return l.accounts[channelNo]
}

func (l *ledger) load(tx store.Reader) error {
	stored, err := selectEntries(tx)
	if err != nil {
		return err
	}
	l.isRestored, err = selectRestored(tx)
	if err != nil {
		return err
	}
	var unstored []*entry
	seen := map[CaseID]bool{}
	for _, a := range l.accounts {
		for id, e := range a.entries {
			seen[id] = seen[id] || e.Seen
			if e.unstored {
				unstored = append(unstored, e)
			}
		}
		clear(a.entries)
	}
	for _, e := range append(stored, unstored...) {
		e.Seen = seen[e.CaseID]
		l.account(e.channelNo).entries[e.CaseID] = e
	}
	return nil
}

func (s *Service) reloadLedger(ctx context.Context) error {
	if !s.ledger.stale.Swap(false) {
		return nil
	}
	err := s.st.View(ctx, s.ledger.load)
	if err != nil {
		s.ledger.stale.Store(true)
	}
	return err
}

// resendLost makes the ledger repeat what a channel has missed, now that it works or has new settings.
func (s *Service) resendLost(tx *store.Tx, channelNo int64) error {
	found, err := markLost(tx, channelNo)
	if found {
		tx.Hint(func() { s.ledger.stale.Store(true) })
	}
	return err
}

// OpenSubjects returns, by condition, the cases that are open as far as some channel or automation rule knows. It reads only memory.
// Its calls must not overlap with those of Reconcile.
func (s *Service) OpenSubjects() map[string][]Subject {
	open := map[string][]Subject{}
	listed := map[CaseID]bool{}
	for _, o := range s.outlets() {
		for id, e := range o.entries {
			if e.isOpen && !listed[id] {
				listed[id] = true
				open[id.Condition] = append(open[id.Condition], e.Subject)
			}
		}
	}
	return open
}

// Covers reports whether some rule may want to know of the condition. It reads only memory.
func (s *Service) Covers(c *condition.Condition) bool {
	rules := s.index.current()
	hasRule := len(rules[indexKey{0, Trigger(c.Trigger)}])+len(rules[indexKey{0, NeedsAttention}]) > 0
	return hasRule || s.automates(c.Trigger)
}
