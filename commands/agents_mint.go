package commands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"signalbox/transport/api/agentenv"
	"signalbox/transport/api/shape"

	"github.com/spf13/cobra"
)

func newAgentsMintCommand(opts *options) *cobra.Command {
	var to mintTo
	var ifMissing bool
	cmd := &cobra.Command{
		Use:     "mint NAME",
		Aliases: []string{"create"},
		Short:   "Create an agent and print the environment it connects with (alias: create)",
		Long: `Create an agent and print its environment: as lines to paste into a shell, or with --format env as NAME=VALUE lines for
the EnvironmentFile of a unit or the env file of a container.

The token is shown only once; "agents secret" shows the HMAC secret again. --out writes both to a new file that only its
owner can read, instead of the terminal. The server URL is detected unless you set --brain-url.

With --if-missing the command can run at every start: it succeeds and changes nothing when the agent exists and the file of
--out is that agent's. It never replaces a file or an agent, so one without the other is a conflict.`,
		Example: `  signalbox agents create web-1
  signalbox agents mint web-1 --brain-url https://signalbox.example.com --format env --out web-1.env
  signalbox agents mint web-1 --if-missing --out /agent/web-1.env --group-readable
  signalbox agents mint web-1 --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if to.brainURL != "" {
				if _, err := parseServer(to.brainURL); err != nil {
					return usagef("--brain-url: %w", err)
				}
			}
			if to.format != formatShell && to.format != formatEnv {
				return usagef("--format: must be shell or env, got %q", to.format)
			}
			if to.groupReadable && to.path == "" {
				return usagef("--group-readable needs --out")
			}
			s := opts.newScope(cmd.Context())
			if err := s.Err(); err != nil {
				return err
			}
			if ifMissing {
				return opts.mintIfMissing(cmd.Context(), s, args[0], to)
			}
			return opts.mint(cmd.Context(), s, args[0], to)
		},
	}
	cmd.Flags().StringVar(&to.brainURL, "brain-url", "", "server URL for the agent, if it differs from the one this command uses")
	cmd.Flags().StringVar(&to.format, "format", formatShell, "shell: export lines; env: NAME=VALUE lines for an env file")
	cmd.Flags().StringVar(&to.path, "out", "", "new file for the environment, readable by its owner only; never overwrites")
	cmd.Flags().BoolVar(&to.groupReadable, "group-readable", false, "let the group of the --out file read it too, for a worker that runs as another user")
	cmd.Flags().BoolVar(&ifMissing, "if-missing", false, "succeed and change nothing if the agent already exists")
	_ = cmd.RegisterFlagCompletionFunc("format", cobra.FixedCompletions([]string{formatShell, formatEnv}, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

// Forms of a minted environment.
const (
	formatShell = "shell"
	formatEnv   = "env"
)

// mintTo says where a minted environment goes and in what form; path is empty for stdout.
type mintTo struct {
	brainURL, format, path string
	groupReadable          bool
}

func (o *options) mint(ctx context.Context, s *scope, name string, to mintTo) (err error) {
	var file *os.File
	if to.path != "" {
		// Made before the agent: what is minted is shown once and must have a place to go to.
		if file, err = createPrivate(to.path); err != nil {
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
	if err := s.post(ctx, s.path("agents"), shape.NewAgent{Name: name}, &m); err != nil {
		return err
	}
	if to.brainURL == "" {
		to.brainURL = o.findBrainURL(s.client)
	}
	m.MintedAgent.Agent = m.Agent.V
	env := envList(agentenv.Of(to.brainURL, s.slug, m.MintedAgent))
	if file != nil {
		if err := errors.Join(writeEnvironment(file, to.format, env), file.Sync()); err != nil {
			return fmt.Errorf("write the environment of agent %s: %w", m.Agent.V.ID, err)
		}
		err = o.print(newDoc("agent", m.Agent).with("path", to.path).with("minted", true), o.out.line("%s", to.path))
	} else {
		doc := newDoc("agent", m.Agent).with("token", m.Token).
			with("hmac_secret", m.HMACSecret).with("env", env).with("minted", true)
		err = o.print(doc, func() error {
			o.out.wrote = true
			if err := writeEnvironment(o.stdio.Out, to.format, env); err != nil {
				return fmt.Errorf("write result: %w", err)
			}
			return nil
		})
	}
	if err != nil || o.json {
		return err
	}
	o.adviseMinted(name, to.brainURL)
	o.adviseWorkerTrust(ctx, s.client, to.brainURL)
	return nil
}

// createPrivate makes a new file of mode 0600.
func createPrivate(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil, exitf(ExitConflict, "%s already exists; it was not changed, and no agent was created", path)
	}
	if err != nil {
		return nil, usagef("--out: %w", err)
	}
	return file, nil
}

// envList is an environment in order; as JSON it is an object.
type envList [][2]string

func (e envList) MarshalJSON() ([]byte, error) {
	var b strings.Builder
	b.WriteByte('{')
	for i, pair := range e {
		if i > 0 {
			b.WriteByte(',')
		}
		value, err := marshal(pair[1])
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(&b, "%q:%s", pair[0], value)
	}
	b.WriteByte('}')
	return []byte(b.String()), nil
}

func writeEnvironment(w io.Writer, format string, env envList) error {
	text := agentenv.Environment(env).Shell
	if format == formatEnv {
		text = agentenv.Environment(env).File
	}
	_, err := io.WriteString(w, text())
	return err
}

func (o *options) adviseMinted(name, brainURL string) {
	o.out.say("agent %s created; the token is not shown again", oneLine(name))
	if brainURL == "" {
		o.out.say("set Z4J_BRAIN_URL to the server URL that the agent can reach")
	} else if strings.HasPrefix(brainURL, "http://") {
		o.out.say("workers accept plain http only to a loopback host; those on other machines, or that use long-poll, need https")
	}
}

func shellQuote(s string) string { return agentenv.Quote(s) }

// findBrainURL is the address agents may use: of the remote server as given, of a local one as it told in addresses.json.
func (o *options) findBrainURL(c *client) string {
	if strings.HasPrefix(c.target, "http") {
		return c.base
	}
	address, err := o.readAddress()
	if err != nil {
		return ""
	}
	return address
}

// readAddress finds the main listener in the data directory's addresses.json, an object of names to URLs or host:port.
func (o *options) readAddress() (string, error) {
	cfg, err := o.localConfig()
	if err != nil {
		return "", err
	}
	path := filepath.Join(cfg.DataDir, "addresses.json")
	data, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	var raw map[string]any
	if err := json.Unmarshal(data, &raw); err != nil {
		return "", fmt.Errorf("read %s: %w", path, err)
	}
	for _, name := range []string{"url", "https", "http", "server", "main", "public"} {
		value, ok := raw[name].(string)
		if !ok || value == "" {
			continue
		}
		if name == "http" && o.servesTLS() {
			name = "https" // the listener's name does not tell
		}
		if u := addressURL(name, value); u != "" {
			return u, nil
		}
	}
	return "", fmt.Errorf("read %s: it names no main listener: %w", path, fs.ErrNotExist)
}

// servesTLS judges by the configuration that this process sees, which in a container is the server's own.
func (o *options) servesTLS() bool {
	cfg, _, _, err := o.loadConfig(nil)
	return err == nil && cfg.Server.TLS()
}

func addressURL(name, value string) string {
	if u, err := url.Parse(value); err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" {
		return strings.TrimRight(value, "/")
	}
	host, port, err := net.SplitHostPort(value)
	if err != nil {
		return ""
	}
	if ip := net.ParseIP(host); host == "" || (ip != nil && ip.IsUnspecified()) {
		host = "127.0.0.1"
	}
	scheme := "http"
	if name == "https" {
		scheme = "https"
	}
	return scheme + "://" + net.JoinHostPort(host, port)
}

// minted keeps the bytes of its agent for --json.
type minted struct {
	shape.MintedAgent
	Agent record[shape.Agent] `json:"agent"`
}
