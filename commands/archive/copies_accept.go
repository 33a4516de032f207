package archive

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newCopiesAcceptCommand(opts *cli.Options) *cobra.Command {
	var (
		confirm cli.Confirmation
		daemon  string
	)
	cmd := &cobra.Command{
		Use:   "accept CONTENT",
		Short: "Accept the corrupt files of a folder as edits",
		Long: `Accept the corrupt files of a folder as edits. Use this after a program, such as a tag editor, has changed files but kept their
sizes and modification times. No file is changed, but the alert ends, and the next refresh replaces these files in the other copies.`,
		Example: `  signalbox copies accept music
  signalbox copies accept music --daemon box --yes --json`,
		ValidArgsFunction: cli.CompleteEach(completeContent(opts)),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			c := opts.Client()
			id, err := OptionalID(ctx, c, KindDaemon, daemon)
			if err != nil {
				return err
			}
			content, err := FindContent(ctx, c, args[0], shape.CopiesQuery{Daemon: id}, isCorrupt)
			if err != nil {
				return err
			}
			x, err := copyToAccept(content.V, id)
			if err != nil {
				return err
			}
			for _, name := range x.CorruptFiles() {
				opts.Out.Say("%s", cli.OneLine(name))
			}
			what := human.Count(x.RottenFiles, "file") + " at " + cli.OneLine(x.Daemon)
			if err := confirm.Ask(opts, fmt.Sprintf("Accept %s as edited? Refreshes then replace the versions in other copies.", what)); err != nil {
				return err
			}
			var accepted cli.Record[shape.Copy]
			request := shape.AcceptRequest{Daemon: shape.UUID(x.DaemonID), Files: x.RottenFiles}
			if err := c.Post(ctx, cli.APIPath("copies", content.V.Key, "accept"), request, &accepted); err != nil {
				return err
			}
			return opts.Print(cli.Doc("copy", accepted), opts.Out.Line("accepted %s", what))
		},
	}
	confirm.Add(cmd)
	cli.NameVar(cmd, &daemon, "daemon", "the daemon with the corrupt copy, if several have one", completeDaemons(opts))
	return cmd
}

func copyToAccept(c shape.Content, daemon shape.UUID) (shape.Copy, error) {
	corrupt := slices.DeleteFunc(slices.Clone(c.Copies), func(x shape.Copy) bool {
		return x.RottenFiles == 0 || daemon != "" && x.DaemonID != string(daemon)
	})
	switch {
	case len(corrupt) == 0:
		return shape.Copy{}, cli.Exitf(cli.ExitConflict, "no corrupt file is known there, so there is nothing to accept")
	case len(corrupt) > 1 && daemon == "":
		return shape.Copy{}, cli.Usagef("--daemon: is required, because several copies are corrupt")
	}
	return corrupt[0], nil
}
