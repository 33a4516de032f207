package identity

import (
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

// Approvers are the users who may answer an agent's questions. Unless some are named, that is its owner. An agent that no ordinary
// user owns has the admins and Operator.
type Approvers struct {
	Users []room.Person
	Named bool
}

// Approvers shows an agent's approvers to its owner and to admins.
func (d *Identity) Approvers(ctx context.Context, by room.Actor, id uuid.UUID) (out Approvers, err error) {
	err = d.st.View(ctx, func(tx store.Reader) error {
		a, err := agentSeenBy(tx, by, id)
		if err != nil {
			return fault.Named(err, "agent")
		}
		if err := mayManage(by, a, false); err != nil {
			return err
		}
		out, err = ApproversOf(tx, a.No)
		return err
	})
	return out, err
}

// SetApprovers names an agent's approvers, also for its open questions. Naming nobody restores the default.
func (d *Identity) SetApprovers(ctx context.Context, by room.Actor, id uuid.UUID, users []uuid.UUID) (out Approvers, err error) {
	err = d.changeAgent(ctx, "set approvers", by, id, func(tx *store.Tx, a *room.Agent) (err error) {
		if err := mayManage(by, *a, false); err != nil {
			return err
		}
		for _, user := range users {
			if _, err := PersonByID(tx, user); fault.Is(err, fault.NotFound) {
				return fault.Field("person_ids", "%s is not the id of a user", user)
			} else if err != nil {
				return err
			}
		}
		if err := updateApprovers(tx, a.No, users); err != nil {
			return err
		}
		if err := d.updateAgent(tx, a); err != nil {
			return err
		}
		if out, err = ApproversOf(tx, a.No); err != nil {
			return err
		}
		return d.recordAgent(ctx, tx, by, "room_agent.approvers.changed", *a, map[string]any{"person_ids": users})
	})
	return out, err
}
