package api

import (
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/optional"
	"signalbox/transport/api/shape"
)

func showCandidate(c *command.Candidate) shape.Candidate {
	return shape.Candidate{SessionID: c.Session, Transport: string(c.Transport), WorkerID: optional.Of(c.Worker), Eligible: c.Eligible,
		Reason: c.Reason}
}

func (a *API) explainCommand(w http.ResponseWriter, c *call) error {
	return a.withCommand(c, func(id uuid.UUID) error {
		e, err := a.Commands.Explain(c.Context(), c.project.No, id)
		if err != nil {
			return err
		}
		return reply(w, c, http.StatusOK, shape.CommandExplanation{Command: showCommand(&e.Command), Summary: e.Summary,
			Sentences: texts(e.Sentences), WaitingFor: optional.Of(e.WaitingFor), Candidates: each(e.Candidates, showCandidate),
			Next: shape.NextStep{What: e.Next.What, At: maybe(e.Next.At)}, Deliveries: each(e.Deliveries, showDelivery),
			Timeline: each(e.Timeline, showTransition)})
	})
}
