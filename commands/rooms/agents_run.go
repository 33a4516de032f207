package rooms

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/loopback"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
	"signalbox/commands/cli"
	"signalbox/transport/roomrunner"
	"signalbox/transport/sim/roomclient"
)

// inheritedByRuns are the variables that every command gets from its runner.
var inheritedByRuns = []string{"PATH", "HOME", "USER", "LOGNAME", "LANG", "LC_ALL", "TZ"}

var agentVariables = []string{"SWITCH_API_ENDPOINT", "SWITCH_API_TOKEN", "SWITCH_AGENT_ID"}

type runnerFlags struct {
	roomrunner.Options
	envFile, input string
	pass           []string
	trusted        bool
}

func newRoomAgentsRunCommand(opts *cli.Options) *cobra.Command {
	var r runnerFlags
	cmd := &cobra.Command{
		Use:   "run COMMAND [ARGS...]",
		Short: "Run a program for each message that addresses an agent",
		Long: `Make any program a room agent. For each message that addresses the agent, COMMAND starts with the room's instructions and
the conversation on stdin. Its standard output is posted as the reply, with the files that it leaves in $ROOM_OUTPUT_DIR.

COMMAND is a script: it runs one order at a time, needs a mention, and no reply starts it again. With --verb it takes only the
orders that you name. For a model, pass --conversation: it then gets every reply in its threads, and may print nothing.

The agent's SWITCH_ variables come from --env-file or the environment. COMMAND gets a token for its run instead ($ROOM_TOKEN,
for $ROOM_MCP_URL), and runs as you, in the current directory. If you can administer the server on this machine, so can COMMAND.
The runner therefore refuses to start there, unless you add --trusted.`,
		Example: `  signalbox roomagents run --env-file bot.env --verb 'deploy VERSION' --verb status -- ./deploy.sh
  signalbox roomagents run --env-file bot.env --conversation -- ollama run --nowordwrap llama3.2`,
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Command = args
			if err := r.check(); err != nil {
				return err
			}
			if !r.Conversation && r.Concurrency > 1 && cmd.Flags().Changed("concurrency") {
				opts.Out.Say("warning: --concurrency needs --conversation; a script runs one order at a time")
			}
			if !r.Conversation {
				r.Concurrency = 1
			}
			if lacksInterpreter(args[0]) { // no refusal: binfmt_misc can make any file executable
				opts.Out.Say("warning: %s will probably fail to start: %s", args[0], roomrunner.ScriptAdvice)
			}
			if err := r.complete(opts); err != nil {
				return err
			}
			defer r.Client.HTTP.CloseIdleConnections()
			if !r.trusted {
				if err := r.guardServer(cmd.Context(), opts); err != nil {
					return err
				}
			}
			ctx, stop := cli.UntilInterrupt(cmd.Context())
			defer stop()
			return roomrunner.Run(ctx, r.Options)
		},
	}
	f := cmd.Flags()
	f.SetInterspersed(false)
	f.StringVar(&r.envFile, "env-file", "", "file with the agent's variables, as written by roomagents register --out")
	f.StringArrayVar(&r.pass, "env", nil, "name of a variable to pass on to the command (repeatable)")
	f.StringVar(&r.input, "input", "text", "format of the command's stdin: text or json")
	f.BoolVar(&r.Conversation, "conversation", false, "give the command every reply in its threads, as a model needs")
	f.Bool("require-mention", false, "treat the command as a script, which is the default")
	f.StringArrayVar(&r.Verbs, "verb", nil, "an order that the script takes, such as 'deploy VERSION [HOST]'; other text gets the usage (repeatable)")
	cmd.MarkFlagsMutuallyExclusive("conversation", "require-mention")
	cmd.MarkFlagsMutuallyExclusive("conversation", "verb")
	f.BoolVar(&r.trusted, "trusted", false, "run the command although it could administer the server; never for a model")
	f.IntVar(&r.Concurrency, "concurrency", 4, "most conversations at once; a script runs one order at a time")
	f.IntVar(&r.MaxTurns, "max-turns", 10, "most runs that other agents can start in a room until a user addresses the agent or writes in the thread")
	cli.DurationVar(f, &r.Timeout, "timeout", 10*time.Minute, "time limit of one run")
	cli.DurationVar(f, &r.MaxAge, "max-age", 24*time.Hour, "a message that has waited longer gets a notice instead of a run")
	return cmd
}

func (r *runnerFlags) check() error {
	switch {
	case r.input != "text" && r.input != "json":
		return cli.Usagef("--input: must be text or json")
	case r.Concurrency < 1 || r.Concurrency > timeline.MaxRunning:
		return cli.Usagef("--concurrency: must be from 1 to %d", timeline.MaxRunning)
	case r.MaxTurns < 1:
		return cli.Usagef("--max-turns: must be at least 1")
	case r.Timeout <= 0:
		return cli.Usagef("--timeout: must be positive")
	case r.MaxAge < time.Second:
		return cli.Usagef("--max-age: must be at least 1s")
	}
	if err := room.CheckVerbs("--verb", r.Verbs); err != nil {
		return cli.Usagef("%w", err)
	}
	if _, err := exec.LookPath(r.Command[0]); err != nil {
		return cli.Usagef("COMMAND: %w", err)
	}
	return nil
}

// lacksInterpreter reports whether a command is a text file without #!. A shell runs such a file itself, but the system does not.
func lacksInterpreter(command string) bool {
	path, err := exec.LookPath(command)
	if err != nil {
		return false
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	head := make([]byte, 256)
	n, _ := f.Read(head)
	return !bytes.HasPrefix(head, []byte("#!")) && !bytes.Contains(head[:n], []byte{0})
}

// complete fills in the options that come from the environment and the global flags.
func (r *runnerFlags) complete(opts *cli.Options) (err error) {
	world := opts.Stdio
	if r.envFile != "" {
		fromFile, err := readEnvFile(r.envFile)
		if err != nil {
			return err
		}
		r.warnOfUnused(opts, fromFile)
		world.Env = slices.Concat(world.Env, fromFile)
	}
	if r.Client, err = newAgentClient(opts, world); err != nil {
		return err
	}
	for _, name := range slices.Concat(inheritedByRuns, r.pass) {
		switch value := world.Getenv(name); {
		case strings.Contains(name, "="):
			return cli.Usagef("--env: takes a name; set its value in the environment or in --env-file")
		case name == "SWITCH_API_TOKEN":
			return cli.Usagef("--env: the agent's key is never passed on; the command gets ROOM_TOKEN")
		case value != "":
			warnOfLeftovers(opts, name, value)
			r.Env = append(r.Env, name+"="+value)
		case slices.Contains(r.pass, name):
			return cli.Usagef("--env: %s is not set", name)
		}
	}
	log := zerolog.SyncWriter(opts.Stdio.Err)
	if !opts.JSON {
		log = zerolog.ConsoleWriter{Out: log, NoColor: true, TimeFormat: time.RFC3339}
	}
	r.Log = zerolog.New(log).With().Timestamp().Logger()
	r.JSON, r.RequestTimeout, r.Version = r.input == "json", cmp.Or(opts.RequestTimeout, time.Minute), opts.Assets.Version
	return nil
}

func readEnvFile(path string) ([]string, error) {
	text, err := cli.ReadTextFile("--env-file", path, 1<<20)
	if err != nil {
		return nil, err
	}
	return parseEnvFile(text)
}

var (
	trailingComment = regexp.MustCompile(`[ \t]+#.*`)
	unexpanded      = regexp.MustCompile(`(?:^|[:/])\$[A-Za-z_]|\$[{(]|(?:^|:)~/`)
)

// warnOfLeftovers also covers values from systemd's EnvironmentFile, which keeps comments. Only the command knows what is valid.
func warnOfLeftovers(o *cli.Options, name, value string) {
	if unexpanded.MatchString(value) {
		o.Out.Say("warning: %s has a $ or ~, but nothing is expanded; write the value in full", name)
	} else if err := input.Secret(value); err != nil {
		o.Out.Say("warning: %s %s; it is passed on as it is", name, err)
	}
}

func (r *runnerFlags) warnOfUnused(o *cli.Options, fromFile []string) {
	used := slices.Concat(agentVariables, inheritedByRuns, r.pass, []string{"SIGNALBOX_CA_FILE", "RUNNER_FLAGS"})
	for _, variable := range fromFile {
		name, value, _ := strings.Cut(variable, "=")
		empty := strings.Trim(value, "=") == "" // then the name may be a stray secret in base64
		if !empty && !slices.Contains(used, name) {
			o.Out.Say("warning: --env-file sets %s, but the command gets it only with --env %[1]s", name)
		}
	}
}

// parseEnvFile reads lines of NAME=value, with or without export, quotes and a comment. Nothing is expanded.
func parseEnvFile(text string) (env []string, err error) {
	for i, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(input.WithoutMark(line)); line == "" || line[0] == '#' {
			continue
		}
		name, value, found := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		if !found || name == "" || strings.ContainsAny(name, " \t") {
			return nil, cli.Usagef("--env-file: line %d must be NAME=value", i+1)
		}
		if value != "" && (value[0] == '"' || value[0] == '\'') {
			quoted, rest, closed := strings.Cut(value[1:], value[:1])
			if !closed || trailingComment.ReplaceAllString(rest, "") != "" {
				return nil, cli.Usagef("--env-file: line %d must end with its closing quote", i+1)
			}
			value = quoted
		} else {
			value = trailingComment.ReplaceAllString(value, "")
		}
		env = append(env, name+"="+value)
	}
	return env, nil
}

func newAgentClient(o *cli.Options, world cli.Stdio) (c roomclient.Config, err error) {
	for _, name := range agentVariables {
		if world.Getenv(name) == "" {
			return c, cli.Usagef("%s is not set; pass the file from `signalbox roomagents register NAME --out FILE` as --env-file", name)
		}
	}
	base, err := cli.ParseServer(world.Getenv("SWITCH_API_ENDPOINT"))
	if err != nil {
		return c, cli.Usagef("SWITCH_API_ENDPOINT: %w", err)
	}
	if c.AgentID, err = uuid.Parse(world.Getenv("SWITCH_AGENT_ID")); err != nil {
		return c, cli.Usagef("SWITCH_AGENT_ID: must be a UUID")
	}
	key, err := cli.CleanAPIKey("SWITCH_API_TOKEN", world.Getenv("SWITCH_API_TOKEN"))
	if err != nil {
		return c, err
	}
	if base.Scheme == "http" && !loopback.Is(base.Hostname()) {
		o.Out.Say("warning: sending the agent's key to %s without TLS", base.Host)
	}
	c.Endpoint, c.Token = strings.TrimRight(base.String(), "/"), secret.NewText(key)
	err = setUpHTTP(o, world, &c)
	return c, err
}

func setUpHTTP(o *cli.Options, world cli.Stdio, c *roomclient.Config) (err error) {
	c.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
	if caFile := cmp.Or(o.CAFile, world.Getenv("SIGNALBOX_CA_FILE")); caFile != "" {
		if c.TLS.RootCAs, err = cli.ReadAuthorities(caFile); err != nil {
			return err
		}
	}
	c.HTTP = &http.Client{CheckRedirect: cli.RefuseRedirect, Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: c.TLS}}
	return nil
}
