package timeline

import (
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

// Relay is what a bridge adds to a draft from outside. Its functions run in the post's transaction, and may be nil.
type Relay struct {
	// Passive makes the text address nobody and be no command.
	Passive bool
	// ToColleague says that the text answers another person, so it addresses only the agents that it mentions.
	ToColleague bool
	// ToItemNo is the message that the text answers; 0 for none.
	ToItemNo int64
	// ToAgentNo is the agent whose message the text answers; 0 for none.
	ToAgentNo int64
	Delay     Delay
	// Answered says that a command has taken effect as the Stop of an earlier message, so it need not ask whom it means.
	Answered bool
	// Stored is called before Options.Appending.
	Stored func(*store.Tx, room.Item) error
	// Ignored is called if the text means an agent that it cannot address because it is passive or a guest's.
	Ignored func(*store.Tx) error
	// Bypassed is called if the text is a bystander's reply, with the name of the agent that does not get it. If the sender was
	// talking to the agent, interruptedNo is the colleague's message that ended that; otherwise it is 0.
	Bypassed func(tx *store.Tx, agentName string, interruptedNo int64) error
}

// restrict applies the relay to whom a text means, and reports whether an agent is left out without a refusal of its own.
func (r Relay) restrict(s *scene, a room.Addressing) (_ room.Addressing, ignored bool) {
	if s.unclearFor != nil {
		return room.Addressing{}, r.ignores(s, s.unclearFor)
	}
	if r.Passive {
		return room.Addressing{}, len(a.Addressed)+len(a.Refused) > 0
	}
	return a, slices.ContainsFunc(a.Refused, func(no int64) bool { return memberOf(s.cast, no).Agent.Ignores(s.actor) })
}

// ignores reports whether the text cannot address the agent, and the room gets no notice of that.
func (r Relay) ignores(s *scene, m *room.Member) bool { return r.Passive || m.Agent.Ignores(s.actor) }

// ItemByID finds an item for a caller that checks permissions itself.
func ItemByID(tx store.Reader, id uuid.UUID) (room.Item, error) { return selectItem(tx, id) }

// RunsIn is Runs for a caller that checks permissions itself.
func RunsIn(tx store.Reader, roomNo int64) ([]Run, error) { return selectRunningIn(tx, roomNo) }

// MaxBody is the size limit of a message, in bytes.
func (t *Timeline) MaxBody() int { return t.maxBody }

// update stores a new version of an item.
func (t *Timeline) update(tx *store.Tx, it room.Item) error {
	if err := updateItem(tx, it); err != nil || t.revising == nil {
		return err
	}
	return t.revising(tx, it)
}

// RelayDeletion passes a deleted item to its room's bridge once more.
func (t *Timeline) RelayDeletion(tx *store.Tx, it room.Item) error {
	if t.revising == nil {
		return nil
	}
	return t.revising(tx, it)
}
