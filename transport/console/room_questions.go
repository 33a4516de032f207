package console

import (
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

// questionCard is drawn from the stored question and never from a message's text, so no sender can imitate it.
type questionCard struct {
	*shape.Question
	Actions []action
}

func (v *visit) questionCard(item shape.Item) *questionCard {
	if item.Question == nil {
		return nil
	}
	card := &questionCard{Question: item.Question}
	if card.MayAnswer {
		card.Actions = []action{{Label: "Approve", URL: v.cardURL("questions", item, "approve"), Post: true, Tone: "primary"},
			{Label: "Reject", URL: v.cardURL("questions", item, "reject"), Post: true}}
	}
	return card
}

func answerQuestion(approve bool) handler {
	return func(v *visit) (*page, error) {
		roomID, badRoom := uuid.Parse(v.PathValue("id"))
		id, badID := uuid.Parse(v.PathValue("question"))
		if badRoom != nil || badID != nil {
			return nil, fault.New(fault.NotFound, "question not found")
		}
		return v.backToCard(), v.c.client().AnswerQuestion(v.Context(), v.prove, roomID, id, approve)
	}
}

func approversForm(v *visit, a shape.RoomAgentDetail) (*form, error) {
	target := path("room-agents", a.ID, "approvers")
	var now shape.Approvers
	if err := v.get(target, &now); err != nil {
		return nil, err
	}
	users := field{Name: "person_ids", Label: "Approvers", Kind: "checkboxes"}
	for _, u := range now.Users {
		if users.offerAs(u.ID, u.Name); now.Named {
			users.Values = append(users.Values, u.ID)
		}
	}
	for _, in := range a.Rooms[:min(len(a.Rooms), policyRooms)] {
		var r shape.RoomDetail
		if err := v.getIfAllowed(path("rooms", in.ID), &r); err != nil {
			return nil, err
		}
		for _, m := range r.People {
			users.offerAs(m.PersonID, m.Name)
		}
	}
	f := &form{Title: "Approvers of " + a.Name, Verb: "Save", Cancel: v.url("room-agents", a.ID), CLI: cli("roomagents", "approvers", a.Name),
		Fields: []field{users}, Text: []string{"Any one of them can answer the agent’s questions, in the rooms that they can read. " +
			"If nobody is ticked, that is its owner, or the admins if the owner is Operator."}}
	if len(a.Rooms) > policyRooms {
		f.Text = append(f.Text, "The choices are the members of "+number(policyRooms)+" of its rooms. The command line can name any user.")
	}
	f.trackEdits(v)
	f.Do = func() (*page, error) {
		body := shape.SetApprovers{PersonIDs: append([]shape.UUID{}, shape.UUIDs(v.Form["person_ids"])...)}
		return done(f.Cancel, "Saved."), v.call(http.MethodPut, target, body, nil)
	}
	return f, v.need(http.MethodPut, target)
}
