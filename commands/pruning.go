package commands

import (
	"context"
	"net/http"

	"github.com/spf13/cobra"

	"signalbox/transport/api/shape"
)

func newPruningCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "pruning",
		Short: "Confirm the settings and resume paused pruning",
		Long: `If the settings may be stale after a recovery or restore, the server prunes no history and no backups until an admin
has confirmed them. After the date has jumped ahead by over a week, it likewise deletes no history by age.`,
		Example: "  signalbox pruning show",
	}
	cmd.AddCommand(newPruningResumeCommand(opts), &cobra.Command{
		Use:     "show",
		Short:   "Show whether pruning is paused, and the settings to confirm",
		Example: "  signalbox pruning show",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, state, err := opts.readPruning(cmd.Context())
			if err != nil {
				return err
			}
			return opts.showPruning(state)
		},
	})
	return cmd
}

func newPruningResumeCommand(opts *options) *cobra.Command {
	var confirm confirmation
	cmd := &cobra.Command{
		Use:   "resume",
		Short: "Confirm the settings in effect and resume pruning",
		Long: `Show the running server's settings and ask for confirmation. If one is wrong, correct the configuration and restart the
server first. History and backups that the settings do not keep are then permanently deleted.`,
		Example: "  signalbox pruning resume\n  signalbox pruning resume --yes",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, state, err := opts.readPruning(cmd.Context())
			if err != nil {
				return err
			}
			if !state.Paused {
				return opts.showPruning(state)
			}
			for _, s := range state.Settings {
				opts.out.say("%s = %s", oneLine(s.Key), oneLine(s.Value))
			}
			if err := confirm.ask(opts, "Resume pruning, and permanently delete what these settings do not keep?"); err != nil {
				return err
			}
			if err := c.post(cmd.Context(), "/pruning/resume", nil, &state); err != nil {
				return err
			}
			if opts.json {
				return opts.showPruning(state)
			}
			opts.out.text("resumed pruning")
			return nil
		},
	}
	confirm.add(cmd)
	return cmd
}

func (o *options) readPruning(ctx context.Context) (c *client, state shape.Pruning, err error) {
	c = o.newClient()
	err = c.do(ctx, http.MethodGet, "/pruning", nil, nil, &state)
	return c, state, err
}

func (o *options) showPruning(state shape.Pruning) error {
	return o.print(newDoc("pruning", state), func() error {
		facts := [][2]string{{"pruning", "not paused"}}
		if state.Paused {
			facts[0][1] = "paused"
		}
		if state.Reason != nil {
			facts = append(facts, [2]string{"reason", *state.Reason})
		}
		for _, s := range state.Settings {
			facts = append(facts, [2]string{s.Key, s.Value})
		}
		return o.out.facts(facts...)
	})
}
