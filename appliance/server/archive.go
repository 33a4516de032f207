package server

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/google/uuid"
	"github.com/rs/zerolog"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	folders "signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/invite"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/archive/control/preflight"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/fsync"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/ops/datadir"
	"signalbox/appliance/refusal"
	"signalbox/store"
	"signalbox/transport"
	"signalbox/transport/archiveconn"
	"signalbox/transport/archiverelay"
)

// DaemonTokenFile holds the token of daemons in the data directory, when none is configured.
const DaemonTokenFile = "daemon.token"

// markPrivate keeps the data directory out of folder backups, before it has a secret. The server's own backups are made to be copied.
// A failure does not stop the start, which must succeed on a full disk.
func (b *base) markPrivate() {
	dir, _ := filepath.Abs(b.cfg.DataDir)
	backups, _ := filepath.Abs(b.cfg.BackupDir())
	below, _ := filepath.Rel(dir, backups)
	except, _, _ := strings.Cut(below, "/") // ".." and "." name no entry
	file := filepath.Join(dir, archive.PrivateMark)
	if was, err := input.ReadBytes(file, pathrule.MaxComponent); err == nil && string(was) == except {
		return
	}
	if err := fsync.Replace(file, []byte(except)); err != nil {
		b.log.Warn().Err(err).Msg("the data directory is not marked as private, so a folder backup may copy its secrets")
	}
}

// archiveControl is the plane of archive daemons. Its services are nil when it is turned off.
type archiveControl struct {
	*base
	metrics *archiveMetrics
	refused *refusal.Book
	token   secret.Text // of daemons

	invitations *invite.Service

	daemons   *registry.Registry
	commands  *command.Queue
	inventory *inventory.Inventory
	copies    *copies.Service
	routes    *route.Routes
	preflight *preflight.Preflight
	jobs      *job.Engine
	batches   *batch.Queue
	policies  *policy.Service
	backups   *folders.Service
}

func buildArchive(ctx context.Context, b *base, s *services) (plane, error) {
	p := &archiveControl{
		base:    b,
		refused: b.newRefusalBook("archive", "daemon"),
	}
	s.archive = p
	if !b.cfg.Archive.Enabled {
		return plane{}, nil
	}
	log := b.logOf("archive")
	p.metrics = newArchiveMetrics(b.registry, log)
	if err := p.buildRegistry(); err != nil {
		return plane{}, err
	}
	p.buildServices(log, s.ownership.Replaced)
	p.buildQueue()
	p.handleCommands()
	p.daemons.SetHooks(registry.Hooks{
		OnRegister: p.onRegister,
		OnDiskBack: p.diskBack,
		OnOffline:  []func(*store.Tx, int64) error{p.inventory.OnOffline, p.routes.OnOffline, p.jobs.OnOffline},
		OnForget:   []func(*store.Tx, int64) error{p.inventory.OnForget, p.copies.OnForget, p.routes.OnForget},
	})
	// Each takes up what the last run left.
	for _, start := range []func(context.Context) error{p.daemons.Start, p.inventory.Start, p.copies.Start, p.preflight.Start} {
		if err := start(ctx); err != nil {
			return plane{}, fmt.Errorf("archive plane: %w", err)
		}
	}
	conn := archiveconn.New(p.sessions, archiveconn.Services{
		Registry:  p.daemons,
		Commands:  p.commands,
		Jobs:      p.jobs,
		Inventory: p.inventory,
		Copies:    p.copies,
		Routes:    p.routes,
		Backups:   p.backups,
		Hub:       p.hub,
		Clock:     p.clock,
		Log:       log,
		Metrics:   p.metrics.conn,
		Refused:   p.refused,
	})
	relay := archiverelay.New(p.sessions, archiverelay.Services{
		Authentic: p.daemons.Authentic,
		Side:      p.routes.RelaySide,
		Clock:     p.clock,
		Metrics:   b.registry,
	})
	join := p.buildJoin(s.certificates)
	return plane{
		routes: func(r router) {
			daemons := r.behind(b.doors.agents, transport.WriteError)
			conn.Routes(daemons)
			relay.Routes(daemons)
			join.Routes(daemons)
		},
		metrics: p.metrics.collectors(),
		runners: []runner{
			{"daemon liveness", p.daemons.Run},
			{"daemon commands", p.commands.Run},
			{"daemon inventory", p.inventory.Run},
			{"copies", p.copies.Run},
			{"absent copies", p.copies.RunTraces},
			{"folder comparisons", p.copies.RunComparisons},
			{"regular listings", p.copies.RunListings},
			{"preflights", p.offClock(p.preflight.Run)},
			{"archive jobs", p.jobs.Run},
			{"archive queue", s.ownership.While(p.batches.Run)},
			{"archive policies", s.ownership.While(p.policies.Run)},
			{"folder backups", s.ownership.While(p.backups.Run)},
		},
		workers: []worker{
			{"inventory retention", retentionEvery, p.pruning.Guard(p.inventory.Prune)},
			{"storage history", retentionEvery, p.inventory.AskForStorage},
			{"overdue scrubs", retentionEvery, p.copies.OrderOverdue},
			{"preview retention", retentionEvery, p.pruning.Guard(p.preflight.Prune)},
			{"batch retention", retentionEvery, p.pruning.Guard(p.batches.Prune)},
			{"comparison retention", retentionEvery, p.pruning.Guard(p.copies.Prune)},
			{"restore retention", retentionEvery, p.pruning.Guard(p.backups.Prune)},
			{"policy item retention", retentionEvery, p.pruning.Guard(p.policies.Prune)},
			{"daemon command retention", retentionEvery, p.pruning.Guard(p.pruneCommands)},
		},
	}, nil
}

func (p *archiveControl) buildRegistry() error {
	c := p.cfg.Archive
	epoch, err := uuid.Parse(p.db.Epoch())
	if err != nil {
		return fmt.Errorf("epoch of the database: %w", err)
	}
	tokens, err := p.daemonTokens()
	if err != nil {
		return err
	}
	p.daemons = registry.New(p.db, registry.Options{
		Tokens:      tokens,
		Lazy:        p.lazyLane(),
		ServerID:    uuid.New(),
		ServerEpoch: epoch,
		Clock:       p.clock,
		Hub:         p.hub,
		Observer:    p.metrics.conn,
		Listener:    p.localListener(),
		Refused:     p.refused,
		Limits: &pb.Limits{
			MaxEnvelopeBytes:     uint32(c.MaxEnvelopeSize.Bytes()),
			MaxChunkEntries:      uint32(c.MaxChunkEntries),
			MaxOutboundEnvelopes: uint32(c.MaxOutboundEnvelopes),
			MaxOutboundBytes:     uint32(c.MaxOutboundSize.Bytes()),
			MaxActiveCursors:     uint32(c.MaxActiveJobs),
		},
		Liveness: registry.Liveness{
			HeartbeatInterval:    c.HeartbeatInterval.Std(),
			OfflineThreshold:     c.OfflineThreshold.Std(),
			StableReset:          c.StableReset.Std(),
			ReconnectInitial:     c.ReconnectInitial.Std(),
			ReconnectCap:         c.ReconnectCap.Std(),
			CommandRetry:         c.CommandRetry.Std(),
			CommandAttempts:      uint32(c.CommandAttempts),
			RegistrationDeadline: c.RegistrationDeadline.Std(),
		},
	})
	p.metrics.conn.WatchRegistered(p.daemons.AttachedCount)
	return nil
}

// buildServices makes the parts above the registry, lowest first. A part calls a higher one through a closure, because that
// one is not there yet.
func (p *archiveControl) buildServices(log zerolog.Logger, replaced func() bool) {
	p.commands = command.NewQueue(p.db, p.daemons, command.Options{
		Clock:    p.clock,
		Hub:      p.hub,
		Observer: p.metrics.conn,
	})
	p.inventory = inventory.New(p.db, inventory.Options{
		Commands: p.commands,
		Clock:    p.clock,
		Hub:      p.hub,
		Observer: p.metrics,
		Upkeep:   p.db.Upkeep(),
		Fence:    p.daemons.Fence,
		OnRoutes: func(tx *store.Tx, link archive.Link, requestNo int64, list []*pb.RouteSnapshot) error {
			return p.routes.OnRoutes(tx, link, requestNo, list)
		},
		OnListed: p.onListed,
		OnAbsent: p.onAbsent,
		Absences: absences{p},
	})
	p.buildCopies(log)
	p.routes = route.NewRoutes(p.db, route.Options{
		Commands: p.commands,
		Hub:      p.hub,
		Fence:    p.daemons.Fence,
		Ask:      p.askForRoutes,
		OnChange: func(tx *store.Tx, routeNo int64, _ bool) error {
			p.batches.Changed(tx)
			return p.jobs.OnRoute(tx, routeNo)
		},
		Alert: p.alertQuarantine,
	})
	p.preflight = preflight.New(p.db, preflight.Options{
		Inventory: p.inventory,
		Routes:    p.routes,
		Hub:       p.hub,
		Upkeep:    p.db.Upkeep(),
		Trouble:   func(err error) { p.metrics.Trouble("preview", err) },
	})
	p.jobs = job.New(job.Parts{
		Store:     p.db,
		Commands:  p.commands,
		Daemons:   p.daemons,
		Audit:     p.auditLog,
		Hub:       p.hub,
		Preflight: p.preflight,
		Routes:    p.routes,

		OnAlert: func(id uuid.UUID, kind archive.AlertKind) {
			log.Warn().Stringer("job", id).Str("next", "signalbox jobs explain "+id.String()).Msg(condition.Named(string(kind)).Title)
		},
		OnEvidence: p.copies.OnEvidence,
		OnFailure:  p.copies.OnFailure,
		Hold:       policy.Hold,
		MayPurge: func(ctx context.Context, jobNo int64) (*pb.ErrorDetail, error) {
			return p.policies.MayPurge(ctx, jobNo)
		},

		Clock:        p.clock,
		Observer:     p.metrics,
		CommandRetry: p.cfg.Archive.CommandRetry.Std(),
		Replaced:     replaced,
	})
}

// askForRoutes asks a daemon which routes it has, and returns the number of the request.
func (p *archiveControl) askForRoutes(tx *store.Tx, daemon archive.DaemonRef) (int64, error) {
	r, err := p.inventory.Ask(tx, daemon, &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_ROUTES},
		pb.InventoryPurpose_INVENTORY_PURPOSE_RECONCILIATION)
	return r.No, err
}

// alertQuarantine raises the alert about a daemon's routes, or clears it when there is no detail.
func (p *archiveControl) alertQuarantine(tx *store.Tx, daemonNo int64, detail string) error {
	if detail == "" {
		return p.daemons.ClearAlert(tx, archive.AlertRouteQuarantine, daemonNo, 0)
	}
	return p.daemons.RaiseAlert(tx, archive.AlertRouteQuarantine, daemonNo, 0, detail)
}

// daemonTokens takes the token from the configuration, or from its file, which is made at the first start.
func (p *archiveControl) daemonTokens() ([]registry.Digest, error) {
	c := p.cfg.Archive
	token := c.Token.Reveal()
	if c.Token.IsZero() {
		text, minted, err := datadir.EnsureSecret(filepath.Join(p.cfg.DataDir, DaemonTokenFile), secret.NewToken)
		if err != nil {
			return nil, fmt.Errorf("token of daemons: %w", err)
		}
		if minted {
			p.log.Info().Str("file", filepath.Join(p.cfg.DataDir, DaemonTokenFile)).Msg("created the token for archive daemons; each " +
				"daemon needs a copy")
		}
		token = text.Reveal()
	}
	p.token = secret.NewText(token)
	tokens := []registry.Digest{registry.DigestOf([]byte(token))}
	for _, t := range c.PreviousTokens {
		tokens = append(tokens, registry.DigestOf([]byte(t.Reveal())))
	}
	return tokens, nil
}

// handleCommands tells the queue which part handles each kind of command.
func (p *archiveControl) handleCommands() {
	for _, kind := range job.Kinds() {
		p.commands.Handle(kind, p.jobs)
	}
	p.commands.Handle(archive.InventoryQuery, p.inventory)
	p.commands.Handle(archive.ScrubCopies, p.copies)
	for _, kind := range []command.Kind{archive.CreateRoute, archive.UpdateRoute, archive.RemoveRoute} {
		p.commands.Handle(kind, p.routes)
	}
}

// onRegister tells the parts of a daemon that registers, in the registry's transaction.
func (p *archiveControl) onRegister(tx *store.Tx, link archive.Link, cursors []*pb.JobCursor, found registry.Rollback) ([]*pb.JobCursor, error) {
	if err := p.inventory.OnRegister(tx, link); err != nil {
		return nil, err
	}
	came := route.Same
	switch {
	case found.NewEpoch:
		came = route.NewDatabase
	case found.Daemon || found.Control:
		came = route.OldCopy
	}
	if err := p.routes.OnRegister(tx, link, came); err != nil {
		return nil, err
	}
	if found.Daemon || found.NewEpoch {
		onlyBackups, err := copies.ServesOnlyBackups(tx, link.Daemon.No)
		if err != nil {
			return nil, err
		}
		if err := p.inventory.Reread(tx, link.Daemon, !onlyBackups); err != nil {
			return nil, err
		}
	}
	return p.jobs.OnRegister(tx, link, cursors, found)
}

// diskBack has the daemon listed again, and its queued work started.
func (p *archiveControl) diskBack(tx *store.Tx, d archive.DaemonRef) error {
	scopes := []pb.InventoryScope{pb.InventoryScope_INVENTORY_SCOPE_RESOURCES, pb.InventoryScope_INVENTORY_SCOPE_STORAGE}
	if onlyBackups, err := copies.ServesOnlyBackups(tx, d.No); err != nil {
		return err
	} else if onlyBackups {
		scopes = scopes[1:]
	}
	for _, scope := range scopes {
		_, err := p.inventory.Ask(tx, d, &pb.InventoryQuery{Scope: scope}, pb.InventoryPurpose_INVENTORY_PURPOSE_RECONCILIATION)
		if err != nil && !errors.Is(err, inventory.ErrBusy) {
			return err
		}
	}
	return batch.HurryDaemon(tx, d.No)
}

// commandPruneRows is what one transaction of the retention of daemon commands removes at most.
const commandPruneRows = 500

func (p *archiveControl) pruneCommands(ctx context.Context) (int, error) {
	n, err := p.commands.Prune(ctx, p.daysAgo(p.cfg.Agent.EventRetentionDays), commandPruneRows)
	return int(n), err
}
