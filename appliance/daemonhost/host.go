// Package daemonhost is the composition root of an archive daemon: it builds the engine, the workers, the
// backend and the connection to control from a configuration, runs them, and takes them down in order.
package daemonhost

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/rs/zerolog"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/backend/plain"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/daemon/backups"
	"signalbox/appliance/archive/daemon/scrub"
	"signalbox/appliance/archive/daemon/work"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/archive/files/verify"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/date"
	"signalbox/store"
	"signalbox/transport/archiveclient"
	"signalbox/transport/rsync"
)

// DatabaseFile is the daemon's database, in its data directory.
const DatabaseFile = "daemon.db"

// Options are what a host is built from. Config is required.
type Options struct {
	Config  *daemonconfig.Config
	Version string
	Log     zerolog.Logger
	Clock   clock.Clock // nil: the system's
	// Migrating is store.Options.Migrating of the daemon's database.
	Migrating func(store.Progress)

	// Dialer, Store and Hooks are for tests.
	Dialer daemon.Dialer // nil: a WebSocket to Config.Control
	Hooks  daemon.Hooks
	Store  store.Hooks
	// Files gives the hook of a root, or of a shared outbox by its marker; nil: none has one.
	Files func(root string) beneath.Hook
	// Reached is called at the named points of the work on files.
	Reached func(point string)
	// QuietWith replaces the clock of the backend, which waits for content to rest and for a torrent client; nil: Clock.
	QuietWith clock.Clock
}

// Host is one daemon. Close frees what is open and may be called more than once.
type Host struct {
	o     Options
	log   zerolog.Logger
	date  *date.Clock // also in o.Clock
	db    *store.DB
	rsync *rsync.Client
	fatal chan error

	diskDoubt  chan struct{}      // has the disks checked now
	diskChecks chan chan struct{} // the same; the channel is closed afterwards, unless a disk is back
	newRoots   chan struct{}      // the destination has roots that the engine lacks
	creating   sync.Mutex         // a root in the destination

	// What follows is built anew when a disk is back. The status socket reads it under rebuilding.
	rebuilding sync.RWMutex
	roots      *roots
	others     []*beneath.Root
	engine     *daemon.Daemon
	content    *content
	scrubs     *scrub.Scrubber
	backups    *backups.Service
	driver     driver // nil without a torrent client
	streams    *streams
	// dialer outlives the engines, and with it the token and the CA; nil with Options.Dialer.
	dialer *archiveclient.Dialer
}

// New opens the database and the roots and builds the daemon; nothing runs yet and control is not called.
func New(ctx context.Context, o Options) (*Host, error) {
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	h := &Host{o: o, log: o.Log, rsync: newRsync(o.Config), fatal: make(chan error, 1), diskDoubt: make(chan struct{}, 1)}
	h.newRoots, h.diskChecks = make(chan struct{}, 1), make(chan chan struct{})
	if o.QuietWith == nil {
		h.o.QuietWith = o.Clock // file times come from the machine's clock, right or wrong
	}
	h.date = date.New(o.Clock)
	h.o.Clock = h.date
	if err := h.open(ctx); err != nil {
		return nil, errors.Join(err, h.Close())
	}
	return h, nil
}

func (h *Host) open(ctx context.Context) error {
	c := h.o.Config
	if err := os.MkdirAll(c.DataDir, 0o700); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	id, err := uuid.Parse(c.ClientID)
	if err != nil {
		return fmt.Errorf("client_id: %w", err)
	}
	h.loadDate()
	h.db, err = daemon.OpenDatabase(ctx, id, store.Options{Path: filepath.Join(c.DataDir, DatabaseFile), Clock: h.o.Clock,
		Log: h.log.With().Str("part", "store").Logger(), Hooks: h.o.Store, OnFatal: h.fail, Migrating: h.o.Migrating})
	if err != nil {
		return fmt.Errorf("open database: %w", err)
	}
	if h.o.Dialer == nil {
		if h.dialer, err = newDialer(c); err != nil {
			return err
		}
	}
	return h.build(ctx, false)
}

// build opens the roots and makes all that works on them. again says that a disk is back.
func (h *Host) build(ctx context.Context, again bool) (err error) {
	c := h.o.Config
	if h.roots, err = openRoots(c, h.o.Files, again); err != nil {
		return err
	}
	defer h.roots.pin()()
	if h.content, err = h.openContent(ctx); err != nil {
		return err
	}
	capabilities, err := h.capabilities(ctx, h.content.capabilities)
	if err != nil {
		return err
	}
	publish, err := publishing(c.Publish)
	if err != nil {
		return err
	}
	dialer := h.o.Dialer
	if dialer == nil {
		dialer = h.dialer
	}
	if h.streams, err = h.newStreams(uuid.MustParse(c.ClientID)); err != nil {
		return err
	}
	h.scrubs = h.scrubber(h.content.Backend)
	h.backups = h.newBackups()
	list, shares := h.roots.engineRoots()
	var createRoot func(*pb.RootRequest) error
	if c.Destination != "" {
		createRoot = h.createRoot
	}
	h.engine, err = daemon.New(ctx, daemon.Options{Name: c.Name, Software: "signalbox/" + h.o.Version, Role: roles[c.Role], Capabilities: capabilities,
		Store: h.db, Dialer: dialer, Steps: diskSteps{h.worker(h.content.Backend, publish), h}, Inventory: h.content.inventory, Scrubs: h.scrubs, Roots: list,
		Backups: h.backups,
		Routes:  h.routeKinds(list, shares), Devices: h.roots.devices, CreateRoot: createRoot, CheckDisks: h.awaitDiskCheck,
		Workers: daemon.Workers{TransfersPerRoot: c.Work.TransfersPerRoot, VerifiesPerRoot: c.Work.VerifiesPerRoot}, Clock: h.o.Clock,
		CannotStart: h.cannotStart, Client: h.content.client, Publishing: publish, Notify: h.notice, Hooks: h.o.Hooks})
	// A user waits for the end of a backup that is restarted at a new path, which the server last knew as away.
	if _, isOfBackup := DirectoryOf(c); err == nil && (again || isOfBackup || h.roots.absent != nil) {
		h.engine.ReportDisks(h.roots.absent)
	}
	return err
}

func (h *Host) hashCache() hashcache.Cache { return h.roots.devices.Cache(daemon.HashCache(h.db)) }

func newDialer(c *daemonconfig.Config) (*archiveclient.Dialer, error) {
	return archiveclient.New(archiveclient.Options{URL: c.Control, AllowPlain: c.AllowPlain, TokenFile: c.TokenFile, ClientID: c.ClientID, CAFile: c.TLS.CAFile,
		PinSHA256: c.TLS.CertificateSHA256, ServerName: c.TLS.ServerName})
}

var roles = map[string]pb.ClientRole{
	"source":            pb.ClientRole_CLIENT_ROLE_SOURCE,
	"target":            pb.ClientRole_CLIENT_ROLE_TARGET,
	"source_and_target": pb.ClientRole_CLIENT_ROLE_SOURCE_AND_TARGET,
}

// backend makes the directory backend.
func (h *Host) backend() (*plain.Backend, error) {
	c := h.o.Config
	mode, err := bits("backend.library_mode", c.Backend.LibraryMode)
	if err != nil {
		return nil, err
	}
	depth := c.Backend.SearchDepth
	if depth == 0 {
		depth = -1 // only the root itself
	}
	o := plain.Options{MayBeEmpty: c.Destination != "", Cache: h.hashCache(), Clock: h.o.QuietWith, QuietTime: c.Backend.QuietTime.Std(), LibraryMode: uint32(mode),
		SearchDepth: depth, CheckOpenFiles: c.Backend.CheckOpenFiles, Verify: verify.Options{BytesPerSecond: c.Work.ReadRate.Bytes()}}
	for _, r := range h.roots.list {
		if r.Kind == daemonconfig.Content {
			o.Roots = append(o.Roots, plain.Root{ID: r.ID, Dir: r.dir})
		}
	}
	for _, d := range []struct {
		key, path string
		to        **beneath.Root
	}{{"backend.metainfo_dir", c.Backend.MetainfoDir, &o.Metainfo}, {"backend.library_dir", c.Backend.LibraryDir, &o.Library}} {
		if d.path == "" {
			continue
		}
		dir, err := beneath.Open(d.path, beneath.Options{})
		if err != nil && h.roots.absent == nil { // or else it may be on the disk that is away
			return nil, fmt.Errorf("%s (%s): %w", d.key, d.path, err)
		}
		dir = orAbsent(d.path, dir, err)
		h.others = append(h.others, dir)
		*d.to = dir
	}
	return plain.New(o)
}

// worker makes what does the steps.
func (h *Host) worker(content backend.Backend, p *pb.Publishing) *work.Worker {
	c := h.o.Config
	o := publishOptions(p)
	rate := cmp.Or(c.Work.WriteRate.Bytes(), c.Work.ReadRate.Bytes())
	return work.New(work.Options{Name: c.Name, Carriers: h.carriers(), Roots: h.roots, Backend: content, Clock: h.o.Clock, Cache: h.hashCache(),
		Read: copyfile.NewBucket(h.o.Clock, c.Work.ReadRate.Bytes()), ReadRate: c.Work.ReadRate.Bytes(), Write: copyfile.NewBucket(h.o.Clock, rate),
		FileMode: o.FileMode, DirMode: o.DirMode, Group: o.Group, StartsWhole: c.Backend.LibraryDir != "", Reached: h.o.Reached,
		Committed: h.scrubs.Committed, Readings: h.scrubs, Evicting: h.backups.Evict})
}

// bits reads octal permission bits; 0 for daemonconfig.KeepMode.
func bits(key, text string) (fs.FileMode, error) {
	if text == daemonconfig.KeepMode {
		return 0, nil
	}
	n, err := strconv.ParseUint(text, 8, 32)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", key, err)
	}
	return fs.FileMode(n), nil
}

// groupID finds a group by name or number; -1 for none.
func groupID(group string) (int, error) {
	if group == "" {
		return -1, nil
	}
	if n, err := strconv.Atoi(group); err == nil && n >= 0 {
		return n, nil
	}
	g, err := user.LookupGroup(group)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(g.Gid)
}

// capabilities adds what the roots can do, as measured, to what the backend brings. Nothing is announced that is not there.
func (h *Host) capabilities(ctx context.Context, list []string) ([]string, error) {
	sparse := true
	var hard, clone, splitPool bool
	earlier, measured := readMeasurements(h.o.Config.DataDir), measurements{}
	for _, r := range h.roots.list {
		r.dir.Recall(earlier[r.Path])
		m, err := r.dir.Probe(ctx)
		if r.dir.IsAbsent() { // what its disk could do still holds for the jobs that wait for it
			if m, err = earlier[r.Path], nil; m == nil {
				continue
			}
		}
		if beneath.CodeOf(err) == beneath.NoSpace {
			h.log.Warn().Err(err).Str("root", r.ID).Msg("root is full: it cannot be used until some space is free")
			continue
		}
		if mayStayReadOnly(h.o.Config, r, err) {
			h.log.Warn().Err(err).Str("root", r.ID).Msg("root is read-only: content can be copied from it, but not evicted or received")
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("root %s (%s): %w", r.ID, r.Path, err)
		}
		sparse = sparse && m.Profile.GetSupportsSparse()
		hard = hard || m.Profile.GetSupportsHardlink()
		clone = clone || m.Profile.GetSupportsReflink()
		splitPool = splitPool || r.Kind == daemonconfig.Content && r.dir.SplitsRenames()
		measured[r.Path] = m
	}
	if err := measured.save(h.o.Config.DataDir); err != nil {
		h.log.Warn().Err(err).Msg("the measurements of the roots were not saved")
	}
	for name, there := range map[string]bool{archive.CapSparse: sparse, archive.CapHardlink: hard, archive.CapReflink: clone,
		archive.CapPartfileExplode: true, archive.CapSplitPool: splitPool, archive.CapStartsWhole: h.o.Config.Backend.LibraryDir != "",
		archive.CapEviction: h.o.Config.Role != "target", archive.CapRestore: h.o.Config.Role != "target"} {
		if there {
			list = append(list, name)
		}
	}
	return list, nil
}

// fail ends the run: the database can no longer be trusted.
func (h *Host) fail(err error) {
	select {
	case h.fatal <- err:
	default:
	}
}

// Run serves until ctx ends; ready is called once the daemon works. An error is what ended it early.
func (h *Host) Run(ctx context.Context, ready func()) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	status, err := serveStatus(filepath.Join(h.o.Config.DataDir, SocketFile), h.readStatus, func() { cancel(nil) })
	if err != nil {
		return err
	}
	defer status.close()
	if err := h.db.Started(); err != nil {
		return err
	}
	if !date.Behind(h.date) {
		if _, err := h.db.PruneSnapshots(ctx, time.Time{}); err != nil {
			h.log.Warn().Err(err).Msg("snapshots of earlier upgrades were not removed")
		}
	}
	go func() {
		select {
		case err := <-h.fatal:
			cancel(err)
		case <-ctx.Done():
		}
	}()
	var keeper sync.WaitGroup
	defer keeper.Wait()
	defer cancel(nil)
	keeper.Go(func() { h.db.KeepSpace(ctx, nil) })
	keeper.Go(func() { h.keepDate(ctx) })
	if ready != nil {
		ready()
	}
	err = h.runEngines(ctx)
	if cause := context.Cause(ctx); err == nil && cause != nil && !errors.Is(cause, context.Canceled) {
		err = cause
	}
	if err != nil && !errors.Is(err, context.Canceled) && h.dialer != nil {
		if err := h.dialer.ReportFailure(context.WithoutCancel(ctx)); err != nil {
			h.log.Warn().Err(err).Msg("the server could not be told that the daemon has failed")
		}
	}
	return err
}

// runEngines runs the engine, and a new one each time that a disk is back.
func (h *Host) runEngines(ctx context.Context) error {
	for {
		back, err := h.runEngine(ctx)
		if err != nil || !back || ctx.Err() != nil {
			return err
		}
		h.log.Info().Msg("a disk is back, or the roots have changed")
		if err := h.rebuild(context.WithoutCancel(ctx)); err != nil {
			return err
		}
	}
}

const rebuildAttempts = 3

// rebuild tries again after a failure: a disk that dropped while it was being opened is simply away for the next attempt.
func (h *Host) rebuild(ctx context.Context) error {
	h.rebuilding.Lock()
	defer h.rebuilding.Unlock()
	for attempt := 1; ; attempt++ {
		h.dismantle()
		err := h.build(ctx, true)
		if err == nil || attempt == rebuildAttempts {
			return err
		}
		h.log.Warn().Err(err).Msg("the roots could not be opened; trying again")
	}
}

func (h *Host) runEngine(ctx context.Context) (diskBack bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		diskBack = h.watchDisks(ctx)
		cancel()
	})
	err = h.engine.Run(ctx)
	cancel()
	watcher.Wait()
	h.streams.close()
	return diskBack, err
}

// Close frees everything. It must not be called while Run runs.
func (h *Host) Close() (err error) {
	h.rebuilding.Lock()
	defer h.rebuilding.Unlock()
	h.dismantle()
	if h.db != nil {
		err = h.db.Close()
		h.db = nil
	}
	h.rsync.Close()
	return err
}

// dismantle frees what build has made.
func (h *Host) dismantle() {
	if h.streams != nil {
		h.streams.close()
	}
	if h.roots != nil {
		h.roots.close()
		h.roots = nil
	}
	if h.driver != nil {
		h.driver.Close()
		h.driver = nil
	}
	for _, r := range h.others {
		_ = r.Close()
	}
	h.others = nil
}

// refused logs a torrent file that the backend does not use.
func (h *Host) refused(err error) { h.log.Warn().Err(err).Msg("torrent file is not used") }

// notice logs what the engine tells.
func (h *Host) notice(n daemon.Notice) {
	level := zerolog.InfoLevel
	switch n.What {
	case daemon.WhatDisconnected, daemon.WhatCommand, daemon.WhatCleanup, daemon.WhatInventory, daemon.WhatProtocol, daemon.WhatStepFailed,
		daemon.WhatWayBroke:
		level = zerolog.WarnLevel
	case daemon.WhatRefused, daemon.WhatMismatch, daemon.WhatConflict, daemon.WhatHeld, daemon.WhatStore:
		level = zerolog.ErrorLevel
	}
	e := h.log.WithLevel(level)
	if n.Job != uuid.Nil {
		e = e.Stringer("job", n.Job)
	}
	if n.Step != 0 {
		e = e.Str("step", n.Step.String())
	}
	if n.Command != uuid.Nil {
		e = e.Stringer("command", n.Command)
	}
	if n.Code != 0 {
		e = e.Str("code", n.Code.String())
	}
	if n.Generation != 0 {
		e = e.Uint64("generation", n.Generation)
	}
	e.Err(n.Err).Msg(n.What)
}
