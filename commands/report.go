package commands

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/config"
	"signalbox/appliance/kit/fault"
	"signalbox/commands/cli"
)

// report tells about a failed command: text on stderr, and with --json the document on stdout that a script still expects.
func report(o *cli.Options, cmd *cobra.Command, err error) {
	if !o.Out.Wrote {
		_ = o.Print(cli.Doc("error", errorDocument(err)), nil)
	}
	msg := cli.Printable(err.Error()) // a server may have worded it, from what peers call themselves
	if msg == "" {
		return
	}
	fmt.Fprintf(o.Stdio.Err, "signalbox: %s\n", msg)
	if hint := cli.HintOf(err); hint != "" {
		fmt.Fprintf(o.Stdio.Err, "hint: %s\n", hint)
	}
	var (
		usage   *cli.UsageError
		invalid *config.InvalidError
	)
	if errors.As(err, &usage) && !errors.As(err, &invalid) && cmd != nil {
		typed := strings.TrimSuffix(cmd.CommandPath(), cmd.Name()) + cmp.Or(cmd.CalledAs(), cmd.Name())
		fmt.Fprintf(o.Stdio.Err, "Run '%s --help' for usage.\n", typed)
	}
}

type errorDoc struct {
	Code      string         `json:"code"`
	Message   string         `json:"message"`
	Details   map[string]any `json:"details,omitempty"`
	RequestID string         `json:"request_id,omitempty"`
	ExitCode  int            `json:"exit_code"`
}

func errorDocument(err error) errorDoc {
	doc := errorDoc{Message: err.Error(), ExitCode: cli.ExitCode(err)}
	var (
		api         *cli.APIError
		usage       *cli.UsageError
		unreachable *cli.UnreachableError
		exit        *cli.ExitError
	)
	switch {
	case errors.As(err, &exit):
		doc.Code = cli.ExitName(exit.Code)
	case errors.As(err, &usage):
		doc.Code = "usage"
	case errors.As(err, &unreachable):
		doc.Code = "unreachable"
	default:
		doc.Code = string(fault.CodeOf(err))
	}
	if errors.As(err, &api) {
		doc.RequestID, doc.Details, doc.Code = api.RequestID, api.Fault.Details, api.WireCode
	}
	return doc
}
