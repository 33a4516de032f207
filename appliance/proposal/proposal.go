// Package proposal lets a room agent propose an action on a project or the archive, for a user to approve.
//
// A proposal performs nothing itself. The approver calls the usual operation, and the approval runs as its precondition: the
// checks, the decision, the audit rows and the effect are one transaction. So there is nothing to recover after a crash.
package proposal

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/redact"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/notify"
	"signalbox/appliance/room"
	"signalbox/appliance/room/grant"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// Lifetime is how long a proposal can be approved. It lets one from the night wait for the morning.
const Lifetime = 24 * time.Hour

// maxOpen bounds the open proposals of one agent in one room.
const maxOpen = 50

// State is where a proposal stands.
type State string

// The states. Only Pending and Running change.
const (
	Pending  State = "pending"
	Running  State = "running" // approved; its command or its tasks have not ended
	Done     State = "done"
	Failed   State = "failed"
	Declined State = "declined"
	Expired  State = "expired"
	Outdated State = "outdated" // what it was based on has changed
)

// Proposal is a plan with its author and its fate.
type Proposal struct {
	Plan
	ID          uuid.UUID // that of its card
	RoomID      uuid.UUID
	AgentID     uuid.UUID
	AgentName   string
	Project     Project
	ExpiresAt   time.Time
	State       State
	DeciderName string
	CommandID   uuid.UUID // uuid.Nil: none
	Outcome     string    // a sentence

	itemNo, roomNo, agentNo int64
	epoch, decidedBy        string
	deleted                 bool // its card is
	roomName                string
	position                int64
	threadID                uuid.UUID
}

// Project is where a proposal acts. The zero value is the archive.
type Project struct {
	No   int64
	ID   uuid.UUID
	Slug string
}

// Service stores and decides proposals. Safe for concurrent use.
type Service struct {
	Store    store.Lane
	Epoch    string
	Audit    *audit.Log
	Hub      *wake.Hub
	Timeline *timeline.Timeline
	Notify   *notify.Service
	Redactor *redact.Redactor
	Jobs     *job.Engine // nil: the archive is turned off
	RoomsURL string      // of the console, up to a room's id
}

// Request is what an agent proposes.
type Request struct {
	Action   Action   `json:"action"`
	Project  string   `json:"project"`
	ID       string   `json:"id"`
	TaskIDs  []string `json:"task_ids"`
	ThreadID string   `json:"thread_id"`
}

// Propose posts a card. If the agent has the same proposal pending in the room, it returns that one. A retry
// replaces the pending ones that it covers. who is the agent's principal there.
func (s *Service) Propose(ctx context.Context, who access.Principal, by room.Agent, in room.Ref, r Request) (Proposal, error) {
	if err := r.validate(); err != nil {
		return Proposal{}, err
	}
	if r.ThreadID == "" && by.Run != nil {
		r.ThreadID = by.Run.ThreadID.String()
	}
	p := Proposal{RoomID: in.ID, roomNo: in.No, AgentID: by.ID, AgentName: by.Name, agentNo: by.No, State: Pending, epoch: s.Epoch}
	err := s.Store.View(ctx, func(tx store.Reader) (err error) {
		if p.Project, err = r.project(tx, who); err != nil {
			return err
		}
		if err = p.checkGrant(tx); err == nil {
			p.Plan, err = s.planRequest(tx, p.Project, r)
		}
		if err != nil {
			return err
		}
		return p.warnOfArguments(tx)
	})
	if err != nil {
		return Proposal{}, err
	}
	err = s.Store.Update(ctx, "propose", func(tx *store.Tx) error {
		if err := p.checkGrant(tx); err != nil {
			return err
		}
		open, err := selectOpenOf(tx, by.No, in.No)
		if err != nil {
			return err
		}
		for _, other := range open {
			if other.State == Pending && other.Action == p.Action && other.Version == p.Version && s.checkStanding(tx, &other) == nil {
				p = other
				return nil
			}
		}
		replaced, err := s.relate(tx, &p, open)
		if err != nil {
			return err
		}
		if len(open)-len(replaced) >= maxOpen {
			return fault.New(fault.Conflict, "you have %d open proposals in this room: wait until some are decided or expire", maxOpen)
		}
		if err := s.post(tx, &p, who, by.Actor(), r.ThreadID); err != nil {
			return err
		}
		return s.replace(tx, replaced, &p)
	})
	return p, err
}

// project looks among the agent's own, so that it learns nothing of others.
func (r *Request) project(tx store.Reader, who access.Principal) (Project, error) {
	if r.Action == Resume {
		return Project{}, nil
	}
	var found []Project
	for _, g := range who.Grants {
		if g.ProjectID == nil {
			continue
		}
		p, err := access.ProjectByID(tx, *g.ProjectID)
		if err != nil {
			return Project{}, err
		}
		if r.Project == "" || r.Project == p.Slug {
			found = append(found, Project{p.No, p.ID, p.Slug})
		}
	}
	if len(found) != 1 {
		return Project{}, fault.Field("project", "must name a project that you are granted in this room")
	}
	return found[0], nil
}

func (p *Proposal) checkGrant(tx store.Reader) error {
	if p.Project.No == 0 {
		return grant.Check(tx, p.agentNo, p.roomNo, nil)
	}
	return grant.Check(tx, p.agentNo, p.roomNo, &p.Project.ID)
}

func (s *Service) post(tx *store.Tx, p *Proposal, who access.Principal, by room.Actor, threadID string) error {
	p.ExpiresAt = tx.Now().Add(Lifetime)
	details, err := s.taskDetails(tx, p)
	if err != nil {
		return err
	}
	decline, err := s.earlierDecline(tx, p)
	if err != nil {
		return err
	}
	p.Subject = s.Redactor.Text(p.Subject) + details + s.skippedLines(&p.Plan) + decline
	card, err := s.Timeline.PostCard(tx, by, threadID, s.card(p))
	if err != nil {
		return err
	}
	p.itemNo, p.ID = card.No, card.ID
	if err := insertProposal(tx, p); err != nil {
		return err
	}
	if *p, err = selectProposal(tx, p.ID); err != nil { // for its place in the room
		return err
	}
	if err := s.notifyApprovers(tx, p); err != nil {
		return err
	}
	s.hint(tx)
	return s.record(tx, p, who, "proposal.created")
}

func (s *Service) record(tx *store.Tx, p *Proposal, who access.Principal, action string) error {
	fields := map[string]any{"action": p.Action, "room_id": p.RoomID, "agent_id": p.AgentID, "proposed_by": p.AgentName,
		"count": len(p.IDs), "first_id": p.IDs[0]}
	if p.decidedBy != "" {
		fields["decided_by"] = p.DeciderName
	}
	return access.Record(tx, s.Audit, who, action, p.Project.No, "proposal", p.ID.String(), fields)
}

// Get finds a proposal of a room.
func (s *Service) Get(ctx context.Context, roomID, id uuid.UUID) (Proposal, error) {
	p, err := store.Get(ctx, s.Store, func(tx store.Reader) (Proposal, error) { return selectProposal(tx, id) })
	if fault.Is(err, fault.NotFound) || err == nil && p.RoomID != roomID {
		return Proposal{}, fault.New(fault.NotFound, "proposal not found")
	}
	return p, err
}

// Pending returns the proposals that can still be approved.
func (s *Service) Pending(tx store.Reader) (pending []Proposal, err error) {
	open, err := selectOpen(tx)
	for _, p := range open {
		if p.State != Pending {
			continue
		}
		err := s.checkStanding(tx, &p)
		if err == nil {
			pending = append(pending, p)
		} else if !isFinal(err) {
			return nil, err
		}
	}
	return pending, err
}

// CardNo is the item number of the proposal's card.
func (p *Proposal) CardNo() int64 { return p.itemNo }

// Among returns the proposals whose cards are among the items, by id.
func (s *Service) Among(ctx context.Context, items []room.Item) (map[uuid.UUID]*Proposal, error) {
	var ids []uuid.UUID
	for i := range items {
		if items[i].SenderKind == room.KindPlatform && !items[i].Automatic {
			ids = append(ids, items[i].ID)
		}
	}
	if len(ids) == 0 {
		return nil, nil
	}
	found := map[uuid.UUID]*Proposal{}
	return found, s.Store.View(ctx, func(tx store.Reader) error {
		for _, id := range ids {
			p, err := selectProposal(tx, id)
			if store.NoRowIsZero(err) != nil {
				return err
			}
			if err == nil && !p.deleted {
				found[id] = &p
			}
		}
		return nil
	})
}
