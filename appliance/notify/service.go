package notify

import (
	"context"
	"encoding/json"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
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
	ConsoleURL  string         // what links begin with; "": messages have none
	Grace       time.Duration  // how long an outage must last before it is reported
	SendTimeout time.Duration  // of one attempt; 0 is 10 s
	Parallel    int            // most attempts at once, one for each channel; 0 is 64
	Clock       clock.Clock    // nil: the system's
	Observer    Observer       // nil: none
	Jitter      func() float64 // 0..1; nil is random
	UserKinds   []ChannelKind  // the kinds of users' own channels

	Redactor *redact.Redactor // masks every message as it is sent; nil: one without extra patterns
}

// Service keeps channels, rules and the outbox of all projects. Safe for concurrent use.
type Service struct {
	backlogs   map[queueKey]*backlog             // only the store's writer touches it
	automation func(*store.Tx, Occurrence) error // may be nil
	automates  func(trigger string) bool

	st     store.Lane
	upkeep store.Lane
	kinds  []ChannelKind
	box    *secret.Sealer
	log    *audit.Log
	hub    *wake.Hub
	opts   Options
	index  index
	direct directSends

	ledger ledger
}

// New makes a Service. Start must be called before the first Collect. upkeep runs retention.
func New(st, upkeep store.Lane, kinds []ChannelKind, box *secret.Sealer, log *audit.Log, hub *wake.Hub, o Options) *Service {
	if o.SendTimeout <= 0 {
		o.SendTimeout = 10 * time.Second
	}
	if o.Parallel <= 0 {
		o.Parallel = 64
	}
	if o.Redactor == nil {
		o.Redactor = new(redact.Redactor)
	}
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	if o.Observer == nil {
		o.Observer = noObserver{}
	}
	if o.Jitter == nil {
		o.Jitter = randomJitter
	}
	return &Service{st: st, upkeep: upkeep, kinds: kinds, box: box, log: log, hub: hub, opts: o,
		ledger:   ledger{accounts: map[int64]*account{}},
		backlogs: map[queueKey]*backlog{}, automates: func(string) bool { return false }}
}

// resealBatch is how many channels one transaction of Start looks at.
const resealBatch = 100

// Start reads the rules, and seals again what was sealed under a previous master secret, so that the previous one can be
// dropped from the configuration afterwards. unreadable is how many channels no known secret opens.
func (s *Service) Start(ctx context.Context) (resealed, unreadable int, err error) {
	for after := int64(0); ; {
		var batch []Channel
		err := s.st.View(ctx, func(tx store.Reader) (err error) {
			batch, err = channelsAfter(tx, after, resealBatch)
			return err
		})
		if err != nil || len(batch) == 0 {
			if err != nil {
				return 0, 0, err
			}
			break
		}
		after = batch[len(batch)-1].No
		var again []Channel
		for _, c := range batch {
			text, current, err := s.box.Open(c.Sealed, c.ID[:])
			switch {
			case err != nil:
				unreadable++
			case !current:
				c.Sealed = s.box.Seal(text, c.ID[:])
				again = append(again, c)
			}
		}
		if len(again) == 0 {
			continue
		}
		resealed += len(again)
		err = s.st.Update(ctx, "seal channels again", func(tx *store.Tx) error {
			for _, c := range again {
				if err := updateChannel(tx, c); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return 0, 0, err
		}
	}
	err = s.st.View(ctx, func(tx store.Reader) error {
		rows, err := selectIndex(tx)
		if err != nil {
			return err
		}
		s.index.set(rows)
		return s.ledger.load(tx)
	})
	return resealed, unreadable, err
}

// reindex has the index follow what the transaction wrote, once it is durable and in the order of commits. When nobody knows
// whether it is, the index is in doubt until the dispatcher has read the rules again.
func (s *Service) reindex(tx *store.Tx) error {
	rows, err := selectIndex(tx)
	if err != nil {
		return err
	}
	tx.Hint(s.index.doubt)
	tx.AfterCommit(func() { s.index.set(rows) })
	tx.Hint(s.wakeDue)
	return nil
}

// ProjectChanged follows a project that was renamed, archived or activated, inside the transaction that does it. What an
// archived one has collected is forgotten and what waits is given up; nothing is told of it from then on.
func (s *Service) ProjectChanged(tx *store.Tx, p access.Project) error {
	if !p.IsActive {
		if err := silenceProject(tx, p.No, "the project was archived"); err != nil {
			return err
		}
	}
	return s.reindex(tx)
}

// record appends an audit row of what a principal did.
func (s *Service) record(tx *store.Tx, who access.Principal, action string, projectNo int64, targetType string, target uuid.UUID,
	metadata map[string]any) error {
	meta, err := json.Marshal(metadata)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "encode audit metadata of %s", action)
	}
	id := target.String()
	return s.log.Append(tx, who.Did(audit.Entry{ProjectNo: projectNo, Action: action, TargetType: targetType,
		TargetID: &id, Metadata: meta}))
}

type noObserver struct{}

func (noObserver) NotificationTried(Kind, string) {}
func (noObserver) NotifyTrouble(string, error)    {}
