package commands

import (
	"strings"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
)

func newCompletionCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "completion bash|zsh|fish|powershell",
		Short: "Write a completion script for a shell",
		Long: `Write a completion script for a shell. Project slugs and agent names are completed too while the server can be
reached.`,
		Example: `  source <(signalbox completion bash)
  signalbox completion zsh > "${fpath[1]}/_signalbox"
  signalbox completion fish | source`,
		Args:      cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		ValidArgs: []string{"bash", "zsh", "fish", "powershell"},
		RunE: func(cmd *cobra.Command, args []string) error {
			var b strings.Builder
			var err error
			root := cmd.Root()
			switch args[0] {
			case "bash":
				err = root.GenBashCompletionV2(&b, true)
			case "zsh":
				err = root.GenZshCompletion(&b)
			case "fish":
				err = root.GenFishCompletion(&b, true)
			case "powershell":
				err = root.GenPowerShellCompletionWithDesc(&b)
			}
			if err != nil {
				return err
			}
			return opts.Print(cli.Doc("shell", args[0]).With("script", b.String()), func() error {
				return opts.Out.WriteLine([]byte(strings.TrimRight(b.String(), "\n")))
			})
		},
	}
	return cmd
}
