package commands

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

// daemonCommandText is the command in words.
func daemonCommandText(c *shape.DaemonCommand) string {
	if c.Step == nil {
		return words(c.Kind)
	}
	return words(c.Kind) + " " + strings.ToUpper(*c.Step)
}

// planeID is what an id of `commands explain` stands for: a command to an agent, a command to a daemon, or a job.
type planeID struct {
	kind, id string
	scope    *scope  // of the agents' plane
	client   *client // of the archive plane
}

const (
	planeAgentCommand  = "command to an agent"
	planeDaemonCommand = "command to a daemon"
	planeJob           = "archive job"
)

// onAnyPlane finds what an argument stands for. A whole id is looked for among the commands to agents, those to daemons and
// the archive jobs, in this order. A beginning of an id must be unique among all of them.
func (o *options) onAnyPlane(cmd *cobra.Command, arg string) (planeID, error) {
	ctx := cmd.Context()
	s, id, agentErr := o.resolveCommand(cmd, arg)
	if agentErr != nil && !fault.Is(agentErr, fault.NotFound) {
		return planeID{}, agentErr // also what is no id
	}
	whole, isWhole := fullID(arg)
	if isWhole && agentErr == nil {
		if agentErr = s.get(ctx, s.path("commands", id), nil, &struct{}{}); agentErr == nil {
			return planeID{planeAgentCommand, id, s, nil}, nil
		}
		if !fault.Is(agentErr, fault.NotFound) {
			return planeID{}, agentErr
		}
	}
	c := o.newClient()
	var found []planeID
	if agentErr == nil {
		found = append(found, planeID{planeAgentCommand, id, s, nil})
	}
	if isWhole {
		arg = whole
	}
	for _, k := range []struct{ kind, of string }{{kindCommand, planeDaemonCommand}, {kindJob, planeJob}} {
		matches, err := c.archiveMatches(ctx, k.kind, arg)
		if err != nil {
			return planeID{}, err
		}
		for _, m := range matches {
			found = append(found, planeID{k.of, m.ID, nil, c})
		}
	}
	switch {
	case len(found) == 0:
		return planeID{}, agentErr
	case len(found) == 1:
		return found[0], nil
	}
	candidates := make([]string, 0, len(found))
	for _, f := range found {
		candidates = append(candidates, f.id+" "+f.kind)
	}
	return planeID{}, ambiguous("command", arg, candidates)
}

// archiveMatches asks the archive plane what a text stands for: for nothing where the plane is turned off, or where the
// caller may not look.
func (c *client) archiveMatches(ctx context.Context, kind, text string) ([]shape.Named, error) {
	answer, err := c.resolveInArchive(ctx, shape.ArchiveResolveQuery{Kind: kind, Text: text})
	if fault.Is(err, fault.NotFound) || fault.Is(err, fault.Forbidden) {
		return nil, nil
	}
	return answer.Matches, err
}

// pointToArchive adds to the refusal of an id that is no command to an agent what it is instead.
func (o *options) pointToArchive(cmd *cobra.Command, arg string, err error) error {
	var api *apiError
	if !fault.Is(err, fault.NotFound) || !errors.As(err, &api) {
		return err
	}
	at, findErr := o.onAnyPlane(cmd, arg)
	if findErr != nil {
		return err
	}
	switch at.kind {
	case planeJob:
		api.hint = fmt.Sprintf("it is an archive job: `signalbox jobs show %s`", at.id)
	case planeDaemonCommand:
		api.hint = fmt.Sprintf("it is a command to an archive daemon: `signalbox commands explain %s`", at.id)
	}
	return err
}

// explainDaemonCommand says where a command to a daemon stands.
func (o *options) explainDaemonCommand(ctx context.Context, c *client, id string) error {
	var e record[shape.DaemonCommandExplanation]
	if err := c.get(ctx, apiPath("archive", "commands", id, "explain"), nil, &e); err != nil {
		return err
	}
	return o.print(newDoc("explanation", e), func() error {
		return o.showArchiveExplanation(&e.V.ArchiveExplanation, []shape.DaemonCommand{e.V.Command})
	})
}

// explainJob says where a job stands.
func (o *options) explainJob(ctx context.Context, c *client, id string) error {
	var e record[shape.JobExplanation]
	if err := c.get(ctx, apiPath("jobs", id, "explain"), nil, &e); err != nil {
		return err
	}
	return o.print(newDoc("explanation", e), func() error { return o.showArchiveExplanation(&e.V.ArchiveExplanation, e.V.Commands) })
}

func (o *options) showArchiveExplanation(e *shape.ArchiveExplanation, commands []shape.DaemonCommand) error {
	o.out.text("%s\n", printable(e.Summary))
	for _, sentence := range e.Sentences {
		o.out.text("%s", printable(sentence))
	}
	o.out.text("Waits for: %s.", printable(e.WaitsFor))
	o.out.text("Next: %s", printable(e.NextAction))
	var rows [][]string
	for i := range commands {
		c := &commands[i]
		row := []string{c.ID, daemonCommandText(c), c.Daemon, words(c.State)}
		if len(c.Deliveries) == 0 {
			rows = append(rows, append(row, "-", "-", "-", "-", "-", ""))
		}
		for _, d := range c.Deliveries {
			rows = append(rows, append(row[:4:4], itoa(d.Attempt), itoa(d.Generation), words(d.Outcome), o.out.when(d.SentAt), o.out.when(d.AckedAt),
				text(d.Reason)))
		}
	}
	if len(rows) == 0 {
		return nil
	}
	o.out.text("\nDeliveries:")
	return o.out.table([]string{"COMMAND", "WHAT", "DAEMON", "STATE", "ATTEMPT", "GENERATION", "OUTCOME", "SENT", "ACKED", "REASON"}, rows)
}
