package archive

import (
	"context"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// daemonCommandText is the command in words.
func daemonCommandText(c *shape.DaemonCommand) string {
	if c.Step == nil {
		return words(c.Kind)
	}
	return words(c.Kind) + " " + strings.ToUpper(*c.Step)
}

// Matches asks the archive plane what a text stands for: for nothing where the plane is turned off, or where the
// caller may not look.
func Matches(ctx context.Context, c *cli.Client, kind, text string) ([]shape.Named, error) {
	answer, err := resolveInArchive(ctx, c, shape.ArchiveResolveQuery{Kind: kind, Text: text})
	if fault.Is(err, fault.NotFound) || fault.Is(err, fault.Forbidden) {
		return nil, nil
	}
	return answer.Matches, err
}

// ExplainDaemonCommand says where a command to a daemon stands.
func ExplainDaemonCommand(ctx context.Context, o *cli.Options, c *cli.Client, id string) error {
	var e cli.Record[shape.DaemonCommandExplanation]
	if err := c.Get(ctx, cli.APIPath("archive", "commands", id, "explain"), nil, &e); err != nil {
		return err
	}
	return o.Print(cli.Doc("explanation", e), func() error {
		return showExplanation(o, &e.V.ArchiveExplanation, []shape.DaemonCommand{e.V.Command})
	})
}

// ExplainJob says where a job stands.
func ExplainJob(ctx context.Context, o *cli.Options, c *cli.Client, id string) error {
	var e cli.Record[shape.JobExplanation]
	if err := c.Get(ctx, cli.APIPath("jobs", id, "explain"), nil, &e); err != nil {
		return err
	}
	return o.Print(cli.Doc("explanation", e), func() error { return showExplanation(o, &e.V.ArchiveExplanation, e.V.Commands) })
}

func showExplanation(o *cli.Options, e *shape.ArchiveExplanation, commands []shape.DaemonCommand) error {
	o.Out.Text("%s\n", o.Out.Prose(cli.Printable(e.Summary)))
	for _, sentence := range e.Sentences {
		o.Out.Text("%s", o.Out.Prose(cli.Printable(sentence)))
	}
	o.Out.Text("Waits for: %s.", cli.Printable(e.WaitsFor))
	o.Out.Text("Next: %s", cli.Printable(e.NextAction))
	var rows [][]string
	for i := range commands {
		c := &commands[i]
		row := []string{c.ID, daemonCommandText(c), c.Daemon, words(c.State)}
		if len(c.Deliveries) == 0 {
			rows = append(rows, append(row, "-", "-", "-", "-", "-", ""))
		}
		for _, d := range c.Deliveries {
			rows = append(rows, append(row[:4:4], cli.Itoa(d.Attempt), cli.Itoa(d.Generation), words(d.Outcome), o.Out.When(d.SentAt), o.Out.When(d.AckedAt),
				cli.Text(d.Reason)))
		}
	}
	return o.Out.Titled("Deliveries:", []string{"COMMAND", "WHAT", "DAEMON", "STATE", "ATTEMPT", "GENERATION", "OUTCOME", "SENT", "ACKED", "REASON"}, rows)
}
