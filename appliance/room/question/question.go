// Package question lets a room agent ask a yes-or-no question, which only its approvers can answer.
//
// Unlike a proposal, a question runs nothing on the server: the agent collects the approval, once, and acts by itself. The text is
// kept only on the card, so deleting that erases it.
package question

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/redact"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// State is where a question stands.
type State string

// The states. Only Pending and Approved change.
const (
	Pending   State = "pending"
	Approved  State = "approved"
	Used      State = "used" // approved, and the agent has collected the approval
	Rejected  State = "rejected"
	Expired   State = "expired"
	Withdrawn State = "withdrawn"
)

// Question is a request for approval. It has the id and the number of its card.
type Question struct {
	ID        uuid.UUID
	Code      string // names it in !approve; never used again in its room
	Room      room.Ref
	ThreadID  uuid.UUID
	Position  int64
	AgentName string
	State     State
	ExpiresAt time.Time
	Decider   string // a user's name
	Outcome   string // a sentence; "" while it is pending

	itemNo, agentNo int64
	deciderNo       int64
	orderID         uuid.UUID // uuid.Nil: none
	inRun           bool      // a run asked it, not a holder of the agent's key
	digest, epoch   string
	usedBy          string // the transaction id of the call that collected the approval

	deleted, archived, agentLeft bool
}

func (q *Question) isOpen() bool { return q.State == Pending || q.State == Approved }

// Service stores questions and their answers. Safe for concurrent use.
type Service struct {
	Store    store.Lane
	Epoch    string
	Audit    *audit.Log
	Hub      *wake.Hub
	Clock    clock.Clock
	Timeline *timeline.Timeline
	Redactor *redact.Redactor
	RoomsURL string          // of the console, up to a room's id
	Stopping <-chan struct{} // closed when the server stops, which ends all waits

	// Notify tells an approver of a new question, in its transaction.
	Notify func(tx *store.Tx, approver uuid.UUID, q *Question) error

	waits waits
}

// record leaves an audit row, without the text, which must stay erasable. by is uuid.Nil for the server itself.
func (s *Service) record(ctx context.Context, tx *store.Tx, q *Question, by uuid.UUID, action string, fields map[string]any) error {
	fields["code"], fields["asked_by"], fields["room_id"], fields["sha256"] = q.Code, q.AgentName, q.Room.ID, q.digest
	e := audit.Done(action, "question", q.ID)
	if by == uuid.Nil {
		return s.Audit.AppendWith(tx, e, fields)
	}
	return room.Audit(ctx, tx, s.Audit, by.String(), e, fields)
}
