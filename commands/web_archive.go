package commands

import (
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/commands/archive"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func webAsTyped(_ *cli.Options, _ *cobra.Command, text string) (string, error) {
	return url.PathEscape(text), nil
}

// webIDAt finds the id of what a route takes by its name or the beginning of its id.
func webIDAt(route ...string) webFinder {
	return func(o *cli.Options, cmd *cobra.Command, text string) (string, error) {
		c := o.Client()
		var found struct{ ID string }
		err := c.Get(cmd.Context(), cli.APIPath(route...)+cli.APIPath(text), nil, &found)
		return found.ID, err
	}
}

func webContent(o *cli.Options, cmd *cobra.Command, text string) (string, error) {
	c := o.Client()
	found, err := archive.FindContent(cmd.Context(), c, text, shape.CopiesQuery{}, nil)
	return url.PathEscape(found.V.Key), err
}

func webContentsNamed(_ *cli.Options, _ *cobra.Command, text string) (string, error) {
	return "/copies?text=" + url.QueryEscape(text), nil
}

func webVerdicts(_ *cli.Options, cmd *cobra.Command, _ string) (string, error) {
	named, _ := cmd.Flags().GetStringSlice("verdict")
	verdicts, err := archive.ChosenVerdicts(named, false)
	return strings.Join(verdicts, ","), err
}
