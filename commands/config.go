package commands

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"signalbox/appliance/config"
	"signalbox/appliance/server"
)

// clientEnv are the SIGNALBOX_ variables that are no settings of the appliance: the ones clients read.
var clientEnv = [...]string{"SIGNALBOX_SERVER", "SIGNALBOX_API_KEY", "SIGNALBOX_API_KEY_FILE", "SIGNALBOX_CA_FILE", "SIGNALBOX_PROJECT",
	"SIGNALBOX_DAEMON_CONFIG"}

// settingFlags gives a command one flag for every setting of the appliance; those given are laid over file and environment.
type settingFlags struct{ given map[string]string }

// settingKeys are made once, for the several commands that have them as flags.
var settingKeys = sync.OnceValue(config.Keys)

// add defines the flags on cmd. The data directory has a global flag already.
func (s *settingFlags) add(cmd *cobra.Command) {
	s.given = map[string]string{}
	present := settingKeys()
	for i, key := range slices.Concat(present, config.RetiredKeys()) {
		if key.Path == "data_dir" {
			continue
		}
		define := func(value *settingFlag, name, usage string) {
			cmd.Flags().VarPF(value, name, "", usage).Hidden = i >= len(present)
		}
		define(&settingFlag{into: s.given, path: key.Path, kind: key.Kind}, key.Flag, key.Doc)
		if key.Kind == "boolean" {
			cmd.Flags().Lookup(key.Flag).NoOptDefVal = "true"
		}
		if key.Secret {
			define(&settingFlag{into: s.given, path: key.Path + "_file", kind: "file"}, key.Flag+"-file",
				"File that holds the value of --"+key.Flag+".")
		}
	}
}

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

// loadConfig loads the configuration with the global flags and the given setting flags on top. A configuration that breaks
// rules comes back as *config.InvalidError.
func (o *options) loadConfig(s *settingFlags) (*config.Config, *config.Origins, []config.Warning, error) {
	cfg, origins, warnings, err := config.Load(o.configSources(s))
	if service := o.service(); service != nil && err == nil {
		service.Resolve(&cfg.Server.AdminSocket, &cfg.Backup.Dir, &cfg.Server.TLSCertFile, &cfg.Server.TLSKeyFile, &cfg.Server.TLSTrustDir)
	}
	return cfg, origins, warnings, err
}

func (o *options) configSources(s *settingFlags) config.LoadOptions {
	flags := map[string]string{}
	if s != nil {
		for path, text := range s.given {
			flags[path] = text
		}
	}
	if o.dataDir != "" {
		flags["data_dir"] = o.dataDir
	}
	sources := config.LoadOptions{File: cmp.Or(o.configFile, o.recoveredConfig()), Env: o.stdio.Env, KnownEnv: clientEnv[:], Flags: flags}
	if service := o.service(); service != nil {
		o.asUnit(service, &sources)
	}
	return sources
}

func newConfigCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "config",
		Short:   "Show, check or create the configuration",
		Example: "  signalbox config show",
	}
	cmd.AddCommand(newConfigShowCommand(opts), newConfigCheckCommand(opts), newConfigInitCommand(opts))
	return cmd
}

func newConfigShowCommand(opts *options) *cobra.Command {
	var settings settingFlags
	cmd := &cobra.Command{
		Use:   "show",
		Short: "Show every setting in effect and where its value came from; secrets are masked",
		Example: `  signalbox config show
  signalbox config show --config /etc/signalbox/signalbox.toml --listen 127.0.0.1:7800 --json`,
		RunE: func(*cobra.Command, []string) error {
			cfg, origins, warnings, err := opts.loadConfig(&settings)
			if err != nil {
				return &usageError{err: err}
			}
			entries := config.Show(cfg, origins)
			return opts.print(newDoc("settings", entries).with("warnings", warningTexts(warnings)), func() error {
				opts.sayWarnings(warnings)
				opts.out.wrote = true
				return config.WriteShow(opts.stdio.Out, entries)
			})
		},
	}
	settings.add(cmd)
	return cmd
}

func newConfigCheckCommand(opts *options) *cobra.Command {
	var settings settingFlags
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Validate the configuration and report all problems",
		Example: `  signalbox config check --config /etc/signalbox/signalbox.toml
  signalbox config check --json`,
		RunE: func(*cobra.Command, []string) error {
			sources := opts.configSources(&settings)
			sources.Inspect = server.Inspect
			_, _, warnings, err := config.Load(sources)
			var invalid *config.InvalidError
			if err != nil && !errors.As(err, &invalid) {
				return err
			}
			if !opts.json {
				opts.sayWarnings(warnings)
			}
			doc := newDoc("ok", err == nil).with("problems", problemDocs(invalid)).
				with("warnings", warningTexts(warnings))
			if err := opts.print(doc, nil); err != nil {
				return err
			}
			if err != nil {
				return &usageError{err: err}
			}
			if !opts.json {
				opts.out.text("the configuration is valid")
			}
			return nil
		},
	}
	settings.add(cmd)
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

func (o *options) sayWarnings(warnings []config.Warning) {
	for _, w := range warnings {
		o.out.say("warning: %s", w)
	}
}

func newConfigInitCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "init [FILE]",
		Short: "Write a commented configuration file with every default; never overwrites",
		Example: `  signalbox config init
  signalbox config init /etc/signalbox/signalbox.toml`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			path := "signalbox.toml"
			if len(args) == 1 {
				path = args[0]
			}
			if opts.assets.ExampleConfig == "" {
				return exitf(ExitFailed, "this build carries no example configuration")
			}
			err := config.Init(path, []byte(opts.assets.ExampleConfig))
			if errors.Is(err, fs.ErrExist) {
				return exitf(ExitConflict, "%s exists already; it was left as it is", path)
			}
			if err != nil {
				return err
			}
			return opts.print(newDoc("path", path), func() error {
				opts.out.text("%s", path)
				opts.out.say("start with: signalbox serve --config %s", path)
				return nil
			})
		},
	}
}
