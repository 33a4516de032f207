package admin

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/commands/bench"
	"signalbox/commands/cli"
)

// NewBenchCommand builds `signalbox bench`.
func NewBenchCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Benchmark a server",
		Long: `Load a server with real traffic, signed where the protocol requires it, and measure what it acknowledges and delivers.

Bench writes real rows. Use a server that you can throw away, or for agents at least a project.`,
		Example: `  signalbox bench agents --agents 50 --duration 30s
  signalbox bench rooms --receivers 100 --duration 30s
  signalbox bench daemons --own-server --daemons 50 --jobs 100`,
	}
	cmd.AddCommand(interruptible(newBenchAgentsCommand(opts)), interruptible(newBenchRoomsCommand(opts)),
		interruptible(newBenchDaemonsCommand(opts)))
	return cmd
}

// interruptible ends the command's context at the first interrupt, so that a run takes away what it made; the second one
// ends the process.
func interruptible(cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, stop := cli.UntilInterrupt(cmd.Context())
		defer stop()
		context.AfterFunc(ctx, stop)
		cmd.SetContext(ctx)
		return run(cmd, args)
	}
	return cmd
}

// benchAgents are the settings of `bench agents`.
type benchAgents struct {
	bench.AgentOptions
	agents   int
	url      string
	envFiles []string
}

func newBenchAgentsCommand(opts *cli.Options) *cobra.Command {
	var b benchAgents
	cmd := &cobra.Command{
		Use:   "agents",
		Short: "Connect agents, ingest signed events, send commands, and report rates and latencies",
		Long: `Connect agents that sign real frames, over WebSocket or long-poll. First they ingest events for --duration; an event
counts when the batch it came in was acknowledged. Then --commands commands are issued one after the other, and the time
from issue to receipt, and to the stored result, is measured.

Agents are created in the project and revoked at the end. If your key may not create agents, pass the environment files
of existing ones with --agent-env; if the API is not reachable, use --commands 0.

The CA in --ca-file also applies to the agents' connections, even when the API is called over the local socket.`,
		Example: `  signalbox bench agents --agents 50 --duration 30s
  signalbox bench agents --transport longpoll --agents 20 --batch 10 --window 50
  signalbox bench agents --server https://signalbox.example.com --api-key-file admin.key --json
  signalbox bench agents --commands 0 --agent-env a.env --agent-env b.env`,
		RunE: func(cmd *cobra.Command, _ []string) error { return b.run(cmd.Context(), opts) },
	}
	f := cmd.Flags()
	f.IntVar(&b.agents, "agents", 10, "agents to create and connect")
	f.StringVar(&b.Transport, "transport", "ws", "ws or longpoll")
	cli.DurationVar(f, &b.Duration, "duration", 10*time.Second, "how long to ingest; 0 skips it")
	f.IntVar(&b.Batch, "batch", 1, "events in one event_batch; the published agent sends 1")
	f.IntVar(&b.Window, "window", 256, "ws: batches sent and not acknowledged, per agent; longpoll: batches in one upload (at most 500)")
	f.IntVar(&b.Commands, "commands", 200, "commands to issue after the ingest; 0 skips it")
	f.StringVar(&b.url, "agent-url", "", "base URL for the agents, when it differs from the server's own")
	f.StringArrayVar(&b.envFiles, "agent-env", nil, "environment file of an existing agent, as printed by agents create; repeat for more")
	return cmd
}

func (b *benchAgents) check() error {
	switch {
	case b.agents < 1 || b.agents > 10000:
		return cli.Usagef("--agents: must be 1 to 10000, got %d", b.agents)
	case b.Transport != "ws" && b.Transport != "longpoll":
		return cli.Usagef("--transport: must be ws or longpoll, got %q", b.Transport)
	case b.Batch < 1 || b.Batch > 5000:
		return cli.Usagef("--batch: must be 1 to 5000, got %d", b.Batch)
	case b.Window < 1 || (b.Transport == "longpoll" && b.Window > 500):
		return cli.Usagef("--window: must be at least 1, and at most 500 over long-poll, got %d", b.Window)
	case b.Duration < 0 || b.Commands < 0:
		return cli.Usagef("--duration and --commands: must not be negative")
	}
	return nil
}

func (b *benchAgents) run(ctx context.Context, opts *cli.Options) (err error) {
	if err := b.check(); err != nil {
		return err
	}
	pool, err := b.openPool(ctx, opts)
	if err != nil {
		return err
	}
	defer func() {
		if e := pool.Close(); err == nil {
			err = e
		}
	}()
	opts.Out.Say("%d agents over %s at %s", len(pool.Configs), b.Transport, pool.Configs[0].URL)
	doc := cli.Doc("agents", len(pool.Configs)).With("transport", b.Transport)
	if b.Duration > 0 {
		res, err := b.Ingest(ctx, pool.Configs)
		if err != nil {
			return err
		}
		doc = doc.With("ingest", res)
		opts.Out.Tell("events acknowledged  %d in %.1f s: %.0f/s (%d of them new)", res.Acked, res.Seconds, res.PerSecond, res.Accepted)
		opts.Out.Tell("send to ack          %s", res.Latency)
	}
	if b.Commands > 0 {
		res, err := b.RoundTrips(ctx, pool)
		if err != nil {
			return err
		}
		doc = doc.With("commands", res)
		opts.Out.Tell("commands             %d issued one after the other", res.Issued)
		opts.Out.Tell("issue to receipt     %s", res.Receipt)
		opts.Out.Tell("issue to result      %s", res.Result)
	}
	return opts.Print(doc, nil)
}

// openPool mints the agents, or reads those that were given.
func (b *benchAgents) openPool(ctx context.Context, opts *cli.Options) (*bench.AgentPool, error) {
	tlsConfig, err := opts.TLSConfig()
	if err != nil {
		return nil, err
	}
	pool := &bench.AgentPool{Target: bench.Target{TLS: tlsConfig}}
	for _, file := range b.envFiles {
		if err := b.readEnv(pool, file); err != nil {
			return nil, err
		}
	}
	if len(b.envFiles) > 0 && b.Commands == 0 {
		return pool, nil
	}
	s := opts.Scope(ctx)
	if err := s.Err(); err != nil {
		return nil, err
	}
	pool.Target.API, pool.Project = s.Do, s.Slug
	if len(b.envFiles) > 0 {
		return pool, nil
	}
	if pool.Target.URL = cmp.Or(b.url, opts.FindBrainURL(s.Client)); pool.Target.URL == "" {
		return nil, cli.Usagef("--agent-url: required because the server URL is unknown")
	}
	if err := pool.Create(ctx, b.agents); err != nil {
		return nil, errors.Join(err, pool.Close())
	}
	return pool, nil
}

// readEnv reads the file that `agents create` printed.
func (b *benchAgents) readEnv(pool *bench.AgentPool, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return cli.Usagef("--agent-env: %w", err)
	}
	defer f.Close()
	env := map[string]string{}
	for lines := bufio.NewScanner(f); lines.Scan(); {
		name, value, ok := strings.Cut(strings.TrimPrefix(strings.TrimSpace(lines.Text()), "export "), "=")
		if ok && !strings.HasPrefix(name, "#") {
			env[name] = strings.Trim(value, `'"`)
		}
	}
	for _, name := range []string{"Z4J_BRAIN_URL", "Z4J_TOKEN", "Z4J_HMAC_SECRET", "Z4J_AGENT_ID"} {
		if env[name] == "" {
			return cli.Usagef("--agent-env: %s: %s is missing", path, name)
		}
	}
	err = pool.Add(env["Z4J_AGENT_ID"], cmp.Or(b.url, env["Z4J_BRAIN_URL"]), env["Z4J_TOKEN"], env["Z4J_HMAC_SECRET"])
	if err != nil {
		return cli.Usagef("--agent-env: %s: %w", path, err)
	}
	return nil
}

// benchTarget describes the server of c. The flag's value, if given, replaces its address for the simulated peers.
func benchTarget(o *cli.Options, c *cli.Client, flag, value string) (bench.Target, error) {
	address := cmp.Or(value, o.FindBrainURL(c))
	if address == "" {
		return bench.Target{}, cli.Usagef("%s: required because the server URL is unknown", flag)
	}
	base, err := cli.ParseServer(address)
	if err != nil {
		return bench.Target{}, cli.Usagef("%s: %w", flag, err)
	}
	tlsConfig, err := o.TLSConfig()
	return bench.Target{API: c.Do, URL: base.String(), TLS: tlsConfig, Timeout: c.Timeout}, err
}
