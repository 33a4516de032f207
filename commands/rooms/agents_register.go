package rooms

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// agentsDir is where the stdio runtime looks for agents, below its working directory.
const agentsDir = ".switch/agents"

// keyOut says where a key that is shown once goes: to stdout, to a new file, or to the file that runtimes read.
type keyOut struct {
	endpoint, format, path, dir string
	write                       bool
}

func (k *keyOut) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&k.endpoint, "endpoint", "", "address the agent will use, when it differs from what this command sees")
	cmd.Flags().StringVar(&k.format, "format", cli.FormatShell, "shell: export lines; env: NAME=VALUE lines for an env file")
	cmd.Flags().StringVar(&k.path, "out", "", "new file for the environment, readable by its owner only; never overwrites")
	cmd.Flags().BoolVar(&k.write, "write", false, "write "+agentsDir+"/NAME.json, where the stdio runtime finds it")
	cmd.Flags().StringVar(&k.dir, "dir", ".", "with --write: the directory that the runtime works in")
	_ = cmd.RegisterFlagCompletionFunc("format", cli.Words(cli.FormatShell, cli.FormatEnv))
	_ = cmd.MarkFlagDirname("dir")
	cmd.MarkFlagsMutuallyExclusive("out", "write")
}

func (k *keyOut) check() error {
	if k.endpoint != "" {
		if _, err := cli.ParseServer(k.endpoint); err != nil {
			return cli.Usagef("--endpoint: %w", err)
		}
	}
	if k.format != cli.FormatShell && k.format != cli.FormatEnv {
		return cli.Usagef("--format: must be shell or env, got %q", k.format)
	}
	return nil
}

func newRoomAgentsRegisterCommand(opts *cli.Options) *cobra.Command {
	var (
		out                                   keyOut
		description, display, model, kind, by string
		open, overwrite                       bool
	)
	models := []string{"session_addressable", "session_passive", "auto_session", "always_on"}
	kinds := []string{"claude-code", "codex", "opencode", "antigravity", "cursor"}
	cmd := &cobra.Command{
		Use:     "register NAME",
		Aliases: []string{"create"},
		Short:   "Register an agent and print the environment it connects with",
		Long: `Register a room agent and print its environment, which is shown only once: SWITCH_API_ENDPOINT, SWITCH_API_TOKEN, SWITCH_AGENT_ID.
With --write it goes to .switch/agents/NAME.json below the working directory, where the stdio runtime looks; with --out to a
new file that only its owner can read.

A new agent is owner-only: it receives all messages, but only its owner can address it. --open lets everybody except guests
address it from the start; "roomagents policy NAME --open" does so later. With --overwrite an agent of this name gets a
new key and the given profile; its id, its rooms and its policy stay.`,
		Example: `  signalbox roomagents register build-bot --out build-bot.env
  signalbox roomagents register build-bot --type claude-code --open --write
  signalbox roomagents register ben-bot --owner ben@example.com --endpoint https://signalbox.example.com --format env --out ben-bot.env`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := out.check(); err != nil {
				return err
			}
			if kind != "" && cmd.Flags().Changed("model") {
				return cli.Usagef("--type and --model exclude each other: a known type has its model")
			}
			c := opts.Client()
			body := shape.NewRoomAgent{Name: args[0], Description: description, Type: kind, DisplayName: optional.Of(display),
				Open: open, Overwrite: overwrite}
			if kind == "" {
				body.ConnectionModel = model
			}
			var err error
			if body.OwnerID, err = c.FindOptional(cmd.Context(), cli.KindPerson, by); err != nil {
				return err
			}
			return showKeyOnce(cmd.Context(), opts, c, args[0], out, overwrite, func(into *registeredAgent) error {
				return nameTaken(c.Post(cmd.Context(), "/room-agents", body, into), args[0], overwrite)
			})
		},
	}
	cmd.Flags().StringVar(&description, "description", "", "what the agent does, shown to others in its rooms")
	cmd.Flags().StringVar(&display, "display-name", "", "name to show beside NAME")
	model = models[0]
	cli.OneOfVar(cmd, &model, "model", models, "how it is connected: "+strings.Join(models, ", "))
	cli.OneOfVar(cmd, &kind, "type", kinds, "known type, which sets the profile: "+strings.Join(kinds, ", "))
	cli.NameVar(cmd, &by, "owner", "user who owns it: email, name or id (default: the operator user)", opts.CompletePeople())
	cmd.Flags().BoolVar(&open, "open", false, "let everybody except guests address it")
	cmd.Flags().BoolVar(&overwrite, "overwrite", false, "give an agent of this name a new key and this profile")
	out.add(cmd)
	opts.AddIfMissing(cmd, func(args []string) cli.Target { return roomAgentTarget(opts, args[0], out) })
	cmd.MarkFlagsMutuallyExclusive(cli.IfMissingFlag, "overwrite")
	return cmd
}

// nameTaken adds the next step to a registration that the name refuses.
func nameTaken(err error, name string, overwrite bool) error {
	var api *cli.APIError
	if !fault.Is(err, fault.Conflict) || !errors.As(err, &api) {
		return err
	}
	api.Hint = "give it a new key with `signalbox roomagents rotate " + cli.OneLine(name) + "`"
	if overwrite {
		api.Hint += "; --overwrite is for an agent of the same owner"
	} else {
		api.Hint += ", or a new key and this profile with --overwrite"
	}
	return err
}

func newRoomAgentsRotateCommand(opts *cli.Options) *cobra.Command {
	var (
		out     keyOut
		confirm cli.Confirmation
	)
	cmd := &cobra.Command{
		Use:   "rotate AGENT",
		Short: "Rotate an agent's key; the old one stops working immediately",
		Long: `Give an agent a new key and print its environment, which is shown only once. The old key stops working immediately, and the
agent is disconnected. Profile, rooms and policy stay.`,
		Example: `  signalbox roomagents rotate build-bot --yes
  signalbox roomagents rotate build-bot --yes --write`,
		ValidArgsFunction: cli.CompleteEach(completeRoomAgents(opts)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := out.check(); err != nil {
				return err
			}
			c, id, err := opts.Find(cmd.Context(), cli.KindRoomAgent, args[0])
			if err != nil {
				return err
			}
			if err := confirm.Ask(opts, fmt.Sprintf("Give room agent %s a new key? The old key stops working immediately.", args[0])); err != nil {
				return err
			}
			var a cli.Record[shape.RoomAgentDetail]
			if err := c.Get(cmd.Context(), cli.APIPath("room-agents", id), nil, &a); err != nil {
				return err
			}
			return showKeyOnce(cmd.Context(), opts, c, a.V.Name, out, true, func(into *registeredAgent) error {
				return c.Do(cmd.Context(), http.MethodPost, cli.APIPath("room-agents", id, "rotate"), nil, nil, into)
			})
		},
	}
	out.add(cmd)
	confirm.Add(cmd)
	return cmd
}

// showKeyOnce asks for a key and puts it where it was wanted. The place is made first: what is shown once must have one.
// replace allows an agent's file of before to be replaced.
func showKeyOnce(ctx context.Context, o *cli.Options, c *cli.Client, name string, to keyOut, replace bool,
	ask func(*registeredAgent) error) (err error) {
	var r registeredAgent
	defer func() { // last, so that an agent that reconnects finds its new key
		if r.Rotated {
			disconnectOldKey(ctx, o, c, r.Agent.V)
		}
	}()
	file, final, err := to.create(name, replace)
	if err != nil {
		return err
	}
	if file != nil {
		defer func() {
			err = errors.Join(err, file.Close())
			if err != nil {
				err = errors.Join(err, os.Remove(file.Name()))
			} else if final != file.Name() {
				err = os.Rename(file.Name(), final)
			}
		}()
	}
	if err := ask(&r); err != nil {
		return err
	}
	endpoint := to.endpoint
	if endpoint == "" {
		endpoint = o.FindBrainURL(c)
	}
	env := cli.EnvList{{"SWITCH_API_ENDPOINT", endpoint}, {"SWITCH_API_TOKEN", r.APIKey}, {"SWITCH_AGENT_ID", r.Agent.V.ID}}
	if endpoint == "" {
		env[0][1] = "https://REPLACE-WITH-THIS-SERVER"
	}
	if file != nil {
		if err := errors.Join(to.writeTo(file, r.Agent.V, env), file.Sync()); err != nil {
			return fmt.Errorf("write the key of room agent %s: %w", r.Agent.V.ID, err)
		}
		err = o.Print(cli.Doc("room_agent", r.Agent).With("path", final), o.Out.Line("%s", final))
	} else {
		err = o.Print(cli.Doc("room_agent", r.Agent).With("api_key", r.APIKey).With("env", env), func() error {
			o.Out.Wrote = true
			return to.writeEnv(o.Stdio.Out, env)
		})
	}
	if err != nil {
		return fmt.Errorf("write result: %w", err)
	}
	adviseRegistered(o, r.Agent.V, endpoint, to.write)
	if cli.AuthorityOf(ctx, c, endpoint) != nil {
		o.Out.Say("the agent must trust the server's built-in CA:\n  %s > signalbox-ca.pem   # then run it with --ca-file signalbox-ca.pem",
			o.TLSLine("ca"))
	}
	return nil
}

// create makes the file that the key goes to, if any. It is to be renamed to final when that differs.
func (k *keyOut) create(name string, replace bool) (file *os.File, final string, err error) {
	switch {
	case k.path != "":
		file, err = os.OpenFile(k.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		final = k.path
	case k.write:
		if strings.ContainsAny(name, `/\`) || name == "" || name[0] == '.' {
			return nil, "", cli.Usagef("--write: %q cannot be a file's name", name)
		}
		final = k.runtimeFile(name)
		dir := filepath.Dir(final)
		if err = os.MkdirAll(dir, 0o700); err != nil {
			return nil, "", cli.Usagef("--write: %w", err)
		}
		if replace {
			file, err = os.CreateTemp(dir, "."+name+"-*")
		} else {
			file, err = os.OpenFile(final, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		}
	default:
		return nil, "", nil
	}
	if errors.Is(err, fs.ErrExist) {
		return nil, "", cli.Exitf(cli.ExitConflict, "%s exists already; it was left as it is, and no key was created", final)
	}
	if err != nil {
		return nil, "", cli.Usagef("create the key file: %w", err)
	}
	return file, final, nil
}

// runtimeFile is the file of --write.
func (k *keyOut) runtimeFile(name string) string {
	return filepath.Join(k.dir, agentsDir, name+".json")
}

func (k *keyOut) writeTo(w io.Writer, a shape.RoomAgentDetail, env cli.EnvList) error {
	if !k.write {
		return k.writeEnv(w, env)
	}
	data, err := json.MarshalIndent(map[string]string{"name": a.Name, "agent_id": a.ID, "endpoint": env[0][1], "token": env[1][1]}, "", "  ")
	if err != nil {
		return err
	}
	_, err = w.Write(append(data, '\n'))
	return err
}

func (k *keyOut) writeEnv(w io.Writer, env cli.EnvList) error {
	prefix := ""
	if k.format == cli.FormatShell {
		prefix = "export "
	}
	var b strings.Builder
	for _, pair := range env {
		fmt.Fprintf(&b, "%s%s=%s\n", prefix, pair[0], cli.ShellQuote(pair[1]))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// adviseRegistered says what is worth knowing about a key that was just made, and about an agent that seems deaf.
func adviseRegistered(o *cli.Options, a shape.RoomAgentDetail, endpoint string, written bool) {
	o.Out.Say("the key of room agent %s is not shown again", cli.OneLine(a.Name))
	if written {
		o.Out.Say("the file holds the key: keep %s out of version control", agentsDir)
	}
	if endpoint == "" {
		o.Out.Say("set SWITCH_API_ENDPOINT to the address the agent reaches this server at")
	}
	if a.OpenCommand != nil {
		o.Out.Say("it is owner-only: only %s can address it; open it to everybody with: %s", cli.OneLine(nameOf(a.Owner)), *a.OpenCommand)
	}
}

// registeredAgent keeps the bytes of its agent for --json.
type registeredAgent struct {
	shape.RegisteredAgent
	Agent cli.Record[shape.RoomAgentDetail] `json:"agent"`
}
