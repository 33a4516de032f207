package attention

import (
	"context"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/condition"
	"signalbox/appliance/notify"
	"signalbox/appliance/proposal"
	"signalbox/store"
)

var roomEnders = map[*condition.Condition]ender{
	condition.ProposalPending:  survey.endProposal,
	condition.RoomAgentLoop:    inRoom(survey.endLoop),
	condition.TurnLimit:        inRoom(survey.endTurnLimit),
	condition.RoomAgentOffline: ofMember(survey.endOfflineRoomAgent),
	condition.RoomAgentDeaf:    ofMember(survey.endDeafness),
	condition.RoomAgentFailing: ofMember(survey.endFailedRuns),
}

// linked returns an id among a subject's links, or uuid.Nil.
func linked(x notify.Subject, name string) uuid.UUID {
	id, _ := uuid.Parse(x.Links[name])
	return id
}

// inRoom ends a case with its room, and otherwise asks end.
func inRoom(end func(survey, notify.Subject, liveRoom) (notify.Ending, error)) ender {
	return inSnapshot(func(v survey, x notify.Subject) (notify.Ending, error) {
		r, err := selectLiveRoom(v.tx, linked(x, "room_id"))
		if found, err := store.Found(err); !found {
			return removed("", "The room was archived or deleted."), err
		}
		return end(v, x, r)
	})
}

// ofMember ends a case when its agent leaves the room, and otherwise asks end.
func ofMember(end func(survey, notify.Subject, liveRoom, roomAgent) (notify.Ending, error)) ender {
	return inRoom(func(v survey, x notify.Subject, r liveRoom) (notify.Ending, error) {
		a, err := selectMember(v.tx, r.no, linked(x, agentLink))
		if found, err := store.Found(err); !found {
			return removed("", "The agent is no longer in the room."), err
		}
		return end(v, x, r, a)
	})
}

func (v survey) endProposal(ctx context.Context, x notify.Subject) (notify.Ending, error) {
	id, _ := uuid.Parse(strings.TrimPrefix(x.Key, proposalKey))
	p, err := v.src.Proposals.Get(ctx, x.ID, id)
	for err == nil && p.Replacement.ID != uuid.Nil {
		p, err = v.src.Proposals.Get(ctx, x.ID, p.Replacement.ID)
	}
	if found, err := store.Found(err); !found {
		return removed("", "The proposal was deleted."), err
	}
	if p.RequestID() != id { // it has replaced several, and continues the case of another
		return removed("", "A newer proposal has replaced it."), nil
	}
	fate := "was approved"
	switch p.State {
	case proposal.Declined:
		fate = "was declined"
	case proposal.Expired:
		fate = "has expired"
	case proposal.Outdated, proposal.Pending: // one that is pending and no case has yet to be settled
		fate = "can no longer be approved"
	}
	return removed("the proposal of "+p.AgentName+" to "+p.Title+" "+fate, ""), nil
}

func (v survey) endTurnLimit(_ notify.Subject, r liveRoom) (notify.Ending, error) {
	return recovered("agents can continue in "+r.name, "A person has posted in the room."), nil
}

func (v survey) endDeafness(x notify.Subject, r liveRoom, a roomAgent) (notify.Ending, error) {
	conns := v.src.Connections.List(a.no)
	isActive, err := v.hasActiveHost(a.no, conns)
	if err != nil {
		return notify.Ending{}, err
	}
	got, err := v.hasReceived(a.no, x.ID)
	if got || isActive || v.listens(a.no, r.no, conns) {
		return recovered(a.name+" is listening in "+r.name+" again", ""), err
	}
	return removed("no message waits for agent "+a.name+" in "+r.name+" any more, but it is still not listening",
		"Its messages have expired or were withdrawn."), err
}

// hasReceived finds evidence of an agent that came for a message and has left again.
func (v survey) hasReceived(agentNo int64, messageID uuid.UUID) (bool, error) {
	itemNo, hasRun, started, err := selectRunOf(v.tx, agentNo, messageID)
	if err != nil || hasRun {
		return started, store.NoRowIsZero(err)
	}
	events, err := selectAddressed(v.tx, agentNo)
	return slices.ContainsFunc(events, func(e keptEvent) bool { return e.itemNo == itemNo && v.wasDelivered(agentNo, e) }), err
}

// endFailedRuns relies on this: only a success clears the mark of a failed run, and the run stays as long as the membership.
func (v survey) endFailedRuns(x notify.Subject, r liveRoom, a roomAgent) (notify.Ending, error) {
	cleared, err := isFailureCleared(v.tx, a.no, r.no, x.Links["position"])
	if cleared {
		return recovered(a.name+" works again", "One of its runs has succeeded."), err
	}
	return removed("", "The agent has left the room since its runs failed."), err
}
