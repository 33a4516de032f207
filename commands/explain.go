package commands

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/fault"
	"signalbox/commands/archive"
	"signalbox/commands/cli"
	"signalbox/commands/queues"
	"signalbox/transport/api/shape"
)

// newCommandsWithExplain adds to `signalbox commands` what needs both the task queues and the archive.
func newCommandsWithExplain(opts *cli.Options) *cobra.Command {
	cmd := queues.NewCommandsCommand(opts, pointToArchive)
	cmd.AddCommand(newCommandsExplainCommand(opts))
	return cmd
}

func newCommandsExplainCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "explain COMMAND",
		Short: "Explain a command's state and what happens next",
		Long: `Explain a command's state: why it is waiting, which sessions are eligible, what happens next, and every delivery attempt.
This also works for archive jobs and commands to archive daemons, whose attempts show the connection's generation. An id
prefix must be unique across all three.`,
		Example: `  signalbox commands explain 7d2a
  signalbox commands explain 7d2a --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			at, err := onAnyPlane(opts, cmd, args[0])
			switch {
			case err != nil:
				return err
			case at.kind == planeDaemonCommand:
				return archive.ExplainDaemonCommand(cmd.Context(), opts, at.client, at.id)
			case at.kind == planeJob:
				return archive.ExplainJob(cmd.Context(), opts, at.client, at.id)
			}
			s, id := at.scope, at.id
			var e cli.Record[shape.CommandExplanation]
			if err := s.Get(cmd.Context(), s.Path("commands", id, "explain"), nil, &e); err != nil {
				return err
			}
			return opts.Print(cli.Doc("explanation", e), func() error { return queues.ShowExplanation(opts, e.V) })
		},
	}
}

// planeID is what an id of `commands explain` stands for: a command to an agent, a command to a daemon, or a job.
type planeID struct {
	kind, id string
	scope    *cli.Scope  // of the agents' plane
	client   *cli.Client // of the archive plane
}

const (
	planeAgentCommand  = "command to an agent"
	planeDaemonCommand = "command to a daemon"
	planeJob           = "archive job"
)

// onAnyPlane finds what an argument stands for. A whole id is looked for among the commands to agents, those to daemons and
// the archive jobs, in this order. A beginning of an id must be unique among all of them.
func onAnyPlane(o *cli.Options, cmd *cobra.Command, arg string) (planeID, error) {
	ctx := cmd.Context()
	s, id, agentErr := queues.FindCommand(ctx, o, arg)
	if agentErr != nil && !fault.Is(agentErr, fault.NotFound) {
		return planeID{}, agentErr // also what is no id
	}
	whole, isWhole := cli.FullID(arg)
	if isWhole && agentErr == nil {
		if agentErr = s.Get(ctx, s.Path("commands", id), nil, &struct{}{}); agentErr == nil {
			return planeID{planeAgentCommand, id, s, nil}, nil
		}
		if !fault.Is(agentErr, fault.NotFound) {
			return planeID{}, agentErr
		}
	}
	c := o.Client()
	var found []planeID
	if agentErr == nil {
		found = append(found, planeID{planeAgentCommand, id, s, nil})
	}
	if isWhole {
		arg = whole
	}
	for _, k := range []struct{ kind, of string }{{archive.KindCommand, planeDaemonCommand}, {archive.KindJob, planeJob}} {
		matches, err := archive.Matches(ctx, c, k.kind, arg)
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
	return planeID{}, cli.Ambiguous("command", arg, candidates)
}

// pointToArchive adds to the refusal of an id that is no command to an agent what it is instead.
func pointToArchive(o *cli.Options, cmd *cobra.Command, arg string, err error) error {
	var api *cli.APIError
	if !fault.Is(err, fault.NotFound) || !errors.As(err, &api) {
		return err
	}
	at, findErr := onAnyPlane(o, cmd, arg)
	if findErr != nil {
		return err
	}
	switch at.kind {
	case planeJob:
		api.Hint = fmt.Sprintf("it is an archive job: `signalbox jobs show %s`", at.id)
	case planeDaemonCommand:
		api.Hint = fmt.Sprintf("it is a command to an archive daemon: `signalbox commands explain %s`", at.id)
	}
	return err
}
