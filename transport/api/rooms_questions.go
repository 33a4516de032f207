package api

import (
	"context"
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/appliance/room/question"
	"signalbox/transport/api/shape"
)

// isSession reports whether a visitor of the console is a user, and not an API key that has signed in.
func isSession(who access.Principal) bool {
	return who.Kind == access.KindPerson || who.Kind == access.KindLocal
}

// via is set only for a caller who may answer questions.
func (c *call) via() room.Via {
	if c.isConsole() && isSession(c.who) {
		return room.ViaConsole
	}
	return ""
}

// AnswerQuestion approves or rejects for a visitor of the console. Like DecideProposal, it has no route.
func (c *Client) AnswerQuestion(ctx context.Context, prove Proof, roomID, id uuid.UUID, approve bool) error {
	if err := c.Call(ctx, prove, http.MethodGet, "/rooms/"+roomID.String()+"/messages?limit=1", nil, nil); err != nil {
		return err
	}
	who, err := prove(ctx)
	if err != nil {
		return err
	}
	if !isSession(who) {
		return fault.New(fault.Forbidden, "an API key cannot answer a question: sign in as a user")
	}
	user, err := c.api.actingPerson(ctx, who)
	if err != nil {
		return err
	}
	ctx = room.WithOrigin(ctx, room.Origin{SourceIP: who.SourceIP, UserAgent: who.UserAgent})
	return c.api.Rooms.Questions.Answer(ctx, user.Actor(), roomID, id, approve)
}

func showQuestion(c *call, q *question.Card) *shape.Question {
	if q == nil {
		return nil
	}
	state := q.State
	if state == question.Used {
		state = question.Approved
	}
	return &shape.Question{Code: q.Code, State: string(state), ExpiresAt: shape.Time(q.ExpiresAt), DecidedBy: optional.Of(q.Decider),
		MayAnswer: q.MayAnswer && c.via() != ""}
}

func (a *API) getApprovers(c *actorCall) (shape.Approvers, error) {
	return showApprovers(a.Rooms.Identity.Approvers(c.ctx, c.by, c.id("id")))
}

func (a *API) setApprovers(c *call, body deferred[shape.SetApprovers]) (shape.Approvers, error) {
	in, checks := body.decode()
	if !checks.Has("person_ids") {
		checks.Bad("person_ids", "is required; an empty list restores the default")
	}
	if err := checks.err(); err != nil {
		return shape.Approvers{}, err
	}
	ctx, by, err := a.actor(c)
	if err != nil {
		return shape.Approvers{}, err
	}
	return showApprovers(a.Rooms.Identity.SetApprovers(ctx, by, c.id("id"), shape.IDs(in.PersonIDs)))
}

func showApprovers(found identity.Approvers, err error) (shape.Approvers, error) {
	users := each(found.Users, func(p *room.Person) shape.Named { return shape.Named{ID: p.ID.String(), Name: p.Name} })
	return shape.Approvers{Users: users, Named: found.Named}, err
}
