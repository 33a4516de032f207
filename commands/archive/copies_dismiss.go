package archive

import (
	"fmt"
	"math"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newCopiesDismissCommand(opts *cli.Options) *cobra.Command {
	var (
		confirm cli.Confirmation
		all     bool
	)
	cmd := &cobra.Command{
		Use:   "dismiss [CONTENT]",
		Short: "Forget lost content or a missing copy, and end its alert",
		Long: `Forget the copies of some content that are gone, lack files or are unlisted, and end their alerts. No file is changed. Content
without another copy leaves the list, and is listed again if it comes back.`,
		Example: `  signalbox copies dismiss holiday
  signalbox copies dismiss --all --yes --json`,
		ValidArgsFunction: cli.CompleteEach(completeContent(opts)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if all == (len(args) == 1) {
				return cli.Usagef("name the content or pass --all, but not both")
			}
			ctx := cmd.Context()
			c := opts.Client()
			chosen := make([]cli.Record[shape.Content], 1)
			var err error
			if all {
				chosen, _, err = cli.List[shape.Content](ctx, c, "/copies", bind.Values(shape.CopiesQuery{Missing: true}), math.MaxInt)
			} else if chosen[0], err = FindContent(ctx, c, args[0], shape.CopiesQuery{}, shape.Content.Dismissible); err == nil {
				confirm.Yes = true // naming it is the confirmation
			}
			if err == nil && len(chosen) > 0 {
				err = confirm.Ask(opts, fmt.Sprintf("Forget the missing copies of %s of content?", human.Count(uint64(len(chosen)), "piece")))
			}
			if err != nil {
				return err
			}
			keys := []string{}
			for _, content := range cli.Values(chosen) {
				if err := c.Post(ctx, cli.APIPath("copies", content.Key, "dismiss"), nil, nil); err != nil {
					return err
				}
				if keys = append(keys, content.Key); !opts.JSON {
					opts.Out.Text("dismissed %s", cli.OneLine(shape.Qualified(content.Name, content.Qualifier)))
				}
			}
			return opts.Print(cli.Doc("dismissed", keys), func() error {
				if len(keys) == 0 {
					opts.Out.Say("no copy is missing")
				}
				return nil
			})
		},
	}
	confirm.Add(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "all content with a copy that is gone, lacks files or is unlisted")
	return cmd
}
