package cli

import (
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"signalbox/appliance/ops/installed"
)

// Assets are the files that only main can embed, and the version stamped at link time.
type Assets struct {
	Schema        string // schema.sql
	ExampleConfig string // config.example.toml
	CeleryModule  string // signalbox_celery.py
	Version       string // empty: taken from the build information
}

// Stdio is the world a command sees: its streams and its environment. Tests hand in their own.
type Stdio struct {
	In  io.Reader
	Out io.Writer // results
	Err io.Writer // talk: notices, hints, errors

	IsTerminal   bool // Out is a terminal: local times and indented JSON
	InIsTerminal bool // In is a terminal: a confirmation may be asked for

	// OpenTerminal opens the controlling terminal, for an answer while In holds data. Nil unless Err is a terminal.
	OpenTerminal func() (io.ReadCloser, error)

	Env []string // "NAME=value", like os.Environ; the last of equal names counts

	Installed       *installed.Service // nil unless this is the installed command
	InstalledDaemon string             // the configuration file of the daemon's service; "" likewise
}

// SystemStdio is the Stdio of the process.
func SystemStdio() Stdio {
	s := Stdio{
		In:              os.Stdin,
		Out:             os.Stdout,
		Err:             os.Stderr,
		IsTerminal:      term.IsTerminal(int(os.Stdout.Fd())),
		InIsTerminal:    term.IsTerminal(int(os.Stdin.Fd())),
		Env:             os.Environ(),
		Installed:       installed.Find(),
		InstalledDaemon: installed.FindDaemon(),
	}
	if term.IsTerminal(int(os.Stderr.Fd())) {
		s.OpenTerminal = func() (io.ReadCloser, error) { return os.Open("/dev/tty") }
	}
	return s
}

// Getenv returns the value of a variable, "" when it is unset.
func (s Stdio) Getenv(key string) string {
	for i := len(s.Env) - 1; i >= 0; i-- {
		if name, value, ok := strings.Cut(s.Env[i], "="); ok && name == key {
			return value
		}
	}
	return ""
}
