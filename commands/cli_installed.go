package commands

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

// service returns the installed service if the running command is meant for it: nothing points to another server.
func (o *options) service() *installed.Service {
	s, local := o.stdio.Installed, config.Default().DataDir
	runs := func(command string) bool {
		return strings.HasPrefix(o.running.CommandPath()+" ", "signalbox "+command+" ")
	}
	if s == nil || o.running == nil || slices.ContainsFunc(keepDefaultDir, runs) {
		return nil
	}
	if o.dataDir != "" || slices.ContainsFunc([]string{"data-dir", "server", "server-admin-socket", "api-key", "api-key-file"}, o.given) {
		return nil
	}
	// After `sudo -u signalbox` the working directory is often closed.
	if _, err := os.Lstat(local); !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
		return nil
	}
	if o.given("config") {
		file := cmp.Or(o.configFile, o.stdio.env("SIGNALBOX_CONFIG"))
		if !installed.SameFile(file, s.ConfigFile) {
			return nil
		}
		if dir := readLeniently(config.LoadOptions{File: file}).DataDir; dir != local && dir != s.DataDir {
			return nil
		}
	}
	return s
}

// given reports whether a global flag or its variable is there, even empty: `--data-dir "$TYPO"` did not mean the service.
func (o *options) given(flag string) bool {
	return o.running.Root().PersistentFlags().Changed(flag) || o.hasVariable("SIGNALBOX_"+strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))+"=")
}

func (o *options) hasVariable(prefix string) bool {
	return slices.ContainsFunc(o.stdio.Env, func(line string) bool { return strings.HasPrefix(line, prefix) })
}

// asUnit adds what the service's unit sets.
func (o *options) asUnit(s *installed.Service, sources *config.LoadOptions) {
	sources.Flags["data_dir"] = s.DataDir
	if exists(s.ConfigFile) {
		sources.File = s.ConfigFile
	}
	if unix.Access(s.SecretFile, unix.R_OK) == nil && !o.hasVariable("SIGNALBOX_SECRET") {
		sources.Flags["secret.secret_file"] = s.SecretFile
	}
}

// serviceConfig is localConfig for the installed service. A mistake in its file must not cut the way to the server that still runs.
func (o *options) serviceConfig(s *installed.Service) (*config.Config, error) {
	if errors.Is(unix.Access(s.DataDir, unix.X_OK), fs.ErrPermission) {
		return nil, exitf(ExitUnreachable, "you may not read %s, the directory of the installed service, so run this with sudo", s.DataDir)
	}
	cfg := readLeniently(o.configSources(nil))
	s.Resolve(&cfg.Server.AdminSocket, &cfg.Backup.Dir)
	return cfg, nil
}

// readLeniently returns the settings that can be read, whatever is wrong with the others.
func readLeniently(sources config.LoadOptions) (cfg *config.Config) {
	sources.Inspect = func(c *config.Config) ([]config.Problem, []config.Warning) {
		cfg = c
		return nil, nil
	}
	_, _, _, _ = config.Load(sources)
	return cfg
}

// announceService names a server that the user did not name, once, before the command changes it or asks whether to.
func (o *options) announceService() {
	if s := o.service(); s != nil {
		o.announced.Do(func() { o.out.say("using the installed service in %s", s.DataDir) })
	}
}

// sayNotService is for the commands of keepDefaultDir whose user may expect them to find the service, as the others do.
func (o *options) sayNotService(cfg *config.Config) {
	if s := o.stdio.Installed; s != nil && cfg.DataDir == config.Default().DataDir {
		o.out.say("using ./%s; for the installed service, add --data-dir %s", cfg.DataDir, s.DataDir)
	}
}

// dataDirFlag is what other commands need to reach the server of this directory.
func (o *options) dataDirFlag(dir string) string {
	if s := o.stdio.Installed; s == nil && dir == config.Default().DataDir || s != nil && dir == s.DataDir {
		return ""
	}
	return " --data-dir " + shellQuote(absolute(dir))
}
