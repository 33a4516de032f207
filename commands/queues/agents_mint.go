package queues

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/agentenv"
	"signalbox/transport/api/shape"
)

func newAgentsMintCommand(opts *cli.Options) *cobra.Command {
	var to mintTo
	cmd := &cobra.Command{
		Use:     "create NAME",
		Aliases: []string{"mint"},
		Short:   "Create an agent and print the environment it connects with",
		Long: `Create an agent and print its environment: as lines to paste into a shell, or with --format env as NAME=VALUE lines for
the EnvironmentFile of a unit or the env file of a container.

The token is shown only once; "agents secret" shows the HMAC secret again. --out writes both to a new file that only its
owner can read, instead of the terminal. The server URL is detected unless you set --brain-url.

With --if-missing the command can run at every start: it succeeds and changes nothing when the agent exists and the file of
--out is that agent's. It never replaces a file or an agent, so one without the other is a conflict.`,
		Example: `  signalbox agents create web-1
  signalbox agents create web-1 --brain-url https://signalbox.example.com --format env --out web-1.env
  signalbox agents create web-1 --if-missing --out /agent/web-1.env --group-readable
  signalbox agents create web-1 --json`,
		PreRunE: func(*cobra.Command, []string) error {
			if to.brainURL != "" {
				if _, err := cli.ParseServer(to.brainURL); err != nil {
					return cli.Usagef("--brain-url: %w", err)
				}
			}
			if to.format != cli.FormatShell && to.format != cli.FormatEnv {
				return cli.Usagef("--format: must be shell or env, got %q", to.format)
			}
			if to.groupReadable && to.path == "" {
				return cli.Usagef("--group-readable needs --out")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			s := opts.Scope(cmd.Context())
			if err := s.Err(); err != nil {
				return err
			}
			sayNotABot(opts)
			return mint(cmd.Context(), opts, s, args[0], to)
		},
	}
	cmd.Flags().StringVar(&to.brainURL, "brain-url", "", "server URL for the agent, if it differs from the one this command uses")
	cmd.Flags().StringVar(&to.format, "format", cli.FormatShell, "shell: export lines; env: NAME=VALUE lines for an env file")
	cmd.Flags().StringVar(&to.path, "out", "", "new file for the environment, readable by its owner only; never overwrites")
	cmd.Flags().BoolVar(&to.groupReadable, "group-readable", false, "let the group of the --out file read it too, for a worker that runs as another user")
	_ = cmd.RegisterFlagCompletionFunc("format", cli.Words(cli.FormatShell, cli.FormatEnv))
	opts.AddIfMissing(cmd, func(args []string) cli.Target { return agentTarget(opts, args[0], to.path) })
	return cmd
}

// mintTo says where a minted environment goes and in what form; path is empty for stdout.
type mintTo struct {
	brainURL, format, path string
	groupReadable          bool
}

func mint(ctx context.Context, o *cli.Options, s *cli.Scope, name string, to mintTo) (err error) {
	var file *os.File
	if to.path != "" {
		// Made before the agent: what is minted is shown once and must have a place to go to.
		if file, err = cli.CreatePrivate(to.path); err != nil {
			return err
		}
		defer func() {
			err = errors.Join(err, file.Close())
			if err != nil {
				err = errors.Join(err, os.Remove(to.path))
			}
		}()
		if to.groupReadable {
			if err := file.Chmod(0o640); err != nil {
				return fmt.Errorf("--group-readable: %w", err)
			}
		}
	}
	var m minted
	if err := s.Post(ctx, s.Path("agents"), shape.NewAgent{Name: name}, &m); err != nil {
		return err
	}
	if to.brainURL == "" {
		to.brainURL = o.FindBrainURL(s.Client)
	}
	m.MintedAgent.Agent = m.Agent.V
	env := cli.EnvList(agentenv.Of(to.brainURL, s.Slug, m.MintedAgent))
	if file != nil {
		if err := errors.Join(writeEnvironment(file, to.format, env), file.Sync()); err != nil {
			return fmt.Errorf("write the environment of agent %s: %w", m.Agent.V.ID, err)
		}
		err = o.Print(cli.Doc("agent", m.Agent).With("path", to.path).With("minted", true), o.Out.Line("%s", to.path))
	} else {
		doc := cli.Doc("agent", m.Agent).With("token", m.Token).
			With("hmac_secret", m.HMACSecret).With("env", env).With("minted", true)
		err = o.Print(doc, func() error {
			o.Out.Wrote = true
			if err := writeEnvironment(o.Stdio.Out, to.format, env); err != nil {
				return fmt.Errorf("write result: %w", err)
			}
			return nil
		})
	}
	if err != nil || o.JSON {
		return err
	}
	adviseMinted(o, name, to.brainURL)
	o.AdviseWorkerTrust(ctx, s.Client, to.brainURL)
	return nil
}

func writeEnvironment(w io.Writer, format string, env cli.EnvList) error {
	text := agentenv.Environment(env).Shell
	if format == cli.FormatEnv {
		text = agentenv.Environment(env).File
	}
	_, err := io.WriteString(w, text())
	return err
}

func adviseMinted(o *cli.Options, name, brainURL string) {
	o.Out.Say("agent %s created; the token is not shown again", cli.OneLine(name))
	if brainURL == "" {
		o.Out.Say("set Z4J_BRAIN_URL to the server URL that the agent can reach")
	} else if strings.HasPrefix(brainURL, "http://") {
		o.Out.Say("workers accept plain http only to a loopback host; those on other machines, or that use long-poll, need https")
	}
	o.Out.Say("a Celery app needs the line \"import signalbox_celery\"; `signalbox workers module` prints that module")
}

// minted keeps the bytes of its agent for --json.
type minted struct {
	shape.MintedAgent
	Agent cli.Record[shape.Agent] `json:"agent"`
}
