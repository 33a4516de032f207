package server

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/rs/zerolog"

	"signalbox/appliance/access"
	"signalbox/appliance/audit"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/redact"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/ops/datadir"
	"signalbox/appliance/ops/doctor"
	"signalbox/appliance/ops/mastersecret"
	"signalbox/appliance/ops/pruning"
	"signalbox/appliance/refusal"
	"signalbox/store"
	"signalbox/transport"
	"signalbox/transport/console"
	"signalbox/transport/session"
)

// base is what every plane is built from. It knows no plane.
type base struct {
	cfg       *config.Config // of the start; what Reload may change is not read from here
	version   string
	schema    string // text of schema.sql
	start     time.Time
	first     FirstRun
	log       zerolog.Logger
	clock     *date.Clock
	hub       *wake.Hub
	registry  *prometheus.Registry // for transports, which register their own metrics
	master    access.SecretSet
	sealer    *secret.Sealer // of all that is stored under the master secret
	secrets   *mastersecret.Service
	db        *store.DB
	auditLog  *audit.Log
	redactor  *redact.Redactor
	sessions  *session.Group
	doors     *doors
	readiness *transport.Readiness
	notices   *doctor.Notices
	findings  *store.Findings
	pruning   *pruning.Gate
	swallowed *prometheus.CounterVec

	wentBack     string        // why the whole data directory is known to be from an earlier time; "" if it is not
	demo         *console.Demo // see Options
	command      string        // see Options
	machine      string        // see Options.MachineDigest
	cheapHashes  bool          // see Options
	writeTimeout time.Duration // see Options

	effect atomic.Pointer[config.Config] // cfg with what Reload has changed

	askedToStop bool // set by Run before the planes close, unless a failure ends it

	listenerURL  string // set by bind; see URL
	listenerAddr string // host:port, set with it
}

// newBase makes the part of a base that needs no closing; open makes the rest.
func newBase(o Options) *base {
	b := &base{
		cfg:       o.Config,
		version:   o.Version,
		schema:    o.Schema,
		start:     o.Clock.Now(),
		log:       o.Log,
		clock:     date.New(o.Clock),
		hub:       wake.New(),
		registry:  prometheus.NewRegistry(),
		findings:  store.NewFindings(filepath.Join(o.Config.DataDir, datadir.DatabaseFile)),
		swallowed: counter("z4j_swallowed_exceptions_total", "Failures that were not reported to their caller.", "module", "site"),

		demo:         o.Demo,
		machine:      o.MachineDigest,
		command:      o.Command,
		cheapHashes:  o.CheapHashes,
		writeTimeout: o.WriteTimeout,
	}
	if o.Restored {
		b.wentBack = "The server was started with --restored."
	}
	b.effect.Store(o.Config)
	b.readiness = transport.NewReadiness(b.checkDatabase)
	b.notices = b.newNotices()
	b.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), b.swallowed)
	b.registry.MustRegister(serverMetrics(o.Version, o.Config.DataDir)...)
	return b
}

// open opens the data and makes what all transports share. onFatal is called when the database is damaged, migrating
// while it is upgraded.
func (b *base) open(ctx context.Context, o Options, onFatal func(error), migrating func(store.Progress)) (err error) {
	if err := b.openData(ctx, o, onFatal, migrating); err != nil {
		return err
	}
	b.pruning, err = pruning.Open(b.cfg.DataDir)
	if err != nil {
		return err
	}
	if err := pruning.LoadDate(ctx, b.db, b.clock); err != nil {
		return err
	}
	b.pruning.Date = b.clock
	if date.Behind(b.clock) {
		b.start = b.clock.Now()
	}
	if b.sealer, err = secret.NewSealer(b.master.Current, b.master.Previous...); err != nil {
		return fmt.Errorf("key of stored secrets: %w", err)
	}
	b.auditLog = audit.New(b.master.AuditKeys())
	if err := errors.Join(b.checkSecret(ctx), b.checkAuditEnd(ctx)); err != nil {
		return err
	}
	if b.sessions, err = session.NewGroup(b.clock, b.logOf("session"), b.registry); err != nil {
		return err
	}
	if b.redactor, err = redact.New(b.cfg.Agent.RedactionExtraKeyPatterns); err != nil {
		return err
	}
	b.doors, err = newDoors(b)
	return err
}

// openData prepares the data directory, the master secret and the database.
func (b *base) openData(ctx context.Context, o Options, onFatal func(error), migrating func(store.Progress)) error {
	if !o.drilled { // a restore test holds no more than the backup beside it, and a share may refuse chmod
		if err := datadir.Prepare(b.cfg.DataDir, b.log); err != nil {
			return err
		}
		b.markPrivate()
	}
	if err := refuseUnfinishedRecovery(b.cfg.DataDir); err != nil {
		return err
	}
	if err := b.loadSecrets(); err != nil {
		return err
	}
	s := b.cfg.Store
	db, err := store.Open(ctx, store.Options{
		Path:    filepath.Join(b.cfg.DataDir, datadir.DatabaseFile),
		Schema:  o.Schema,
		Clock:   b.clock,
		Log:     b.logOf("store"),
		Readers: s.Readers,
		Limits: store.Limits{
			// The pause between two shared commits is no idleness: a checkpoint in each would write every page twice.
			IdleAfter:    2*time.Second + b.cfg.Agent.CommitDelay.Std(),
			Queue:        s.QueueMaxWrites,
			BatchCallers: s.BatchMaxWrites,
			BatchRows:    s.BatchMaxRows,
		},
		Hooks: o.Hooks,
		OnFatal: func(err error) {
			b.noteDamage(err)
			onFatal(err)
		},
		Migrating:  migrating,
		Registerer: b.registry,
	})
	if fault.Is(err, fault.Corrupt) {
		b.noteDamage(err)
	}
	if err != nil {
		return fmt.Errorf("open database: %w", err)
	}
	b.db = db
	damage := b.findings.Get(store.Damaged)
	if damage != nil {
		b.log.Error().Msg(doctor.Damaged(*damage).String())
	}
	// What a run that was killed has left. Only now is the directory ours.
	return errors.Join(datadir.RemoveAddresses(b.cfg.DataDir), datadir.RemoveTemporary(b.cfg.DataDir))
}

// configuredMaster has no current secret if that is in the data directory.
func configuredMaster(c *config.Config) (master access.SecretSet) {
	for _, p := range c.Secret.PreviousSecrets {
		master.Previous = append(master.Previous, secret.NewBytes([]byte(p.Reveal())))
	}
	if s := c.Secret.Secret; !s.IsZero() {
		master.Current = secret.NewBytes([]byte(s.Reveal()))
	}
	return master
}

// loadSecrets takes the master secret from the configuration, or from its file, which is made at the first start.
func (b *base) loadSecrets() error {
	if b.master = configuredMaster(b.cfg); !b.cfg.Secret.Secret.IsZero() {
		return nil
	}
	path := filepath.Join(b.cfg.DataDir, datadir.SecretFile)
	if err := datadir.CheckMasterFile(b.cfg.DataDir); err != nil {
		return fmt.Errorf("master secret: %w", err)
	}
	text, minted, err := datadir.EnsureSecret(path, secret.NewToken)
	if err != nil {
		return fmt.Errorf("master secret: %w", err)
	}
	if minted {
		b.log.Info().Str("file", path).Msg("master secret created; losing it invalidates every agent's credentials")
	}
	b.master.Current = secret.NewBytes([]byte(text.Reveal()))
	return nil
}

func (b *base) daysAgo(days int) time.Time {
	const longest = 100_000 // a Duration overflows after 292 years
	return date.Cutoff(b.clock, time.Duration(min(days, longest))*24*time.Hour)
}

func (b *base) checkDatabase(ctx context.Context) error {
	if err := b.db.Trouble(); err != nil { // it can be read and not written: a full disk
		return err
	}
	return b.db.View(ctx, func(store.Reader) error { return nil })
}

func (b *base) logOf(part string) zerolog.Logger { return b.log.With().Str("part", part).Logger() }

// trouble takes a failure that its caller was not told of.
func (b *base) trouble(op string, err error) {
	b.swallowed.WithLabelValues("agent", op).Inc()
	b.log.Warn().Str("part", "agent").Err(err).Str("op", op).Msg("minor write failed")
}

// newRefusalBook makes the book of one kind of peer. Refused peers come again and again, so it logs each cause once per window
// and address. Only a recognized credential gets a line of its own: anybody can make up ids.
func (b *base) newRefusalBook(part, kind string) *refusal.Book {
	window := transport.NewRefusalWindow(b.clock, transport.RefusalRowWindow)
	return refusal.NewBook(b.clock, func(r refusal.Refusal) {
		key := r.Remote
		if r.Name != "" {
			key += " " + r.Peer.String()
		}
		if _, first := window.Claim(r.Cause, key); !first {
			return
		}
		line := b.log.Warn().Str("part", part)
		if r.Peer != uuid.Nil {
			line = line.Stringer(kind, r.Peer)
		}
		if r.Name != "" {
			line = line.Str("name", r.Name)
		}
		line.Str("cause", r.Cause).Str("transport", r.Transport).Str("peer", r.Remote).Str("remedy", r.Remedy).
			Msg(kind + " refused: " + r.Why)
	})
}

// lazyLane is for reports that mostly repeat the last one. Without a commit delay, each is stored at once.
func (b *base) lazyLane() store.Lane {
	if b.cfg.Agent.CommitDelay > 0 {
		return b.db.Lazy()
	}
	return b.db
}
