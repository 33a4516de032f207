package api

import (
	"context"
	"net/http"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/proposal"
	"signalbox/transport/api/shape"
)

// approvedTimeout lets an approved command wait for a worker that is offline.
const approvedTimeout = time.Hour

// DecideProposal approves or declines a proposal for a visitor of the console. It has no route, so that no bearer token and no
// program on the admin socket can reach it.
func (c *Client) DecideProposal(ctx context.Context, prove Proof, roomID, id uuid.UUID, approve bool) error {
	if err := c.Call(ctx, prove, http.MethodGet, "/rooms/"+roomID.String()+"/messages?limit=1", nil, nil); err != nil {
		return err // only those who can read the card decide it
	}
	p, err := c.api.Proposals.Get(ctx, roomID, id)
	if err != nil {
		return err
	}
	who, err := prove(ctx)
	if err != nil {
		return err
	}
	if err := c.mayDecide(who, &p); err != nil {
		return err
	}
	if !approve {
		return c.api.Proposals.Decline(ctx, who, id)
	}
	return c.api.Proposals.Approve(ctx, who, p, func(ctx context.Context, covered *proposal.Proposal, key string) error {
		path, body := proposedRequest(covered, key)
		if err := c.Call(ctx, prove, http.MethodPost, path, body, nil); !fault.Is(err, fault.AgentOffline) {
			return err
		}
		return nil // the command is stored, and waits
	})
}

// mayDecide asks for the permission of the proposed operation.
func (c *Client) mayDecide(who access.Principal, p *proposal.Proposal) error {
	if !isSession(who) {
		return fault.New(fault.Forbidden, "an API key cannot decide a proposal: sign in as a user")
	}
	path, _ := proposedRequest(p, "")
	rt, ok := c.route(http.MethodPost, path)
	if !ok {
		return errNoRoute
	}
	return rt.authorize(who, p.Project.ID)
}

// proposedRequest is the POST that carries a proposal out. The service of each of these routes calls precondition.Check.
func proposedRequest(p *proposal.Proposal, key string) (path string, body any) {
	project, id := "/projects/"+p.Project.Slug, p.IDs[0]
	command := shape.TaskCommand{TaskTarget: shape.TaskTarget{Engine: p.Engine, TaskID: id}, CommandOptions: shape.CommandOptions{
		AgentID: shape.UUID(optional.Value(idOrNull(p.Through))), IdempotencyKey: key, TimeoutSeconds: int(approvedTimeout.Seconds())}}
	skipUnconfirmed := p.BeforeRestore == 0 // otherwise the approver has accepted the card's warning
	switch p.Action {
	case proposal.Retry:
		return project + "/commands/retry-task", shape.RetryTask{TaskCommand: command, RecordedArguments: p.RecordedArguments(),
			SkipRetried: true, SkipUnconfirmed: skipUnconfirmed, Again: !skipUnconfirmed}
	case proposal.Cancel:
		return project + "/commands/cancel-task", command
	case proposal.BulkRetry:
		return project + "/bulk-retry-requests", shape.NewBulkRetry{IdempotencyKey: key, Max: len(p.IDs), ConfirmCount: new(len(p.IDs)),
			Filter: shape.BulkRetryFilter{RetryFilter: shape.RetryFilter{Engine: p.Engine}, TaskIDs: p.IDs}, RecordedArguments: p.RecordedArguments(),
			SkipOptions: shape.SkipOptions{SkipUnconfirmed: &skipUnconfirmed}}
	case proposal.Resolve:
		return project + "/failures/" + id + "/resolve", nil
	case proposal.Resume:
		if p.Held {
			return "/jobs/" + id + "/resolve", shape.JobResolution{Decision: "resume", Reason: "proposal " + p.ID.String() + " by " + p.AgentName}
		}
		return "/jobs/" + id + "/retry", nil
	}
	return "", nil
}

func (c *call) isConsole() bool { return c.Context().Value(proofKey{}) != nil && !c.isTool() }

func (a *API) showProposal(c *call, p *proposal.Proposal) *shape.Proposal {
	if p == nil {
		return nil
	}
	var replacement *shape.ProposalCard
	if card := p.Replacement; card.ID != uuid.Nil {
		replacement = &shape.ProposalCard{ID: card.ID.String(), ThreadID: idOrNull(card.ThreadID), Position: card.Position}
	}
	return &shape.Proposal{Replacement: replacement, Action: string(p.Action), Agent: shape.Named{ID: p.AgentID.String(), Name: p.AgentName},
		Project: optional.Of(p.Project.Slug), Engine: optional.Of(p.Engine), IDs: p.IDs, Title: p.Title, Effect: p.Effect, Subject: p.Subject,
		State: string(p.State), ExpiresAt: shape.Time(p.ExpiresAt), DecidedBy: optional.Of(p.DeciderName), CommandID: idOrNull(p.CommandID),
		Outcome: optional.Of(p.Result()), MayDecide: c.isConsole() && p.State == proposal.Pending && a.client.mayDecide(c.who, p) == nil}
}
