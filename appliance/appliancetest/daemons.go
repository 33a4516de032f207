package appliancetest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/rs/zerolog"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
	"signalbox/appliance/server"
	"signalbox/transport/session/sessiontest"
)

// Machine is one machine of the archive plane: directories and, while it runs, a daemon over them in this process. Its
// methods fail the test when they cannot do what they say.
type Machine struct {
	Name   string
	ID     uuid.UUID
	Dir    string // holds everything of the machine
	Config *daemonconfig.Config
	// Options of the next start; Config, Version and Log are set by it.
	Options daemonhost.Options

	t         testing.TB
	serverDir string // the data directory of its server
	log       io.Writer
	host      *daemonhost.Host
	cancel    context.CancelFunc
	ended     chan error
}

// Roots of every machine, below Dir.
const (
	ContentRoot = "content"
	ReceiveRoot = "receive"
	OutboxRoot  = "outbox"
)

// MachineOption changes a machine before its first start.
type MachineOption func(*Machine)

// SeesOutboxOf gives the machine a place where it sees the outbox of another one: the directory itself.
func SeesOutboxOf(other *Machine) MachineOption {
	return func(m *Machine) {
		m.Config.Shared = append(m.Config.Shared, daemonconfig.Share{Marker: other.Name + "-outbox", Path: other.Path(OutboxRoot, "")})
	}
}

// Through has the daemon reach control through the proxy.
func Through(p *Proxy) MachineOption {
	return func(m *Machine) { m.Config.Control = "ws" + strings.TrimPrefix(p.URL(), "http") + "/daemon/v2" }
}

// LogTo writes the daemon's log to w.
func LogTo(w io.Writer) MachineOption { return func(m *Machine) { m.log = w } }

// NewMachine makes the directories of a machine; Start starts its daemon.
func (s *Server) NewMachine(name string, opts ...MachineOption) *Machine {
	s.t.Helper()
	return NewMachine(s.t, s.URL(), s.Config.DataDir, name, opts...)
}

// NewMachine is Server.NewMachine for any server on this computer, such as the real binary.
func NewMachine(t testing.TB, url, dataDir, name string, opts ...MachineOption) *Machine {
	t.Helper()
	needs.Linux(t)
	dir := ShortDir(t) // a socket lies in it
	m := &Machine{Name: name, ID: uuid.New(), Dir: dir, t: t, serverDir: dataDir}
	c := daemonconfig.Default()
	c.Control = "ws" + strings.TrimPrefix(url, "http") + "/daemon/v2"
	c.ClientID, c.Name, c.DataDir = m.ID.String(), name, filepath.Join(dir, "state")
	c.TokenFile = filepath.Join(dataDir, server.DaemonTokenFile)
	c.Listen.Address = "127.0.0.1:0"
	c.Backend.QuietTime = config.Duration(time.Millisecond)
	c.Roots = []daemonconfig.Root{{ID: name + "-content", Kind: daemonconfig.Content, Path: m.Path(ContentRoot, "")},
		{ID: name + "-receive", Kind: daemonconfig.Receive, Path: m.Path(ReceiveRoot, "")},
		{ID: name + "-outbox", Kind: daemonconfig.Outbox, Path: m.Path(OutboxRoot, "")}}
	for _, r := range c.Roots {
		if err := os.MkdirAll(r.Path, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	m.Config = c
	for _, opt := range opts {
		opt(m)
	}
	return m
}

// Path is a place on the machine.
func (m *Machine) Path(root, name string) string {
	return filepath.Join(m.Dir, root, filepath.FromSlash(name))
}

// Put writes a file below a root, with the directories that it needs.
func (m *Machine) Put(root, name string, content []byte) {
	m.t.Helper()
	path := m.Path(root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		m.t.Fatal(err)
	}
	if m.putNew(path, content) {
		return
	}
	if err := overwrite(path, content); err != nil {
		m.t.Fatal(err)
	}
}

// putNew makes a file appear whole, and reports false if the name is taken or on another file system. A daemon that saw the file
// empty first would count two edits, and set it aside as one that keeps changing.
func (m *Machine) putNew(path string, content []byte) bool {
	if _, err := os.Lstat(path); err == nil {
		return false
	}
	draft := filepath.Join(m.Dir, "draft-"+uuid.NewString())
	defer os.Remove(draft)
	return os.WriteFile(draft, content, 0o644) == nil && os.Rename(draft, path) == nil
}

// overwrite keeps the inode, as os.WriteFile does, but does not empty the file first.
func overwrite(path string, content []byte) (err error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	before, err := f.Stat()
	if err != nil {
		return err
	}
	if _, err := f.Write(content); err != nil {
		return err
	}
	if size := int64(len(content)); size < before.Size() || size == 0 {
		return f.Truncate(size)
	}
	return nil
}

// Start starts the daemon, which is stopped with the test, and returns when the server has attached its new connection.
// It does not wait for a server that is down, or for a daemon that has ended again.
func (m *Machine) Start() {
	m.t.Helper()
	before, up := DaemonAt(m.t, m.serverDir, m.Config.ClientID)
	m.Launch()
	if !up {
		return
	}
	// The state would prove nothing: a daemon stays online for a while after its previous connection.
	testkit.Eventually(m.t, "the server attaches daemon "+m.Name, func() bool {
		d, _ := DaemonAt(m.t, m.serverDir, m.Config.ClientID)
		return d.Attached && d.Generation > before.Generation || len(m.ended) > 0
	})
}

// Launch is Start for a daemon that the server may refuse: it returns when the daemon runs.
func (m *Machine) Launch() {
	m.t.Helper()
	if err := m.TryStart(); err != nil {
		m.t.Fatalf("daemon %s: %v", m.Name, err)
	}
}

// TryStart is Launch for a daemon that may refuse to.
func (m *Machine) TryStart() error {
	m.t.Helper()
	o := m.Options
	o.Config, o.Version = m.Config, "test"
	if m.log != nil {
		o.Log = zerolog.New(m.log)
	}
	h, err := daemonhost.New(context.Background(), o)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	ready := make(chan struct{})
	m.host, m.cancel, m.ended = h, cancel, make(chan error, 1)
	ended := m.ended
	go func() { ended <- h.Run(ctx, func() { close(ready) }) }()
	select {
	case <-ready:
	case err := <-ended:
		ended <- err
		m.host = nil
		return fmt.Errorf("ended at once: %w", err)
	}
	m.t.Cleanup(func() {
		if m.host == h {
			m.shutDown()
		}
	})
	return nil
}

// Stop takes the daemon down in good order, and returns when the server has detached it.
func (m *Machine) Stop() {
	m.t.Helper()
	m.shutDown()
	s := serverAt(m.serverDir)
	if s != nil {
		sessiontest.AwaitClosed(m.t, s.sessions.Load(), sessiontest.Of(m.Config.ClientID))
		return
	}
	AwaitDetached(m.t, m.serverDir, m.Config.ClientID)
}

// AwaitDetached returns when the server that has the data directory has no connection of the daemon, or is down.
func AwaitDetached(t testing.TB, dataDir, id string) {
	t.Helper()
	testkit.Eventually(t, "the server detaches daemon "+id, func() bool {
		d, _ := DaemonAt(t, dataDir, id)
		return !d.Attached
	})
}

func (m *Machine) shutDown() {
	m.t.Helper()
	m.cancel()
	if err := m.Ended(); err != nil {
		m.t.Errorf("daemon %s: %v", m.Name, err)
	}
}

// Signal asks the daemon to go down, as SIGTERM does, and returns at once; Ended waits for it.
func (m *Machine) Signal() { m.cancel() }

// Ended waits until the daemon is down, closes it, and returns why it ended.
func (m *Machine) Ended() error {
	m.t.Helper()
	var err error
	select {
	case err = <-m.ended:
	case <-time.After(Wait):
		m.t.Fatalf("daemon %s does not end", m.Name)
	}
	m.cancel()
	h := m.host
	m.host = nil
	if closed := h.Close(); err == nil {
		err = closed
	}
	return err
}

// Restart stops the daemon and starts it again.
func (m *Machine) Restart() {
	m.t.Helper()
	m.Stop()
	m.Start()
}
