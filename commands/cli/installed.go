package cli

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"signalbox/appliance/config"
	"signalbox/appliance/ops/installed"
)

// keepDefaultDir are the commands that prepare or run a server or daemon, or replace a database. They never look for the
// installed service.
var keepDefaultDir = []string{"serve", "config", "daemon", "tls init", "backups replicate", "restore", "upgrade rollback"}

// Service returns the installed service if the running command is meant for it: nothing points to another server.
func (o *Options) Service() *installed.Service {
	s, local := o.Stdio.Installed, config.Default().DataDir
	if s == nil || !o.lacksServer() {
		return nil
	}
	if o.Given("config") {
		file := cmp.Or(o.ConfigFile, o.Stdio.Getenv("SIGNALBOX_CONFIG"))
		if !installed.SameFile(file, s.ConfigFile) {
			return nil
		}
		if dir := ReadLeniently(config.LoadOptions{File: file}).DataDir; dir != local && dir != s.DataDir {
			return nil
		}
	}
	return s
}

// lacksServer reports whether the running command needs a server, and at most a configuration file says which.
func (o *Options) lacksServer() bool {
	if o.Running == nil || slices.ContainsFunc(keepDefaultDir, o.runs) {
		return false
	}
	if o.DataDir != "" || slices.ContainsFunc([]string{"data-dir", "server", "server-admin-socket", "api-key", "api-key-file"}, o.Given) {
		return false
	}
	// After `sudo -u signalbox` the working directory is often closed.
	_, err := os.Lstat(config.Default().DataDir)
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission)
}

func (o *Options) runs(command string) bool {
	return strings.HasPrefix(o.Running.CommandPath()+" ", "signalbox "+command+" ")
}

// Given reports whether a global flag or its variable is there, even empty: `--data-dir "$TYPO"` did not mean the service.
func (o *Options) Given(flag string) bool {
	return o.Running.Root().PersistentFlags().Changed(flag) || o.HasVariable("SIGNALBOX_"+strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))+"=")
}

// HasVariable reports whether a "NAME=value" of the environment begins with prefix.
func (o *Options) HasVariable(prefix string) bool {
	return slices.ContainsFunc(o.Stdio.Env, func(line string) bool { return strings.HasPrefix(line, prefix) })
}

// AsUnit adds what the service's unit sets.
func (o *Options) AsUnit(s *installed.Service, sources *config.LoadOptions) {
	sources.Flags["data_dir"] = s.DataDir
	if Exists(s.ConfigFile) {
		sources.File = s.ConfigFile
	}
	if unix.Access(s.SecretFile, unix.R_OK) == nil && !o.HasVariable("SIGNALBOX_SECRET") {
		sources.Flags["secret.secret_file"] = s.SecretFile
	}
}

// serviceConfig is LocalConfig for the installed service. A mistake in its file must not cut the way to the server that still runs.
func (o *Options) serviceConfig(s *installed.Service) (*config.Config, error) {
	if errors.Is(unix.Access(s.DataDir, unix.X_OK), fs.ErrPermission) {
		return nil, Exitf(ExitUnreachable, "you may not read %s, the directory of the installed service, so run this with sudo", s.DataDir)
	}
	cfg := ReadLeniently(o.ConfigSources(nil))
	s.Resolve(&cfg.Server.AdminSocket, &cfg.Backup.Dir)
	return cfg, nil
}

// ReadLeniently returns the settings that can be read, whatever is wrong with the others.
func ReadLeniently(sources config.LoadOptions) (cfg *config.Config) {
	sources.Inspect = func(c *config.Config) ([]config.Problem, []config.Warning) {
		cfg = c
		return nil, nil
	}
	_, _, _, _ = config.Load(sources)
	return cfg
}

// announceService names a server that the user did not name, once, before the command changes it or asks whether to.
func (o *Options) announceService() {
	if s := o.Service(); s != nil {
		o.announced.Do(func() { o.Out.Say("using the installed service in %s", s.DataDir) })
	}
}

// SayNotService is for the commands of keepDefaultDir whose user may expect them to find the service, as the others do.
func (o *Options) SayNotService(cfg *config.Config) {
	if s := o.Stdio.Installed; s != nil && cfg.DataDir == config.Default().DataDir {
		o.Out.Say("using ./%s; for the installed service, add --data-dir %s", cfg.DataDir, s.DataDir)
	}
}

// DataDirFlag is what other commands need to reach the server of this directory.
func (o *Options) DataDirFlag(dir string) string {
	if s := o.Stdio.Installed; s == nil && dir == config.Default().DataDir || s != nil && dir == s.DataDir {
		return ""
	}
	return " --data-dir " + ShellQuote(Absolute(dir))
}
