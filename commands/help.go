package commands

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"signalbox/commands/cli"
)

// commonCommands are those of the first page of help. Within a part, the first that fits a wrong guess is suggested.
var commonCommands = []string{
	"tasks", "failures", "workers", "queues", "schedules", "brokers", "agents",
	"rooms", "roomagents", "bridges",
	"folders", "snapshots", "jobs", "copies", "versions", "policies",
	"users", "notifications", "backups",
	"serve", "demo", "console", "status", "doctor", "help",
}

func isCommon(top *cobra.Command) bool { return slices.Contains(commonCommands, top.Name()) }

// prominence is lower for a more common command.
func prominence(top *cobra.Command) int {
	if !isCommon(top) {
		return len(commonCommands)
	}
	return slices.Index(commonCommands, top.Name())
}

// addHelp makes help short unless `help --all` asks for it. Nothing is hidden in the tree itself, so completion and the man pages
// have everything.
func addHelp(root *cobra.Command) {
	whole := root.HelpFunc()
	var all bool
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		left := ""
		if !all {
			left = hideRare(cmd)
		}
		whole(cmd, args)
		if left != "" {
			fmt.Fprintf(cmd.OutOrStdout(), "%s: %s\n", left, strings.TrimSpace("signalbox help --all "+pathOf(cmd)))
		}
		if words := cmd.Flags().Args(); isGroup(cmd) && len(words) > 0 {
			sayUnknown(cmd, words)
		}
	})
	help := &cobra.Command{
		Use:     "help [COMMAND]",
		Short:   "Show help for a command; with --all, list every command and flag",
		GroupID: startGroup,
		Example: `  signalbox help tasks list
  signalbox help --all
  signalbox help --all serve`,
		ValidArgsFunction: completeCommands,
		RunE: func(_ *cobra.Command, args []string) error {
			cmd, rest, err := root.Find(args)
			if err != nil {
				return err
			}
			cmd.InitDefaultHelpFlag()
			if isGroup(cmd) && len(rest) > 0 {
				defer sayUnknown(cmd, rest)
			}
			return cmd.Help()
		},
	}
	help.Flags().BoolVar(&all, "all", false, "include the commands and flags that are rarely needed")
	root.SetHelpCommand(help)
}

// sayUnknown follows the help of a group that was shown in place of a command that it does not have.
func sayUnknown(group *cobra.Command, words []string) {
	fmt.Fprintf(group.ErrOrStderr(), "signalbox: %s\n", cli.Printable(knownSubcommand(group, words).Error()))
}

// hideRare takes the rare commands and flags out of the help that is about to be shown, and says how many they are.
func hideRare(cmd *cobra.Command) string {
	commands, flags := 0, 0
	for _, sub := range cmd.Commands() {
		if !cmd.HasParent() && sub.IsAvailableCommand() && !isCommon(sub) {
			sub.Hidden = true
			commands++
		}
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if cli.IsRare(f) && !f.Hidden {
			f.Hidden = true
			flags++
		}
	})
	switch {
	case commands > 0:
		return fmt.Sprintf("%d more commands", commands)
	case flags > 0:
		return fmt.Sprintf("%d more flags", flags)
	}
	return ""
}

func completeCommands(help *cobra.Command, args []string, prefix string) (names []string, _ cobra.ShellCompDirective) {
	for _, sub := range commandOf(help.Root(), strings.Join(args, " ")).Commands() {
		if !sub.Hidden && strings.HasPrefix(sub.Name(), prefix) {
			names = append(names, sub.Name()+"\t"+sub.Short)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
