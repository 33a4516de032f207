package policy

import (
	"fmt"
	"slices"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
)

// A transfer can wait for weeks, as for a disk in a drawer. It must then hold up no copy to another place, and whatever it does hold up
// must say so.

// openTransfer is a transfer of a folder that has passed its preflight and has not ended.
type openTransfer struct {
	no                 int64
	id                 uuid.UUID
	sourceNo, targetNo int64
	held               bool
	wait               pb.WaitReason
}

// openTransfers finds them by what they have reserved.
type openTransfers struct {
	byNo       map[int64]*openTransfer
	byTree     map[string][]*openTransfer
	byResource map[spot][]*openTransfer
}

// ofTree are those that copy this state of a folder.
func (all openTransfers) ofTree(c *copies.Content) []*openTransfer {
	return all.byTree[c.Identity.GetTreeFingerprint()]
}

// of also has those that read or write one of its copies in another state.
func (all openTransfers) of(c *copies.Content) []*openTransfer {
	list := slices.Clone(all.ofTree(c))
	for _, x := range c.Copies {
		list = append(list, all.byResource[spotOf(x)]...)
	}
	return list
}

// obstacle is what a transfer waits for, if that may take long; "" otherwise.
func (w *world) obstacle(t *openTransfer) string {
	for _, no := range []int64{t.targetNo, t.sourceNo} {
		switch m := w.machines[no]; {
		case m == nil:
		case m.Away.Disk:
			return "the disk of daemon " + m.Name
		case !m.Online:
			return "daemon " + m.Name + ", which is offline"
		}
	}
	switch {
	case t.held:
		return "a user's decision"
	case t.wait == pb.WaitReason_WAIT_REASON_NO_SPACE:
		return "space on a full disk"
	case t.wait == pb.WaitReason_WAIT_REASON_ROUTE_NOT_READY:
		return "a connection between its daemons"
	}
	return ""
}

func (w *world) obstacleText(t *openTransfer) string {
	return fmt.Sprintf("job %s waits for %s", t.id, w.obstacle(t))
}

// interrupted is a transfer of the content that has an obstacle and concerns the policy; nil if there is none.
func (pl *planner) interrupted(c *copies.Content) *openTransfer {
	for _, t := range pl.transfers.of(c) {
		if pl.obstacle(t) != "" {
			return t
		}
	}
	return nil
}

// behindTransfers turns the next step into a wait if an open transfer is in its way. busy: the outcome is that of underWay.
func (pl *planner) behindTransfers(c *copies.Content, o outcome, busy bool) outcome {
	evicts := o.step != nil && o.step.Request.Operation == evict
	t := pl.interrupted(c)
	if t == nil {
		if open := pl.transfers.of(c); evicts && len(open) > 0 {
			return waitf("job %s is working on it", open[0].id)
		}
		return o
	}
	if !busy { // such a step is put off, and reported if that lasts
		return o
	}
	return outcome{why: pl.obstacleText(t), behind: t}
}

// awaitsRemovable reports a transfer whose target is away and may be, which has a limit of its own.
func (w *world) awaitsRemovable(t *openTransfer) bool {
	if t == nil {
		return false
	}
	m := w.machines[t.targetNo]
	return m != nil && !m.Online && m.Away.Allowed > 0
}
