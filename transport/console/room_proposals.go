package console

import (
	"cmp"
	"net/http"
	"strconv"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/proposal"
	"signalbox/transport/api/shape"
)

// proposalCard is drawn from the stored proposal and never from a message's text, so no sender can imitate it.
type proposalCard struct {
	*shape.Proposal
	Actions []action
}

func (v *visit) proposalCard(item shape.Item) *proposalCard {
	p := item.Proposal
	if p == nil {
		return nil
	}
	card := &proposalCard{Proposal: p}
	if p.MayDecide {
		card.Actions = []action{{Label: "Approve", URL: v.cardURL("proposals", item, "approve"), Post: true, Tone: "primary"},
			{Label: "Decline", URL: v.cardURL("proposals", item, "decline"), Post: true}}
	}
	if newer := p.Replacement; newer != nil {
		url := query(v.roomURL(), "thread", plain(newer.ThreadID)) + "#" + strconv.FormatInt(newer.Position, 10)
		card.Actions = []action{{Label: "View newer proposal", URL: url, Link: true, Tone: "primary"}}
	}
	slug, id, kind := plain(p.Project), p.IDs[0], proposal.Action(p.Action)
	link := func(label string, parts ...any) {
		card.Actions = append(card.Actions, action{Label: label, URL: v.url(parts...), Link: true})
	}
	switch {
	case kind == proposal.Resume && v.may(http.MethodGet, "/jobs"):
		link("View job", "jobs", id)
	case kind == proposal.Resume || !v.may(http.MethodGet, path("projects", slug, "tasks")):
	case kind == proposal.Resolve:
		link("View failure group", "p", slug, "failures", id)
	case kind != proposal.BulkRetry:
		link("View task", "p", slug, "tasks", plain(p.Engine), id)
		if p.CommandID != nil {
			link("View command", "p", slug, "commands", *p.CommandID)
		}
	case p.CommandID != nil:
		link("View bulk retry", "p", slug, "bulk-retries", *p.CommandID)
	}
	return card
}

func decideProposal(approve bool) handler {
	return func(v *visit) (*page, error) {
		roomID, badRoom := uuid.Parse(v.PathValue("id"))
		id, badID := uuid.Parse(v.PathValue("proposal"))
		if badRoom != nil || badID != nil {
			return nil, fault.New(fault.NotFound, "proposal not found")
		}
		err := v.c.client().DecideProposal(v.Context(), v.prove, roomID, id, approve)
		if fault.Is(err, fault.Conflict) { // the proposal is closed, and its card says why
			err = nil
		}
		return v.backToCard(), err
	}
}

// cardURL is where a card's button posts, with what backToCard needs.
func (v *visit) cardURL(kind string, item shape.Item, verb string) string {
	return query(v.roomURL(kind, item.ID, verb), "thread", cmp.Or(v.value("thread"), plain(item.ThreadID)),
		"position", strconv.FormatInt(item.Position, 10))
}

func (v *visit) backToCard() *page {
	back := query(v.roomURL(), "thread", v.value("thread"))
	if position, err := strconv.Atoi(v.value("position")); err == nil {
		back += "#" + strconv.Itoa(position)
	}
	return goTo(back)
}
