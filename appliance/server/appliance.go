// Package server is the composition root: it builds every part of Signalbox from a configuration, joins them, and
// takes them up and down in order. No rule of any plane lives here.
package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"signalbox/appliance/condition"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/background"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/ops/logging"
	"signalbox/store"
	"signalbox/transport"
	"signalbox/transport/console"
)

// Options are what an appliance is built from. Config and Schema are required.
type Options struct {
	Config   *config.Config
	Schema   string         // text of schema.sql
	Version  string         // of this program
	Log      zerolog.Logger // the zero value is silent
	LogLevel *logging.Level // moved by Reload; nil when nothing is to be moved
	Clock    clock.Clock    // nil: the system's
	Getenv   func(string) string
	Hooks    store.Hooks // failpoints of tests
	// Restored says that the whole data directory was put back, which leaves no trace to notice.
	Restored bool
	// Demo makes a throw-away server, which says so on every page and gives no advice on keeping its data. Nil otherwise.
	Demo *console.Demo
	// Command stands for "signalbox" in the command lines that a rehearsal's console shows.
	Command string
	// MachineDigest is archive.MachineDigest. Without it, as in tests, daemons on this host can stand for other machines.
	MachineDigest string
	// CheapHashes is for tests that sign people in and are about something else.
	CheapHashes bool
	// WriteTimeout is for tests that wait for it; see transport.Front.
	WriteTimeout time.Duration

	drilled bool // a backup is started to see that it can be: it binds nothing and tells nobody
}

// FirstRun says what New made because it was not there.
type FirstRun struct {
	Project  string      // slug of the first project; "" when there was one
	AdminKey secret.Text // the first admin API key; empty when there was a key
}

// Appliance is one Signalbox. New builds it, Run serves until its context ends, Close frees what is left; Close may be
// called at any time and more than once.
type Appliance struct {
	*base
	services services
	planes   []plane
	group    *background.Group

	metricsHandler *transport.MetricsHandler
	server         *transport.Server
	manager        *transport.ServiceManager
	logLevel       *logging.Level

	reload sync.Mutex
	once   sync.Once
	closed error
}

// New builds everything and binds the listeners, but serves nothing yet: a port in use, a broken database or a secret
// that others can read is an error here. What was opened is closed again on error.
func New(ctx context.Context, o Options) (*Appliance, error) {
	return newWith(ctx, o, planes())
}

func newWith(ctx context.Context, o Options, builders []builder) (*Appliance, error) {
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	if o.Getenv == nil {
		o.Getenv = func(string) string { return "" }
	}
	if !o.drilled && (o.Config.Rehearsal() || config.IsRehearsal(o.Config.DataDir)) {
		o.Config = o.Config.ForRehearsal()
		if err := beginRehearsal(o.Config.DataDir); err != nil {
			return nil, err
		}
	}
	a := &Appliance{
		base:     newBase(o),
		group:    background.NewGroup(o.Clock),
		manager:  transport.NewServiceManager(o.Getenv, os.Getpid()),
		logLevel: o.LogLevel,
	}
	if err := a.build(ctx, o, builders); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}

func (a *Appliance) build(ctx context.Context, o Options, builders []builder) error {
	waiting := &standIn{base: a.base, extend: ExtendStart(a.manager, a.log)}
	defer waiting.leave()
	onFatal, migrating := a.databaseFailed, waiting.migrating
	if o.drilled {
		onFatal, migrating = a.group.Fail, nil
	}
	if err := a.open(ctx, o, onFatal, migrating); err != nil {
		return err
	}
	for _, build := range builders {
		p, err := build(ctx, a.base, &a.services)
		if a.cfg.Rehearsal() {
			p = p.inRehearsal()
		}
		a.planes = append(a.planes, p)
		if err != nil {
			return err
		}
		for _, c := range p.metrics {
			if err := a.registry.Register(c); err != nil {
				return fmt.Errorf("register metrics: %w", err)
			}
		}
	}
	for _, p := range slices.Backward(a.planes) {
		if p.prepare != nil {
			if err := p.prepare(ctx); err != nil {
				return err
			}
		}
	}
	if o.drilled {
		return nil
	}
	waiting.leave()
	return a.bind()
}

// databaseFailed ends the appliance after its database or the disk has failed, and sends the alert: nothing else will.
func (a *Appliance) databaseFailed(err error) {
	switch n := a.services.notifications; {
	case n == nil:
	case store.DiskFailed(err):
		n.service.Direct(condition.Database, "The server stops: its disk has failed or is disconnected. Reconnect or repair the disk, "+
			"start the server and run `signalbox db check`.")
	default:
		n.service.Direct(condition.Damage, "The server stops. Check the disk and run `signalbox db check`. Restore a backup only if that finds damage.")
	}
	a.group.Fail(err)
}

// FirstRun returns what this start made.
func (a *Appliance) FirstRun() FirstRun { return a.first }
