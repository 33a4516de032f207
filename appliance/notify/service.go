package notify

import (
	"cmp"
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/redact"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// SendError is why a message was not accepted. Msg holds no secret: it is stored and shown.
type SendError struct {
	Msg        string
	Permanent  bool          // trying again would fail again
	RetryAfter time.Duration // what the receiver asked for; 0: nothing
	// Reached are the recipients that have the message, from this attempt or earlier ones, as words that hold no secret.
	Reached []string
	Partial bool // only some recipients fail: the channel works
}

func (e *SendError) Error() string { return e.Msg }

// Observer is told what was sent, for metrics and logs. Its methods must not block.
type Observer interface {
	// NotificationTried follows an attempt: sent, failed (to be tried again) or dead.
	NotificationTried(kind Kind, outcome string)
	// NotifyTrouble reports work that failed and is tried again.
	NotifyTrouble(what string, err error)
}

// The outcomes of an attempt.
const (
	OutcomeSent   = "sent"
	OutcomeFailed = "failed"
	OutcomeDead   = "dead"
)

// Options are the settings of a Service.
type Options struct {
	ConsoleURL  string        // what links begin with; "": messages have none
	Grace       time.Duration // how long an outage must last before it is reported
	SendTimeout time.Duration // of one attempt; 0 is 10 s
	Parallel    int           // most attempts at once, one for each channel; 0 is 64
	Clock       clock.Clock
	Observer    Observer
	Jitter      func() float64 // 0..1; nil is random
	UserKinds   []ChannelKind  // the kinds of users' own channels

	Redactor *redact.Redactor // masks every message as it is sent
}

// Service keeps channels, rules and the outbox of all projects. Safe for concurrent use.
type Service struct {
	st         store.Lane
	upkeep     store.Lane
	kinds      []ChannelKind
	box        *secret.Sealer
	log        *audit.Log
	hub        *wake.Hub
	opts       Options
	automation Automations
	ledger     ledger
	direct     sync.WaitGroup // of the messages that bypass the outbox
}

// New makes a Service. Start must be called before the first Reconcile. upkeep runs retention.
func New(st, upkeep store.Lane, kinds []ChannelKind, box *secret.Sealer, log *audit.Log, hub *wake.Hub, o Options) *Service {
	o.SendTimeout, o.Parallel = cmp.Or(o.SendTimeout, 10*time.Second), cmp.Or(o.Parallel, 64)
	if o.Jitter == nil {
		o.Jitter = rand.Float64
	}
	return &Service{st: st, upkeep: upkeep, kinds: kinds, box: box, log: log, hub: hub, opts: o,
		ledger:     ledger{accounts: map[int64]*account{}},
		automation: Automations{Triggers: func() []string { return nil }}}
}

// Start reads the rules, and seals again what was sealed under a previous master secret, so that the previous one can be
// dropped from the configuration afterwards. unreadable is how many channels no known secret opens.
func (s *Service) Start(ctx context.Context) (resealed, unreadable int, err error) {
	var again []Channel
	all, err := store.Get(ctx, s.st, func(tx store.Reader) ([]Channel, error) { return queryChannels(tx, "") })
	for _, c := range all {
		switch text, current, err := s.box.Open(c.Sealed, c.ID[:]); {
		case err != nil:
			unreadable++
		case !current:
			c.Sealed = s.box.Seal(text, c.ID[:])
			again = append(again, c)
		}
	}
	if err == nil && len(again) > 0 {
		err = s.st.Update(ctx, "seal channels again", func(tx *store.Tx) (err error) {
			for i := 0; err == nil && i < len(again); i++ {
				err = updateChannel(tx, again[i])
			}
			return err
		})
	}
	if err != nil {
		return 0, 0, err
	}
	s.ledger.mu.Lock()
	defer s.ledger.mu.Unlock()
	return len(again), unreadable, s.reload(ctx)
}

// ProjectChanged follows a project that was renamed, archived or activated, inside the transaction that does it. What waits for
// an archived one, or is about it, is dropped.
func (s *Service) ProjectChanged(tx *store.Tx, p access.Project) error {
	tx.Hint(s.ledger.changed)
	tx.Hint(s.ledger.eventsChanged)
	if p.IsActive {
		return nil
	}
	return silenceProject(tx, p.No, "the project was archived")
}

// record appends an audit row of what a principal did.
func (s *Service) record(tx *store.Tx, who access.Principal, action string, projectNo int64, targetType string, target uuid.UUID,
	metadata map[string]any) error {
	return access.Record(tx, s.log, who, action, projectNo, targetType, target.String(), metadata)
}
