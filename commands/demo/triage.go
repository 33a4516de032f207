package demo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"signalbox/appliance/kit/secret"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/shop"
)

// message is the data of a message event (rooms D.6).
type message struct {
	Room    string `json:"room_id"`
	Payload struct {
		Addressed bool   `json:"addressed"`
		Thread    string `json:"thread_id"`
	} `json:"payload"`
}

// triage is the room agent's script. Like a model, it has only its own key and the MCP tools of its grant.
type triage struct {
	url string
	key secret.Text
}

// RoundTrip sends a request with the agent's key.
func (t *triage) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+t.key.Reveal())
	return (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
}

func (t *triage) answer(ctx context.Context, m message) error {
	transport := &mcp.StreamableClientTransport{Endpoint: t.url + "/mcp", HTTPClient: &http.Client{Transport: t}, DisableStandaloneSSE: true}
	session, err := mcp.NewClient(&mcp.Implementation{Name: agentName}, nil).Connect(ctx, transport, nil)
	if err != nil {
		return err
	}
	defer session.Close()
	r := reply{session, m}
	if err := r.investigate(ctx); err != nil {
		return errors.Join(err, r.post(ctx, "post_message", object{"body": "I could not look into that: " + err.Error()}))
	}
	return nil
}

// reply is the agent's work on one message.
type reply struct {
	session *mcp.ClientSession
	to      message
}

// investigate reports the open failures, and proposes to retry a task that had a network error.
func (r reply) investigate(ctx context.Context) error {
	var groups struct{ Result shape.Page[shape.Failure] }
	if err := r.call(ctx, "read_failures", object{"state": "open"}, &groups); err != nil {
		return err
	}
	var report, retry string
	for _, g := range groups.Result.Items {
		advice := "needs a fix in the code"
		if g.ExceptionClass == shop.Refused.Class {
			advice = "the gateway was unreachable, so a retry is safe"
			var err error
			retry, err = r.pickTask(ctx, g.ID)
			if err != nil {
				return err
			}
		}
		report += fmt.Sprintf("- `%s`, %d × %s: %s\n", g.TaskName, g.Failures, g.ExceptionClass, advice)
	}
	const again = " I am only a script: mention me and I will check again."
	if retry == "" {
		return r.post(ctx, "post_message", object{"body": report + "\nNothing needs a retry right now." + again})
	}
	if err := r.post(ctx, "post_message", object{"body": report + "\nI propose to retry one of the payments." + again}); err != nil {
		return err
	}
	return r.post(ctx, "propose", object{"action": "retry", "id": retry})
}

// pickTask returns the id of a recent failure that has no retry, or "". It avoids the newest, which the visitor may retry by hand.
func (r reply) pickTask(ctx context.Context, group string) (string, error) {
	var detail struct{ Result shape.FailureDetail }
	if err := r.call(ctx, "read_failures", object{"id": group}, &detail); err != nil {
		return "", err
	}
	for _, t := range slices.Backward(detail.Result.Latest) {
		if t.Retry == nil && t.TaskState != nil {
			return t.TaskID, nil
		}
	}
	return "", nil
}

// post calls a tool that writes to the room, in the thread of the question.
func (r reply) post(ctx context.Context, tool string, args object) error {
	if r.to.Payload.Thread != "" {
		args["thread_id"] = r.to.Payload.Thread
	}
	return r.call(ctx, tool, args, nil)
}

func (r reply) call(ctx context.Context, tool string, args object, out any) error {
	args["room_id"] = r.to.Room
	result, err := r.session.CallTool(ctx, &mcp.CallToolParams{Name: tool, Arguments: args})
	if err != nil {
		return err
	}
	var text string
	for _, content := range result.Content {
		if part, ok := content.(*mcp.TextContent); ok {
			text += part.Text
		}
	}
	switch {
	case result.IsError:
		return errors.New(text)
	case out == nil:
		return nil
	}
	return json.Unmarshal([]byte(text), out)
}
