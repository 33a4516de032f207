package commands

import (
	"github.com/spf13/cobra"

	"signalbox/commands/cli"
)

func newVersionCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Show the version of this binary",
		Example: `  signalbox version
  signalbox version --json`,
		RunE: func(*cobra.Command, []string) error { return showVersion(opts) },
	}
}

func showVersion(o *cli.Options) error {
	v := cli.ReadVersion(o.Assets.Version)
	doc := cli.Doc("version", v.Version).With("revision", v.Revision).
		With("go", v.Go).With("platform", v.Platform)
	return o.Print(doc, o.Out.Line("signalbox %s (%s, %s)", v.Version, v.Go, v.Platform))
}
