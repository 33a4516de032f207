package config

import (
	"os"
	"path/filepath"
	"slices"
)

// RehearsalFile makes its data directory a rehearsal: a copy that can be looked at, and that acts on nothing.
const RehearsalFile = "rehearsal"

// IsRehearsal reports whether a data directory is marked as one.
func IsRehearsal(dataDir string) bool {
	info, err := os.Lstat(filepath.Join(dataDir, RehearsalFile))
	return err == nil && !info.IsDir() // a directory of that name may hold a rehearsal, beside production's files
}

// Rehearsal reports whether c is a result of ForRehearsal.
func (c *Config) Rehearsal() bool { return c.rehearsal }

// ForRehearsal begins with the defaults and takes over only what names no file and no address, so a new section is off in a
// rehearsal until it is listed here.
func (c *Config) ForRehearsal() *Config {
	if c.rehearsal {
		return c
	}
	r := Default()
	r.rehearsal = true
	r.DataDir, r.Log, r.Secret, r.Store = c.DataDir, c.Log, c.Secret, c.Store
	r.Agent, r.Schedules, r.Room, r.Archive = c.Agent, c.Schedules, c.Room, c.Archive
	r.SignIn.Passwords = c.SignIn.Passwords
	r.Server.Listen = "127.0.0.1:0" // production's port is free while production restarts
	r.Backup.Every = 0
	return r
}

// rehearsalListener are the keys that a rehearsal takes from flags. Files and variables are cloned along with the data.
var rehearsalListener = []string{"server.listen", "server.public_url", "server.behind_proxy", "server.trusted_proxies",
	"server.allowed_hosts", "server.tls", "server.tls_names", "server.tls_cert_file", "server.tls_key_file"}

func (l *loader) confineToRehearsal(flags map[string]string) {
	loaded := *l.cfg
	*l.cfg = *loaded.ForRehearsal()
	// A clone may well lack the files with the credentials that it does not use.
	l.problems = slices.DeleteFunc(l.problems, func(p Problem) bool {
		b := l.byPath[p.Path]
		return b != nil && b.Secret && b.Section() != "secret" && b.Section() != "archive"
	})
	for _, path := range rehearsalListener {
		text, given := flags[path]
		if given {
			_ = l.byPath[path].set(text) // applyFlags has reported a bad value
		}
	}
	// On loopback they would only lock the operator out.
	s := &l.cfg.Server
	if !isLoopback(s.Listen) || s.BehindProxy || s.PublicURL != "" {
		s.AgentIPAllowlist = loaded.Server.AgentIPAllowlist
		s.APIIPAllowlist = loaded.Server.APIIPAllowlist
		s.DashboardIPAllowlist = loaded.Server.DashboardIPAllowlist
	}
	for _, b := range bind(&loaded) {
		if b.plain() == l.byPath[b.Path].plain() {
			continue
		}
		if l.origins.Of(b.Path).Kind == FromFlag {
			l.warn(b.Path, "is ignored in a rehearsal")
		}
		delete(l.origins.byPath, b.Path)
	}
}
