package queues

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/input"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// NewBrokersCommand builds `signalbox brokers`.
func NewBrokersCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "brokers",
		Short:   "Read queue depths and Celery's events from Redis or RabbitMQ",
		Example: "  signalbox brokers set --events --control\n  signalbox brokers show",
	}
	cmd.AddCommand(newBrokersSetCommand(opts), newBrokersShowCommand(opts), newBrokersRemoveCommand(opts))
	return cmd
}

func newBrokersSetCommand(opts *cli.Options) *cobra.Command {
	var (
		body                               shape.SetBroker
		urlFile, caFile, prefix, separator string
		events, control                    bool
		confirm                            cli.Confirmation
	)
	cmd := &cobra.Command{
		Use:   "set",
		Short: "Set up or change the broker of an engine",
		Long: `Set up the broker of an engine, and read it once. Counting only reads. The URL is stored encrypted and never shown again.
Give the URL as it is in Celery's broker_url. For a new broker, a terminal asks for it. What you leave out stays as it is.
A broker that cannot be read is saved too, and the exit code is 1. Needs the admin role.
A project has one broker for each engine. Replacing one that has worked prints a warning, and a terminal asks first.

With --events the server also listens to Celery's events. They show tasks, failures and workers without an agent, if the
workers run with -E. It takes no task and sends nothing to a worker.

With --control, which includes --events, it also writes to the broker: it turns the workers' events on, asks what they do,
carries out commands such as cancel, and sends exact retries.`,
		Example: `  signalbox brokers set --events --control
  printenv CELERY_BROKER_URL | signalbox brokers set --url-file - --key-prefix shop:
  signalbox brokers set --url-file rabbitmq.url --ca-file ca.pem --queue mail --queue reports
  signalbox brokers set --engine rq --url-file redis.url`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 { // not quoted: it is probably the URL
				return cli.Usagef("takes no argument: give the URL with --url-file or --url")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			body.KeyPrefix, body.Separator = cli.IfChanged(cmd, "key-prefix", prefix), cli.IfChanged(cmd, "separator", separator)
			body.Events, body.Control = cli.IfChanged(cmd, "events", events), cli.IfChanged(cmd, "control", control)
			s := opts.Scope(cmd.Context())
			if err := s.Err(); err != nil {
				return err
			}
			switch {
			case urlFile != "":
				body.URL, err = readBrokerURL(opts, urlFile)
			case body.URL == "":
				body.URL, err = askBrokerURL(opts, cmd, s, body.Engine)
			}
			if err == nil && caFile != "" {
				body.CA, err = readBrokerCA(opts, caFile)
			}
			if err != nil {
				return err
			}
			if current := replacedBroker(cmd, s, body); current != "" {
				opts.Out.Say("warning: this replaces the project's %s broker, %s. To watch both, give the new one its own project (--project).",
					cli.OneLine(body.Engine), cli.OneLine(current))
				if err := confirm.AskIfAttended(opts, urlFile == "-" || caFile == "-", "Stop reading "+current+"?"); err != nil {
					return err
				}
			}
			var b cli.Record[shape.Broker]
			if err := s.Post(cmd.Context(), s.Path("brokers"), body, &b); err != nil {
				return err
			}
			err = opts.Print(cli.Doc("broker", b), func() error { return showBroker(opts, &b.V) })
			if err != nil {
				return err
			}
			return brokerOutcome(opts, &b.V, body.Events != nil || control)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&body.Engine, "engine", "celery", engine.Choices())
	fs.BoolVar(&events, "events", false, "listen to Celery's events; --events=false stops that")
	fs.BoolVar(&control, "control", false, "also ask and control Celery's workers, and send exact retries; --control=false only reads")
	fs.StringVar(&urlFile, "url-file", "", "file with the URL; - is stdin")
	fs.StringVar(&body.URL, "url", "", "the URL; other users of the machine can see arguments, so prefer --url-file for one with a password")
	fs.StringVar(&caFile, "ca-file", "", "file with the certificates (PEM) to trust instead of the system's CAs; goes with the URL")
	fs.StringVar(&prefix, "key-prefix", "", "Redis: Celery's global_keyprefix, RQ_KEY_PREFIX or Dramatiq's namespace")
	fs.StringVar(&separator, "separator", "", "Redis: Celery's sep, if it is not recognised")
	fs.StringSliceVar(&body.Queues, "queue", nil, "count this queue even if no agent has reported it; repeatable; replaces the list")
	confirm.Add(cmd)
	cmd.MarkFlagsMutuallyExclusive("url", "url-file")
	_ = cmd.RegisterFlagCompletionFunc("engine", cli.Words(engine.Names()...))
	return cmd
}

// replacedBroker names the broker that the request would replace; "" if none, if it has never worked, or if only its
// credentials or options change.
// What cannot be parsed or read here is left to the request itself, which a key that may only write can still make.
func replacedBroker(cmd *cobra.Command, s *cli.Scope, body shape.SetBroker) string {
	addresses, err := broker.ParseURL(body.URL)
	var all shape.Brokers
	if err != nil || len(addresses) == 0 || s.Get(cmd.Context(), s.Path("brokers"), nil, &all) != nil {
		return ""
	}
	for _, b := range all.Items {
		if b.Engine == body.Engine && !b.NeverRead && b.Target != broker.TargetOf(addresses) {
			return b.Target
		}
	}
	return ""
}

// readBrokerURL refuses what would become part of a password, a virtual host or an option. The server removes NAME= and quotes.
func readBrokerURL(o *cli.Options, path string) (string, error) {
	text, err := o.ReadText("--url-file", path, cli.MaxSecretFile)
	switch {
	case err != nil:
		return "", err
	case strings.TrimSpace(text) == "":
		return "", cli.Usagef("--url-file: is empty")
	case strings.Contains(text, " # "):
		return "", cli.Usagef("--url-file: %w; in a password, write # as %%23", input.ErrComment)
	case input.Visible(text) != text:
		return "", cli.Usagef("--url-file: has an invisible character")
	}
	return text, nil
}

// readBrokerCA drops the byte order marks of joined files, each of which would hide the certificate behind it.
func readBrokerCA(o *cli.Options, path string) (string, error) {
	text, err := o.ReadText("--ca-file", path, cli.MaxSecretFile)
	return input.Visible(text), err
}

// brokerOutcome fails if what was saved does not work.
func brokerOutcome(o *cli.Options, b *shape.Broker, eventsChosen bool) error {
	switch {
	case b.Error != nil:
		return cli.Exitf(cli.ExitFailed, "saved, but %s", cli.OneLine(*b.Error))
	case b.Events != nil && b.Events.State != "listening":
		return cli.Exitf(cli.ExitFailed, "saved, but Celery's events are not read: %s", cli.OneLine(cli.Text(b.Events.Problem)))
	case b.Control && eventsChosen:
		o.Out.Say("Workers appear within seconds, and their tasks too: see `signalbox workers` and `signalbox tasks list`.")
	case b.Events != nil && eventsChosen:
		o.Out.Say("Workers appear within seconds, and their tasks if they run with -E: see `signalbox workers` and `signalbox tasks list`.")
	case b.Events == nil && !eventsChosen && b.Engine == engine.Celery:
		o.Out.Say("To see tasks and workers without an agent, run `signalbox brokers set --events --control`.")
	}
	return nil
}

// askBrokerURL asks on a terminal. It returns "" to keep the URL of a broker that is set up already.
func askBrokerURL(o *cli.Options, cmd *cobra.Command, s *cli.Scope, name string) (string, error) {
	var all shape.Brokers
	if err := s.Get(cmd.Context(), s.Path("brokers"), nil, &all); err != nil {
		return "", err
	}
	switch {
	case slices.ContainsFunc(all.Items, func(b shape.Broker) bool { return b.Engine == name }):
		return "", nil
	case !o.Stdio.InIsTerminal || o.Stdio.In == nil:
		return "", cli.Usagef("--url-file: is required for a new broker; - is stdin")
	}
	return (&cli.Dialog{Opts: o, Lines: input.NewLines(o.Stdio.In, cli.MaxPasswordInput)}).AskHidden("Broker URL (not shown)")
}

func showBroker(o *cli.Options, b *shape.Broker) error {
	state := b.State
	if b.Error != nil {
		state += " since " + o.Out.Stamp(b.FailingSince) + ": " + *b.Error
	}
	facts := [][2]string{{"engine", b.Engine}, {"broker", b.Target}, {"state", state}, {"checked", o.Out.When(&b.CheckedAt)},
		{"key prefix", b.KeyPrefix}, {"separator", b.Separator}, {"queues", strings.Join(b.Queues, ", ")}, {"warning", cli.Text(b.Warning)}}
	if b.Events != nil {
		facts = append(facts, [2]string{"control", map[bool]string{true: "on", false: "off: the server only reads"}[b.Control]})
		facts = append(facts, eventFacts(o, b.Events)...)
	}
	return o.Out.Facts(slices.DeleteFunc(facts, func(f [2]string) bool { return f[1] == "" })...)
}

func eventFacts(o *cli.Options, e *shape.BrokerEvents) [][2]string {
	state := e.State + " since " + o.Out.Stamp(e.Since)
	if e.Problem != nil {
		state += ": " + *e.Problem
	}
	facts := [][2]string{{"events", state}}
	if e.Gaps.Count > int64(len(e.Gaps.Latest)) {
		facts = append(facts, [2]string{"gaps", gapsText(&e.Gaps) + "; the latest follow"})
	}
	for _, g := range e.Gaps.Latest {
		until := "now"
		if g.Until != nil {
			until = o.Out.Stamp(g.Until)
		}
		facts = append(facts, [2]string{"gap", o.Out.Stamp(&g.Since) + " to " + until + ": " + g.Cause})
	}
	return facts
}

func gapsText(g *shape.EventGaps) string {
	return human.Count(g.Count, "gap") + " of " + human.Span(max(time.Duration(g.Seconds)*time.Second, time.Second)) + " in all"
}

func newBrokersShowCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:     "show",
		Aliases: []string{"list"},
		Short:   "Show the project's brokers, and outages that agents report",
		Example: "  signalbox brokers show\n  signalbox brokers show --json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			s := opts.Scope(cmd.Context())
			var all shape.Brokers
			if err := s.Get(cmd.Context(), s.Path("brokers"), nil, &all); err != nil {
				return err
			}
			return opts.Print(cli.Doc("items", all.Items).With("reports", all.Reports), func() error {
				for i := range all.Items {
					if i > 0 {
						opts.Out.Text("")
					}
					if err := showBroker(opts, &all.Items[i]); err != nil {
						return err
					}
				}
				for _, r := range all.Reports {
					opts.Out.Text("%s since %s: %s", cli.OneLine(r.Title), opts.Out.Stamp(&r.FailingSince), cli.OneLine(r.Detail))
				}
				if len(all.Items) == 0 {
					opts.Out.Say("No broker is set up. To see queue depths, run `signalbox brokers set`; with --events, Celery's tasks too.")
				}
				return nil
			})
		},
	}
}

func newBrokersRemoveCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:     "remove [ENGINE|ID]",
		Short:   "Stop reading a broker, and delete its URL",
		Example: "  signalbox brokers remove\n  signalbox brokers remove rq --yes",
		RunE: func(cmd *cobra.Command, args []string) error {
			s := opts.Scope(cmd.Context())
			var all struct{ Items []cli.Record[shape.Broker] }
			if err := s.Get(cmd.Context(), s.Path("brokers"), nil, &all); err != nil {
				return err
			}
			usual := "celery"
			if len(args) == 0 && len(all.Items) > 1 {
				return cli.Usagef("the project has several brokers: name the engine")
			} else if len(all.Items) == 1 {
				usual = all.Items[0].V.Engine
			}
			b, err := cli.Pick("broker", cmp.Or(strings.Join(args, ""), usual), all.Items, func(b shape.Broker) (string, string) { return b.ID, b.Engine })
			if err != nil {
				return err
			}
			if err := confirm.Ask(opts, "Stop reading "+cli.OneLine(b.V.Target)+"? Nothing in the broker changes."); err != nil {
				return err
			}
			if err := s.Do(cmd.Context(), http.MethodDelete, s.Path("brokers", b.V.ID), nil, nil, nil); err != nil {
				return err
			}
			return opts.Print(cli.Doc("broker_id", b.V.ID).With("deleted", true), opts.Out.Line("broker %s removed", cli.OneLine(b.V.Target)))
		},
	}
	confirm.Add(cmd)
	return cmd
}
