package notify

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/trigger"
)

// Trigger is a kind of cause.
type Trigger string

// The triggers of rules. The last four are none: they mark messages of automation rules, for trial, of Send, and to a user.
const (
	TaskFailed        Trigger = "task_failed"        // a task failed; names are those of tasks
	TaskLost          Trigger = "task_lost"          // a task is lost or orphaned; names are those of tasks
	AgentOffline      Trigger = "agent_offline"      // an agent is offline for longer than the grace; names are those of agents
	WorkerOffline     Trigger = "worker_offline"     // a worker is down for longer than the grace; names are those of workers
	QueueUnserved     Trigger = "queue_unserved"     // a queue has no worker for longer than the grace; names are those of queues
	FireBuffered      Trigger = "fire_buffered"      // a fire waits for an agent; names are those of schedules
	FireExpired       Trigger = "fire_expired"       // a fire waited too long and was given up; names are those of schedules
	CommandTimeout    Trigger = "command_timeout"    // a command had no result in time; names are those of actions
	CircuitBreaker    Trigger = "circuit_breaker"    // a schedule was turned off for its failures; names are those of schedules
	ScheduleOverdue   Trigger = "schedule_overdue"   // a periodic task has stopped coming; names are those of schedules
	SystemTrouble     Trigger = "system_trouble"     // of the appliance itself; its names are condition.Patterns
	JobFailed         Trigger = "job_failed"         // an archive job failed; names are those of operations
	JobHeld           Trigger = "job_held"           // an archive job goes no further without a person; names are those of operations
	DaemonOffline     Trigger = "daemon_offline"     // an archive daemon was silent for too long; names are ids
	RouteBroken       Trigger = "route_broken"       // a route between daemons does not work; names are ids
	AutomationStopped Trigger = "automation_stopped" // an automation rule was stopped by its circuit breaker; names are those of such rules
	BrokerUnreachable Trigger = "broker_unreachable" // the server or an agent cannot reach a broker; names are its target or the agent's
	QueueDeep         Trigger = "queue_deep"         // a queue has a backlog; names are those of queues
	NeedsAttention    Trigger = "needs_attention"    // the catch-all: every occurrence that is not routine, under its own trigger
	Automation        Trigger = "automation"
	Test              Trigger = "test"
	Custom            Trigger = "custom"
)

// Why a user's own channel gets a message.
const (
	Mentioned       Trigger = "mention"
	DirectMessage   Trigger = "direct_message"
	Answered        Trigger = "answer"
	Proposed        Trigger = "proposal"
	ProposalOutcome Trigger = "proposal_outcome"
)

// Triggers lists what a rule can be about.
func Triggers() (all []Trigger) {
	for _, t := range trigger.All() {
		all = append(all, Trigger(t.Name))
	}
	return all
}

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

// Occurrence is one thing that happened. A failure that waits for its name is stored as JSON, under the names of these fields.
type Occurrence struct {
	ProjectNo  int64 // 0: the whole server
	Trigger    Trigger
	Name       string // what patterns of rules are held against
	FormerName string // not "": it was collected under this name already, and the rules that fit that have it
	GroupKey   string // occurrences of one key are told together; cut to 200 bytes, "" is the name
	Title      string // one line
	Detail     string
	At         time.Time
	Links      map[string]string // ids and the like, by their name

	Scope     string // the resource that one must be allowed to read to know of it; "" is the trigger's
	AdminOnly bool
	NotTo     uuid.UUID // if set, this channel does not get it
	RoomID    uuid.UUID // if set, only the readers of this room may know of it
	Label     string    // its name in the archive, for those who may read that
	Routine   bool      // it needs nobody, or continues what was reported: catch-alls leave it out
	Causes    []Cause   // a channel that is alerted of all these is spared this one

	IsEvent       bool `json:",omitempty"` // it leaves no case behind, although its trigger has a condition
	CatchAllsOnly bool `json:",omitempty"` // neither the rules of its trigger nor automation rules get it

	SentTo       []string `json:"-"` // ids of the channels that an automation rule has notified itself
	hasOutlasted bool     // its causes have ended, and it goes only to the channels that were spared it for them
	onlyTo       int64    // if set, the number of the one channel that has yet to get it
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

	ruleID       string
	fromCatchAll bool
}
