package room

import (
	"time"

	"github.com/google/uuid"
)

// OrderMode is how an agent takes its work. It is recorded when its runner or MCP host asks for some.
type OrderMode string

// The modes.
const (
	ModeClient       OrderMode = "" // a Switch client gets mentions as the protocol defines them, and no orders
	ModeScript       OrderMode = "script"
	ModeConversation OrderMode = "conversation"
	ModeMCP          OrderMode = "mcp"
)

// HasRunner reports whether a runner takes the agent's orders.
func (m OrderMode) HasRunner() bool { return m == ModeScript || m == ModeConversation }

// OrderState is how far an order has come. It only moves forward, and the last three are final.
type OrderState string

// The states.
const (
	OrderQueued    OrderState = "queued"
	OrderRunning   OrderState = "running"
	OrderDone      OrderState = "done"
	OrderFailed    OrderState = "failed"
	OrderCancelled OrderState = "cancelled"
)

// OrderHold is why a queued order waits for a user.
type OrderHold string

// The holds.
const (
	HoldNone        OrderHold = ""
	HoldPaused      OrderHold = "paused"      // a user has written something that may take it back
	HoldUnconfirmed OrderHold = "unconfirmed" // it may repeat another
	HoldApproval    OrderHold = "approval"    // it continues a run that has left a question open
)

// OrderReason is why an order has ended other than with a reply. Each RunFailure is one too.
type OrderReason string

// The reasons for which users cancel an order.
const (
	ReasonStopped OrderReason = "stopped"
	ReasonDeleted OrderReason = "deleted"
	ReasonEdited  OrderReason = "edited"
)

// The reasons for which the server ends one.
const (
	ReasonNoResult       OrderReason = "no_result"
	ReasonUnconfirmed    OrderReason = "unconfirmed"
	ReasonPassedOn       OrderReason = "passed_on"
	ReasonClientChanged  OrderReason = "client_changed"
	ReasonBridgeBehind   OrderReason = "bridge_behind"
	ReasonRestored       OrderReason = "restored"
	ReasonNotApproved    OrderReason = "not_approved"
	ReasonExpired        OrderReason = "expired"
	ReasonTurnLimit      OrderReason = "turn_limit"
	ReasonNotPermitted   OrderReason = "not_permitted"
	ReasonNotForScript   OrderReason = "not_for_script"
	ReasonSenderDisabled OrderReason = "sender_disabled"
	ReasonSenderRemoved  OrderReason = "sender_removed"
	ReasonSenderLeft     OrderReason = "sender_left_channel"
	ReasonGuestsRevoked  OrderReason = "guests_revoked"
	ReasonAgentRemoved   OrderReason = "agent_removed"
	ReasonChannelGone    OrderReason = "channel_gone"
	ReasonArchived       OrderReason = "archived"
	ReasonUnknown        OrderReason = "unknown" // it ended before reasons were recorded
)

// Order is what an agent was asked, and what has become of that.
type Order struct {
	No        int64
	ID        uuid.UUID // also of its run
	ParentID  uuid.UUID // the order whose agent has handed this one on; uuid.Nil: none
	Requester Actor     // who began the chain; the platform for a notification

	AgentNo   int64
	AgentID   uuid.UUID
	AgentName string
	Mode      OrderMode // the agent's present one

	RoomNo              int64
	MessageNo, ThreadNo int64
	MessageID, ThreadID uuid.UUID
	// ItemNo is the item whose event delivers the order. That is the message, or a notice if the order came later than its text.
	ItemNo int64

	State      OrderState
	Hold       OrderHold
	Place      int // in its agent's queue, from 1; 0 unless it is queued and not held
	Reason     OrderReason
	StoppedBy  string // the name of whoever has paused or cancelled it; "" for a deletion or an edit
	PausedByNo int64  // that person, while it is paused
	ExitStatus int    // of a program that has failed; 0: unknown
	Progress   string // the agent's last word on it
	Question   string // the code of a question that waits for an answer; "": none

	Merged      bool // it shares the run of a later order
	Edited      bool // its message was edited after it had started
	Unreachable bool // contact with its runner or MCP host is lost
	Replied     bool // its MCP host has posted an answer, which need not be the last
	MayContinue bool // it has ended without evidence that the work has

	CreatedAt, StartedAt, EndedAt time.Time
}

// Open reports whether the order is queued or running.
func (o *Order) Open() bool { return o.State == OrderQueued || o.State == OrderRunning }

// Stopping reports whether the order was cancelled while it ran, and its runner has not yet said what that did.
func (o *Order) Stopping() bool { return o.State == OrderRunning && o.Reason != "" }

// RequestedBy reports whether the actor began the order's chain.
func (o *Order) RequestedBy(a Actor) bool {
	return o.Requester.Kind == a.Kind && o.Requester.No == a.No
}
