package admin

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"signalbox/appliance/config"
	"signalbox/appliance/server"
	"signalbox/commands/cli"
)

// settingKeys are made once, for the several commands that have them as flags.
var settingKeys = sync.OnceValue(config.Keys)

// addSettingFlags defines the flags on cmd. The data directory has a global flag already.
func addSettingFlags(s *cli.SettingFlags, cmd *cobra.Command) {
	s.Given = map[string]string{}
	for _, key := range settingKeys() {
		if key.Path == "data_dir" {
			continue
		}
		define := func(value *settingFlag, name, usage string) {
			flag := cmd.Flags().VarPF(value, name, "", usage)
			if !slices.Contains(commonSettings, name) {
				cli.MarkRare(flag)
			}
		}
		define(&settingFlag{into: s.Given, path: key.Path, kind: key.Kind}, key.Flag, key.Doc)
		if key.Kind == "boolean" {
			cmd.Flags().Lookup(key.Flag).NoOptDefVal = "true"
		}
		if key.Secret {
			define(&settingFlag{into: s.Given, path: key.Path + "_file", kind: "file"}, key.Flag+"-file",
				"File that holds the value of --"+key.Flag+".")
		}
	}
}

// commonSettings are the flags that the short help shows.
var commonSettings = []string{"listen", "log-level", "log-format", "backup-dir", "metrics-listen", "server-public-url", "server-behind-proxy",
	"server-tls", "server-tls-cert-file", "server-tls-key-file", "server-acme-hosts"}

// typeWord makes one word of a setting's kind: in a usage text, spaces would part the name of the value from the rest.
func typeWord(kind string) string {
	what, isList := strings.CutPrefix(kind, "list of ")
	switch {
	case !isList:
	case what == "CIDR ranges":
		return "cidrs"
	case what == "host names":
		return "hosts"
	}
	return strings.ReplaceAll(what, " ", "-")
}

type settingFlag struct {
	into map[string]string
	path string
	kind string
}

var _ pflag.Value = (*settingFlag)(nil)

func (f *settingFlag) String() string { return "" }
func (f *settingFlag) Type() string   { return typeWord(f.kind) }
func (f *settingFlag) Set(text string) error {
	f.into[f.path] = text
	return nil
}

// NewConfigCommand builds `signalbox config`.
func NewConfigCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "config",
		Short:   "Show, check or create the configuration",
		Example: "  signalbox config show",
	}
	cmd.AddCommand(newConfigShowCommand(opts), newConfigCheckCommand(opts), newConfigInitCommand(opts))
	return cmd
}

func newConfigShowCommand(opts *cli.Options) *cobra.Command {
	var settings cli.SettingFlags
	cmd := &cobra.Command{
		Use:   "show",
		Short: "Show every setting in effect and where its value came from; secrets are masked",
		Example: `  signalbox config show
  signalbox config show --config /etc/signalbox/signalbox.toml --listen 127.0.0.1:7800 --json`,
		RunE: func(*cobra.Command, []string) error {
			cfg, origins, warnings, err := opts.LoadConfig(&settings)
			if err != nil {
				return &cli.UsageError{Err: err}
			}
			entries := config.Show(cfg, origins)
			return opts.Print(cli.Doc("settings", entries).With("warnings", warningTexts(warnings)), func() error {
				opts.Warn(warningTexts(warnings))
				opts.Out.Wrote = true
				return config.WriteShow(opts.Stdio.Out, entries)
			})
		},
	}
	addSettingFlags(&settings, cmd)
	return cmd
}

func newConfigCheckCommand(opts *cli.Options) *cobra.Command {
	var settings cli.SettingFlags
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Validate the configuration and report all problems",
		Example: `  signalbox config check --config /etc/signalbox/signalbox.toml
  signalbox config check --json`,
		RunE: func(*cobra.Command, []string) error {
			sources := opts.ConfigSources(&settings)
			sources.Inspect = server.Inspect
			_, _, warnings, err := config.Load(sources)
			var invalid *config.InvalidError
			if err != nil && !errors.As(err, &invalid) {
				return err
			}
			if !opts.JSON {
				opts.Warn(warningTexts(warnings))
			}
			doc := cli.Doc("ok", err == nil).With("problems", problemDocs(invalid)).
				With("warnings", warningTexts(warnings))
			if err := opts.Print(doc, nil); err != nil {
				return err
			}
			if err != nil {
				return &cli.UsageError{Err: err}
			}
			opts.Out.Tell("the configuration is valid")
			return nil
		},
	}
	addSettingFlags(&settings, cmd)
	return cmd
}

type problemDoc struct {
	Path    string `json:"path"`
	Origin  string `json:"origin,omitempty"`
	Message string `json:"message"`
}

func problemDocs(invalid *config.InvalidError) []problemDoc {
	docs := []problemDoc{}
	if invalid != nil {
		for _, p := range invalid.Problems {
			docs = append(docs, problemDoc{Path: p.Path, Origin: p.Origin, Message: p.Msg})
		}
	}
	return docs
}

func warningTexts(warnings []config.Warning) []string {
	texts := []string{}
	for _, w := range warnings {
		texts = append(texts, w.String())
	}
	return texts
}

func newConfigInitCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "init [FILE]",
		Short: "Write a commented configuration file with every default; never overwrites",
		Example: `  signalbox config init
  signalbox config init /etc/signalbox/signalbox.toml`,
		RunE: func(_ *cobra.Command, args []string) error {
			path := newConfigPath(args)
			if opts.Assets.ExampleConfig == "" {
				return cli.Exitf(cli.ExitFailed, "this build carries no example configuration")
			}
			err := config.Init(path, []byte(opts.Assets.ExampleConfig))
			if errors.Is(err, fs.ErrExist) {
				return cli.Exitf(cli.ExitConflict, "%s exists already; it was left as it is", path)
			}
			if err != nil {
				return err
			}
			return opts.Print(cli.Doc("path", path), func() error {
				opts.Out.Text("%s", path)
				opts.Out.Say("start with: signalbox serve --config %s", path)
				return nil
			})
		},
	}
	opts.AddIfMissing(cmd, func(args []string) cli.Target { return configTarget(newConfigPath(args)) })
	return cmd
}

func newConfigPath(args []string) string {
	if len(args) == 1 {
		return args[0]
	}
	return "signalbox.toml"
}
