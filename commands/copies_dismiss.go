package commands

import (
	"fmt"
	"math"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/human"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newCopiesDismissCommand(opts *options) *cobra.Command {
	var (
		confirm confirmation
		all     bool
	)
	cmd := &cobra.Command{
		Use:   "dismiss [CONTENT]",
		Short: "Forget lost content or a missing copy, and end its alert",
		Long: `Forget the copies of some content that are gone, lack files or are unlisted, and end their alerts. No file is changed. Content
without another copy leaves the list, and is listed again if it comes back.`,
		Example: `  signalbox copies dismiss holiday
  signalbox copies dismiss --all --yes --json`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: completeEach(opts.completeContent()),
		RunE: func(cmd *cobra.Command, args []string) error {
			if all == (len(args) == 1) {
				return usagef("name the content or pass --all, but not both")
			}
			ctx := cmd.Context()
			c := opts.newClient()
			chosen := make([]record[shape.Content], 1)
			var err error
			if all {
				chosen, _, err = list[shape.Content](ctx, c, "/copies", bind.Values(shape.CopiesQuery{Missing: true}), math.MaxInt)
			} else if chosen[0], err = theContent(ctx, c, args[0], shape.CopiesQuery{}, shape.Content.Dismissible); err == nil {
				confirm.yes = true // naming it is the confirmation
			}
			if err == nil && len(chosen) > 0 {
				err = confirm.ask(opts, fmt.Sprintf("Forget the missing copies of %s of content?", human.Count(uint64(len(chosen)), "piece")))
			}
			if err != nil {
				return err
			}
			keys := []string{}
			for _, content := range values(chosen) {
				if err := c.post(ctx, apiPath("copies", content.Key, "dismiss"), nil, nil); err != nil {
					return err
				}
				if keys = append(keys, content.Key); !opts.json {
					opts.out.text("dismissed %s", oneLine(shape.Qualified(content.Name, content.Qualifier)))
				}
			}
			return opts.print(newDoc("dismissed", keys), func() error {
				if len(keys) == 0 {
					opts.out.say("no copy is missing")
				}
				return nil
			})
		},
	}
	confirm.add(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "all content with a copy that is gone, lacks files or is unlisted")
	return cmd
}
