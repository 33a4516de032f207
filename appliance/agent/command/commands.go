package command

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/argument"
	"signalbox/appliance/agent/task/ingest"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/refusal"
	"signalbox/store"
)

// SessionInfo is one live session of an agent, as the transports see it.
type SessionInfo struct {
	Transport    agent.Transport
	Session      string
	Worker       string
	WorkerRole   string
	Remote       string
	ConnectedAt  time.Time
	LastFrameAt  time.Time
	RetryEngines []string // engines whose retry contract it states
	Polling      bool     // long-poll: a claiming poll is parked right now
	Silent       bool     // WebSocket: it has left a ping unanswered, or missed its heartbeats
	Serves       []Need   // by its hello; nil for long-poll
}

// Presence tells which sessions an agent has at this moment. It must not block.
type Presence interface {
	Sessions(agentID uuid.UUID) []SessionInfo
}

// Observer counts what commands do. Methods are called after the commit and must not block.
type Observer interface {
	// CommandIssued counts new commands.
	CommandIssued(project uuid.UUID, action string)
	// CommandClaimed counts hand-overs; redelivery is true for every one but the first.
	CommandClaimed(t agent.Transport, redelivery bool)
	// CommandEnded counts commands that became terminal.
	CommandEnded(project uuid.UUID, action string, status Status)
	// CommandLateResult counts results for commands that were terminal already, by the command's status.
	CommandLateResult(status Status)
}

// Options are the settings of Commands.
type Options struct {
	Timeout               time.Duration // from issue, and again from claim, to the deadline
	RedispatchWindow      time.Duration // how long after a hand-over a redeliverable command counts as possibly lost
	RedispatchMinInterval time.Duration // least time between two hand-overs of one command; strictly below the window
	Clock                 clock.Clock
	// PurgeToken computes the confirmation of a queue purge under the project's current secret (agents A.5).
	PurgeToken func(projectID uuid.UUID, queue string, depth int64) string
	Observer   Observer      // nil counts nothing
	Refused    *refusal.Book // for Explain; may be nil
	// Arguments encrypts the secrets in arguments when a command is issued, and decrypts them when it is claimed.
	Arguments *argument.Sealer
	// ServerActions are those that the server carries out itself where it may control Celery's broker.
	ServerActions []string
}

// Commands issues, hands over and ends commands, and keeps the ledger that Explain reads (agents E). Safe for
// concurrent use. Every method returns after COMMIT.
type Commands struct {
	st       store.Lane
	presence Presence
	log      *audit.Log
	hub      *wake.Hub
	opts     Options
	// deadline is what the sweep sleeps until, in Unix microseconds; 0: until something comes.
	deadline      atomic.Int64
	hooks         []Hook
	onCancel      CancelHook // may be nil
	onProbeAnswer ProbeHook  // likewise
	flight        flight
	parked        parking
	woken         atomic.Int64 // agent that the last WakePending ended with; 0: the next one begins anew
}

// New returns the service. It starts nothing.
func New(st store.Lane, presence Presence, log *audit.Log, hub *wake.Hub, opts Options) *Commands {
	if opts.Observer == nil {
		opts.Observer = countNothing{}
	}
	if opts.Clock == nil {
		opts.Clock = clock.System()
	}
	return &Commands{st: st, presence: presence, log: log, hub: hub, opts: opts}
}

type countNothing struct{}

func (countNothing) CommandIssued(uuid.UUID, string)        {}
func (countNothing) CommandClaimed(agent.Transport, bool)   {}
func (countNothing) CommandEnded(uuid.UUID, string, Status) {}
func (countNothing) CommandLateResult(Status)               {}

// frameTimeoutSeconds is the timeout_seconds of a command frame: at most 3600, at least 1.
func (c *Commands) frameTimeoutSeconds(cmd Command) int {
	return int(max(1, min(cmp.Or(cmd.Timeout, c.opts.Timeout)/time.Second, 3600)))
}

var _ ingest.ResultApplier = (*Commands)(nil)

// put stores a transition of before into after with its timeline row, and arranges the wake-ups for after the commit.
// Stale when the row is not as before describes it.
func (c *Commands) put(tx *store.Tx, before, after Command, event string, detail *string) error {
	ok, err := updateCommand(tx, before, after)
	if err != nil {
		return err
	}
	if !ok {
		return fault.New(fault.Stale, "command was changed by somebody else")
	}
	return c.record(tx, after, event, detail)
}

// record appends to the timeline and arranges the wake-ups and counts for after the commit.
func (c *Commands) record(tx *store.Tx, cmd Command, event string, detail *string) error {
	err := insertTransition(tx, cmd.ProjectNo, Transition{
		CommandNo: cmd.No, At: tx.Now(), Event: event, Status: cmd.Status, Detail: detail})
	if err != nil {
		return err
	}
	if cmd.Status.Terminal() {
		if err := c.ended(tx, cmd); err != nil {
			return err
		}
	}
	project, agentNo, status, deadline := cmd.ProjectNo, cmd.AgentNo, cmd.Status, cmd.TimeoutAt
	tx.Hint(func() {
		if status != Dispatched { // what ends it came, even when nobody knows whether it was stored
			c.flight.remove(agentNo, cmd.No)
		}
		c.hub.Wake(agent.ProjectCommands(project))
		if status == Pending {
			c.hub.Wake(agent.AgentKey(agentNo))
			c.deadlineSet(deadline)
		}
	})
	tx.AfterCommit(func() {
		if status.Terminal() {
			c.opts.Observer.CommandEnded(cmd.ProjectID, cmd.Action, status)
		}
	})
	return nil
}

// Counts returns how many commands are open, over all projects.
func (c *Commands) Counts(ctx context.Context) (n Counts, err error) {
	return store.Get(ctx, c.st, countCommands)
}

// requeue stores that a command is pending again, and ends its open deliveries with the outcome.
func (c *Commands) requeue(tx *store.Tx, before, after Command, outcome DeliveryOutcome, reason string) error {
	if err := finishDeliveries(tx, before.No, tx.Now(), outcome, &reason); err != nil {
		return err
	}
	return c.put(tx, before, after, EventReverted, &reason)
}
