package notify

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/condition"
	"signalbox/appliance/trigger"
)

// Trigger is a kind of cause.
type Trigger string

// The triggers that this package treats apart; package trigger has all. The last three mark messages of no notification rule.
const (
	SystemTrouble  Trigger = condition.SystemTrouble
	NeedsAttention Trigger = trigger.NeedsAttention
	Automation     Trigger = "automation"
	Test           Trigger = "test"
	Custom         Trigger = "custom"
)

// Why a user's own channel gets a message.
const (
	Mentioned       Trigger = "mention"
	DirectMessage   Trigger = "direct_message"
	Answered        Trigger = "answer"
	Proposed        Trigger = "proposal"
	ProposalOutcome Trigger = "proposal_outcome"
)

// The types of the messages by which a catch-all ends an incident.
const (
	Resolved Trigger = "resolved" // the all-clear
	Closed   Trigger = "closed"   // its subject is gone, or somebody has dealt with it
)

// State is what became of a message.
type State string

// The states of a message: Pending until it is delivered, or given up as Dead, from where an operator can send it again.
const (
	Pending   State = "pending"
	Delivered State = "delivered"
	Dead      State = "dead"
)

// Channel is a way to people. Its settings are sealed: nobody is shown them again.
type Channel struct {
	No        int64
	ID        uuid.UUID
	ProjectNo int64
	Name      string
	Kind      Kind
	Target    string // what may be shown of where it leads
	Sealed    []byte
	IsEnabled bool
	Failures  int       // attempts that failed since one succeeded
	RetryAt   time.Time // nothing is sent before it; zero: without failures
	CreatedAt time.Time
	UpdatedAt time.Time

	SettingsBy string // id of the principal that gave the settings
	PersonNo   int64  // the user whose mentions it gets; 0 for a project's channel

	LastDied bool // the last message that was tried to its end is dead; only Channels and UpdateChannel set it
}

// IsFailing reports whether messages are not getting through. A permanent error is no failure, since nothing is tried again.
func (c *Channel) IsFailing() bool { return c.IsEnabled && (c.Failures > 0 || c.LastDied) }

// Rule says what is told to which channels.
type Rule struct {
	No        int64
	ID        uuid.UUID
	ProjectNo int64
	Name      string
	Trigger   Trigger
	Pattern   string        // of names, with * and ?; "" is every one
	Group     time.Duration // whole seconds; one message at most in this time for each group
	IsEnabled bool
	Channels  []uuid.UUID
	Excluded  []ExcludedProject // only of a catch-all
	CreatedAt time.Time
	UpdatedAt time.Time

	MadeBy       string // id of the principal that saved it last; "": unknown
	CoversServer *bool  // of a catch-all: whether its owners may read all projects and planes

	project bodyRef
}

// Notification is one message to one channel: a row of the outbox.
type Notification struct {
	No            int64
	ID            uuid.UUID
	ProjectNo     int64
	RuleID        *uuid.UUID // nil: of no rule, or the rule is gone
	RuleName      string
	ChannelID     uuid.UUID
	ChannelName   string
	Trigger       Trigger
	Subject       string
	Body          []byte // JSON object: what a webhook carries
	Collected     int64  // occurrences that it tells of
	State         State
	Attempts      int
	NextAttemptAt *time.Time // set exactly while it is pending
	ExpiresAt     time.Time  // an attempt that fails from here on is the last; not read back
	Reached       []string   // as of Message; not read back
	LastError     *string
	CreatedAt     time.Time
	EndedAt       *time.Time

	restriction []byte // JSON of a restriction; empty: none
}

// Filter narrows a list of messages. Zero fields do not filter.
type Filter struct {
	State     State
	ChannelID uuid.UUID
}

// Message is what a channel delivers.
type Message struct {
	ID        uuid.UUID // the same over all attempts
	CreatedAt time.Time
	Subject   string   // one line
	Text      string   // plain text of several lines
	URL       string   // of its page in the console; may be empty
	Body      []byte   // JSON object
	Reached   []string // from the SendError of the attempt before: these recipients are left out
	Owner     string   // id of the principal that gave the channel its settings

	Incident string // id of the one incident that it is about; may be empty
	IsEnd    bool   // it is an all-clear, or closes its incident

	fromCatchAll bool
}
