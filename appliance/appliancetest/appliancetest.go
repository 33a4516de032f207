// Package appliancetest gives tests a whole appliance: the real composition on free ports, with a real database file, an
// optional clock that stands still, failpoints, and eyes that see the database and the metrics from outside.
package appliancetest

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"io"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/loop/looptest"
	"signalbox/appliance/ops/datadir"
	"signalbox/appliance/server"
	"signalbox/store/storetest"
	"signalbox/transport"
	"signalbox/transport/session"
)

// Wait bounds every wait of a test for something that must happen.
const Wait = testkit.Timeout

// Option changes what Start starts.
type Option func(*Server)

// WithConfig changes the configuration, which begins with the defaults, free ports and a new data directory.
func WithConfig(change func(*config.Config)) Option {
	return func(s *Server) { change(s.Config) }
}

// WithAuthProxy turns single sign-on on, for a proxy that never connects.
func WithAuthProxy() Option {
	return func(s *Server) {
		s.Config.ProxyAuth = config.ProxyAuth{UserHeader: "Remote-User", Addresses: config.Prefixes{netip.MustParsePrefix("192.0.2.1/32")}}
	}
}

// WithLog writes the appliance's log to w.
func WithLog(w io.Writer) Option { return func(s *Server) { s.log = zerolog.New(w) } }

// WithWriteTimeout has the appliance give up a client that takes no piece of a response for so long, by the system's clock.
func WithWriteTimeout(d time.Duration) Option { return func(s *Server) { s.writeTimeout = d } }

// FromNothing leaves the data directory empty, so that the appliance makes its secret and its database.
func FromNothing() Option { return func(s *Server) { s.unfurnished = true } }

// Server is a running appliance. Its methods fail the test when they cannot do what they say; they must be called from
// the test's goroutine.
type Server struct {
	Config *config.Config
	Clock  *FakeClock // nil: the system's
	// Faults are the failpoints of the store and count what it does.
	Faults *Faults

	t       testing.TB
	loops   *looptest.Tracker // the appliance's clock; nil: the system's
	log     zerolog.Logger
	app     *server.Appliance
	client  *http.Client // of the main listener
	admin   AdminSocket
	cancel  context.CancelFunc
	ended   chan error
	running bool
	base    string
	reader  atomic.Pointer[sql.DB] // nil unless the appliance runs

	sessions atomic.Pointer[session.Group] // of the latest start

	unfurnished  bool
	writeTimeout time.Duration
}

// Start starts an appliance and stops it with the test.
func Start(t testing.TB, opts ...Option) *Server {
	t.Helper()
	// Not t.TempDir: its path would be too long for the admin socket in it.
	dir, err := os.MkdirTemp("", "sb")
	if err != nil {
		t.Fatalf("data directory: %v", err)
	}
	s := &Server{Config: config.Default(), Faults: newFaults(), t: t, log: zerolog.Nop()}
	s.Config.DataDir = dir
	s.Config.Server.Listen = "127.0.0.1:0"
	s.Config.Metrics.Listen = "127.0.0.1:0"
	s.Config.Server.DrainTimeout = config.Duration(10 * time.Second)
	s.Config.Backup.Every = 0 // or a clock that jumps a day would set off a backup and a drill
	for _, opt := range opts {
		opt(s)
	}
	if err := s.Config.Validate(); err != nil {
		t.Fatalf("configuration: %v", err)
	}
	// Without compression: the metrics are scraped time and again.
	s.client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64, DisableCompression: true}}
	s.admin = newAdminSocket(s.Config, new(http.Transport))
	t.Cleanup(func() {
		s.Faults.reset()
		if s.running {
			s.Stop()
		}
		s.client.CloseIdleConnections()
		if err := os.RemoveAll(dir); err != nil {
			t.Errorf("remove data directory: %v", err)
		}
		// Go keeps a parallel test, with all that its cleanups refer to, until the package ends. Thousands of servers take gigabytes.
		s.app, s.cancel, s.Faults = nil, nil, newFaults()
		s.sessions.Store(nil)
	})
	s.furnish(dir)
	s.start()
	return s
}

// furnish gives an empty data directory its database, to spare the time of running the schema. Tests of the real binary start
// from nothing.
func (s *Server) furnish(dir string) {
	s.t.Helper()
	if entries, _ := os.ReadDir(dir); len(entries) > 0 || s.unfurnished || s.Config.DataDir != dir || !s.Config.Secret.Secret.IsZero() {
		return
	}
	storetest.WriteEmpty(s.t, filepath.Join(dir, datadir.DatabaseFile))
	if err := os.WriteFile(filepath.Join(dir, datadir.SecretFile), []byte(rand.Text()+rand.Text()+"\n"), 0o600); err != nil {
		s.t.Fatalf("master secret: %v", err)
	}
}

func (s *Server) start() {
	s.t.Helper()
	o := server.Options{Config: s.Config, Schema: storetest.Schema(s.t), Version: "test", Log: s.log, Hooks: s.Faults.hooks(),
		CheapHashes: true, WriteTimeout: s.writeTimeout}
	if s.loops != nil {
		o.Clock = s.loops
	}
	app, err := server.New(context.Background(), o)
	if err != nil {
		s.t.Fatalf("start: %v", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ready, ended := make(chan struct{}), make(chan error, 1)
	go func() { ended <- app.Run(ctx, func() { close(ready) }) }()
	s.app, s.cancel, s.ended, s.running = app, cancel, ended, true
	s.reader.Store(s.openReader())
	s.base = "http://" + app.Addresses()[transport.ListenerMain]
	if a := app.Authority(); a != nil {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM([]byte(a.PEM))
		s.base, s.client.Transport.(*http.Transport).TLSClientConfig = a.URL, &tls.Config{RootCAs: roots, Time: s.Now}
	}
	s.sessions.Store(app.Sessions())
	select {
	case <-ready:
		servers.Store(s.base, s)
		servers.Store(s.Config.DataDir, s)
	case err := <-ended:
		s.running = false
		s.Signal()
		s.t.Fatalf("start: %v", err)
	}
}

// Signal asks the appliance to go down, as SIGTERM does, and returns at once. With a fake clock the sessions are drained
// only as the clock moves: see Pump.
func (s *Server) Signal() {
	s.closeReader()
	s.cancel()
}

// Stop takes the appliance down in good order and waits for the end. The files stay until the test is over.
func (s *Server) Stop() {
	s.t.Helper()
	s.Signal()
	s.running = false
	err := s.Ended()
	s.admin.client.CloseIdleConnections()
	if err != nil {
		s.t.Errorf("stop: %v", err)
	}
}

// Ended waits until the appliance is down and returns why. A fake clock moves only while sockets are left to drain,
// so a slow disk does not make the downtime longer.
func (s *Server) Ended() error {
	s.t.Helper()
	s.running = false
	s.closeReader()
	servers.CompareAndDelete(s.base, s)
	servers.CompareAndDelete(s.Config.DataDir, s)
	var err error
	s.Pump(0, "the end of the appliance", func(wait <-chan time.Time) bool {
		select {
		case err = <-s.ended:
			return true
		case <-wait:
		}
		if s.Clock != nil && len(s.sessions.Load().Sessions()) > 0 {
			s.Clock.Fake.Advance(100 * time.Millisecond)
		}
		return false
	})
	return err
}

// Restart stops the appliance and starts it again on the same files, on other ports.
func (s *Server) Restart() {
	s.t.Helper()
	if s.running {
		s.Stop()
	}
	s.client.CloseIdleConnections()
	s.start()
}

// pumpEvery is the pause of the test, in the system's time, between two steps of a fake clock.
const pumpEvery = 2 * time.Millisecond

// Pump calls done, which waits for something or for the channel, until it returns true, and moves the fake clock by step
// after each time that it returned false. It fails the test after Wait of the system's time.
func (s *Server) Pump(step time.Duration, what string, done func(wait <-chan time.Time) bool) {
	s.t.Helper()
	tick := time.NewTicker(pumpEvery)
	defer tick.Stop()
	for end := time.Now().Add(Wait); !done(tick.C); {
		if time.Now().After(end) {
			s.t.Fatalf("%s: did not come within %v", what, Wait)
		}
		if s.Clock != nil && step > 0 {
			s.Clock.Advance(step)
		}
	}
}

// URL is the base URL of the main listener.
func (s *Server) URL() string { return s.base }

// Client is an HTTP client for the main listener; agents made by Mint share it.
func (s *Server) Client() *http.Client { return s.client }

// DatabasePath is the path of the database file.
func (s *Server) DatabasePath() string {
	return filepath.Join(s.Config.DataDir, datadir.DatabaseFile)
}

// Appliance is the running appliance.
func (s *Server) Appliance() *server.Appliance { return s.app }

// ShortDir is a temporary directory whose path leaves room for a socket address.
func ShortDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "sb")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}
