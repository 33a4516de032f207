package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/certs"
)

// Execute runs the command line and returns the exit code of the process. It blocks until the command is done or ctx
// ends. Commands that have something to say on SIGINT and SIGTERM catch them themselves.
func Execute(ctx context.Context, args []string, stdio cli.Stdio, assets cli.Assets) int {
	return execute(ctx, cli.NewOptions(stdio, assets), args)
}

// Tree returns the commands to be described, as in man pages, and not to be run.
func Tree() *cobra.Command { return newRootCommand(cli.NewOptions(cli.Stdio{}, cli.Assets{})) }

func execute(ctx context.Context, o *cli.Options, args []string) int {
	root := newRootFor(o, args)
	root.SetArgs(spellOut(root, topicAlone(args)))
	cmd, err := root.ExecuteContextC(ctx)
	if err = cmp.Or(err, o.Out.Err); err != nil {
		// A flag that cannot be read ends the reading: --json may stand behind it.
		o.JSON = o.JSON || hasFlag(args, "--json")
		nameFlags(cmd, err)
		report(o, cmd, err)
	}
	return cli.ExitCode(err)
}

func newBareRoot(opts *cli.Options) *cobra.Command {
	root := &cobra.Command{
		Use:   "signalbox",
		Short: "Monitor task queues, host rooms for people and AI agents, and move archives",
		Long: `Signalbox monitors task queues, hosts rooms for people and AI agents, and moves archives between machines.

Start the server with "signalbox serve". Other commands reach it as administrator over the Unix socket in its data
directory, or from another machine with --server and an API key. A noun alone lists: "signalbox tasks".`,
		Example: `  signalbox serve
  signalbox console link
  signalbox failures
  signalbox rooms chat plaza
  signalbox folders add ~/Documents --to /mnt/backup`,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          knownSubcommand,

		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			opts.Running = cmd
			return cli.CheckTyped(cmd, args)
		},
	}
	version := root.Flags().Bool("version", false, "show the version of this binary")
	root.RunE = func(cmd *cobra.Command, _ []string) error {
		if *version {
			return showVersion(opts)
		}
		return cmd.Help()
	}
	root.SetIn(opts.Stdio.In)
	root.SetOut(opts.Stdio.Out)
	root.SetErr(opts.Stdio.Err)
	root.SetFlagErrorFunc(wordFlagError)
	root.CompletionOptions.DisableDefaultCmd = true
	opts.AddGlobalFlags(root)
	return root
}

// checkUsage makes wrong arguments and unknown subcommands usage errors. Cobra reports them as plain errors, and it lets a
// group command swallow an unknown subcommand as an argument. A group that has nothing to list shows its help.
// A command sets Args only if its usage line does not say how many it takes.
func checkUsage(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		checkUsage(sub)
	}
	if isGroup(cmd) && cmd.HasParent() {
		own := cmd.RunE
		cmd.Args = cobra.ArbitraryArgs // left to knownSubcommand
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if err := knownSubcommand(cmd, args); err != nil {
				return err
			}
			if own != nil {
				return own(cmd, args)
			}
			return cmd.Help()
		}
		return
	}
	check := cmd.Args
	if check == nil {
		check = argsOfUsage(cmd)
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if err := check(cmd, args); err != nil {
			return &cli.UsageError{Err: wordArgsError(cmd, args, err)}
		}
		if err := cmd.ValidateRequiredFlags(); err != nil {
			return &cli.UsageError{Err: err}
		}
		if err := cmd.ValidateFlagGroups(); err != nil {
			return &cli.UsageError{Err: err}
		}
		return nil
	}
}

// wordArgsError says which argument is missing or too much, by the names in the command's usage line; another mistake
// stays as it is.
func wordArgsError(cmd *cobra.Command, args []string, err error) error {
	if _, ok := errors.AsType[*cli.UsageError](err); ok {
		return err
	}
	path := pathOf(cmd)
	names := strings.Fields(cmd.Use)[1:]
	switch {
	case len(args) < len(names) && !strings.HasPrefix(names[len(args)], "["):
		return fmt.Errorf("%s needs %s", path, names[len(args)])
	case len(args) > len(names) && len(names) == 0:
		return fmt.Errorf("%s takes no arguments, got %q%s", path, args[0], didYouMean(filterLeads(cmd, args[0])))
	case len(args) > len(names):
		return fmt.Errorf("%s takes only %s; unexpected argument %q", path, strings.Join(names, " "), args[len(names)])
	}
	return err
}

// FallBackToPublicRoots has the process trust Mozilla's roots on a machine that has none. It is for main, once.
func FallBackToPublicRoots() { certs.FallBackToPublicRoots() }
