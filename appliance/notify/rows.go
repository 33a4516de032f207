package notify

import (
	"time"

	"github.com/google/uuid"
)

// Collected is an occurrence that a rule fits.
type Collected struct {
	RuleNo int64
	Key    string // never ""
	Most   int    // groups of the rule
	At     time.Time
	Sample func() ([]byte, error) // the text of the occurrence; of those of one group only the last one's is called
	Fresh  func()                 // called after the commit when the group is new
}

// IndexRow is a rule as the index holds it.
type IndexRow struct {
	RuleNo      int64
	RuleID      uuid.UUID
	ProjectNo   int64
	ProjectID   uuid.UUID
	ProjectSlug string
	RuleName    string
	Trigger     Trigger
	Pattern     string
	Group       time.Duration
	MadeBy      string
	UpdatedAt   time.Time
	Channels    []Channel // the enabled ones
	Excluded    []ExcludedProject
}

// Group is a group that is due.
type Group struct {
	RuleNo      int64
	RuleID      uuid.UUID
	RuleName    string
	ProjectNo   int64
	ProjectID   uuid.UUID
	ProjectSlug string
	Trigger     Trigger
	MadeBy      string        // of the rule
	Silence     time.Duration // of the rule
	Key         string
	Collected   int64
	IsTold      bool
	FirstAt     time.Time
	LastAt      time.Time
	Sample      []byte
}

// Outgoing is a message that is due, with its channel.
type Outgoing struct {
	No        int64
	ID        uuid.UUID
	CreatedAt time.Time
	Subject   string
	Body      []byte
	Attempts  int
	Reached   []string
	ExpiresAt time.Time
	Channel   Channel

	restriction []byte
}

// ChannelDue is a channel for which messages wait.
type ChannelDue struct {
	ChannelNo int64
	Failures  int
	RetryAt   time.Time // of the channel; zero: without failures
	First     time.Time // when the first message is due
}
