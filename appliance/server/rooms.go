package server

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/access/right"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/sliced"
	"signalbox/appliance/refusal"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/grant"
	"signalbox/appliance/room/identity"
	"signalbox/appliance/room/media"
	"signalbox/appliance/room/question"
	"signalbox/appliance/room/reading"
	"signalbox/appliance/room/revision"
	"signalbox/appliance/room/timeline"
	"signalbox/appliance/roomnotify"
	"signalbox/store"
	"signalbox/transport/console"
	"signalbox/transport/roomapi"
	"signalbox/transport/roomconn"
	"signalbox/transport/roomhttp"
	"signalbox/transport/roommcp"
)

// MediaDir holds the files of messages, in the data directory.
const MediaDir = "media"

// rooms is the plane of rooms, their agents and people.
type rooms struct {
	*base
	notifications *notifications

	metrics *roomMetrics
	refused *refusal.Book

	feed        *feed.Feed
	connections *connection.Registry
	timeline    *timeline.Timeline
	reading     *reading.Service
	identity    *identity.Identity
	directory   *directory.Directory
	grants      *grant.Service
	media       *media.Media
	editor      *revision.Editor
	bridges     *bridge.Service
	questions   *question.Service

	streams *roomconn.Server
	agents  *roomapi.Server
	mcp     *roommcp.Server // nil: turned off
}

func buildRooms(ctx context.Context, b *base, s *services) (plane, error) {
	p := &rooms{base: b, notifications: s.notifications, metrics: newRoomMetrics(b.logOf("rooms")), refused: b.newRefusalBook("rooms", "agent")}
	if err := p.buildServices(ctx); err != nil {
		return plane{close: p.close}, err
	}
	bridgeMetrics, err := p.buildBridges(ctx)
	if err != nil {
		return plane{close: p.close}, err
	}
	endWaits := p.buildQuestions()
	p.buildTransports(s)
	s.rooms = p
	s.notifications.toRooms = roomnotify.Channel{Store: p.db, Timeline: p.timeline, Directory: p.directory,
		Console: p.cfg.Server.PublicURL + console.Prefix}
	if err := p.timeline.Start(ctx); err != nil { // a full disk is no reason to fail a start
		p.log.Warn().Err(err).Msg("cannot post the notices for mentions that a restore dropped; the next start tries again")
	}
	return plane{
		routes:    p.routes,
		bodyLimit: p.bodyLimits(),
		isUpload:  isUpload,
		answered:  roomhttp.WatchKeys(p.refused),
		metrics:   append(p.collectors(), bridgeMetrics...),
		runners: []runner{
			{"room connections", p.sweepConnections},
			{"saving room connections", p.saveConnections},
			{"erasing messages", p.eraseMessages},
			{"bridges", p.runBridges(s)},
			p.settling("questions", question.Changed{}, p.questions.Settle),
			{"mentions that wait for bridges", p.runHolds},
		},
		workers: []worker{
			{"room event retention", eventSweepEvery, p.feed.Sweep},
			{"room runs", timeline.RunSweepEvery, p.timeline.SweepRuns},
			{"orders of MCP hosts", timeline.RunSweepEvery, p.sweepHosts},
			{"deleted rooms", retentionEvery, p.directory.PurgeDeleted},
			{"room files", retentionEvery, p.pruning.Guard(p.sweepMedia)},
		},
		start: p.startLiveness,
		halt: func() {
			p.connections.Stopping()
			endWaits()
		},
		drain:           p.drainMCP,
		closeTransports: p.drainMCP,
		close:           p.close,
	}, nil
}

// buildServices makes the services of the rooms plane. Before the listeners are bound, a database that was put back gets new
// numbers (rooms N.5), and any other its connections back.
func (p *rooms) buildServices(ctx context.Context) (err error) {
	c := p.cfg.Room
	p.feed = feed.New(p.db, feed.Options{
		Retained: c.RetainedEvents,
		Age:      c.RetainedAge.Std(),
		Pruning:  p.pruning,
		Start:    p.start,
		Clock:    p.clock,
		Upkeep:   p.db.Upkeep(),
		Observer: p.metrics,
	})
	if err := p.noticeRestore(ctx, p.feed); err != nil {
		return err
	}
	keys := identity.Keys{Current: p.master.Current, Previous: p.master.Previous}
	p.identity = identity.New(p.db, p.auditLog, keys, identity.Options{
		Clock:          p.clock,
		NoPasswords:    !p.cfg.SignIn.Passwords,
		CheapHashes:    p.cheapHashes,
		OnDelete:       p.forgetRoomAgent,
		OnDisable:      p.userDisabled,
		MayActAs:       mayActAs,
		Trouble:        p.trouble,
		RightsChanging: func(tx *store.Tx) { right.Changing(tx, p.hub, access.AccessKey{}) },
		// Closures, because the connections are made next, from the identities.
		Suspended: func(agentNo int64, why string) { p.connections.Suspended(agentNo, why) },
		Closed:    func(agentNo int64, why string) { p.connections.AgentClosed(agentNo, why) },
	})
	p.connections = connection.New(p.identity, connection.Options{
		Clock:      p.clock,
		Version:    p.version,
		Observer:   p.metrics,
		RoomExists: p.roomExists,
		Store:      p.db,
		Epoch:      p.db.Epoch(),
	})
	if err := p.connections.Revive(ctx); err != nil {
		return fmt.Errorf("connections of room agents: %w", err)
	}
	p.reading = reading.New(p.db, p.hub)
	p.timeline = timeline.New(p.db, p.feed, p.connections, p.hub, timeline.Options{MaxBody: int(c.MessageSize.Bytes()), Appended: p.metrics.appended,
		Appending: p.onAppending, Revising: p.onRevising, OrderChanged: p.onOrderChanged, CaughtUp: p.bridgeCaughtUp})
	p.directory = directory.New(directory.Parts{
		Store:   p.db,
		Upkeep:  p.db.Upkeep(),
		Audit:   p.auditLog,
		Log:     p.timeline,
		Queue:   p.feed,
		Changes: p.connections,
		Hub:     p.hub,
	})
	p.timeline.UseDirectory(p.directory)
	p.grants = grant.New(p.db, p.auditLog, p.directory)
	if _, err := p.identity.Operator(ctx); err != nil {
		return err
	}
	p.media, err = media.New(ctx, p.db, media.Options{
		Dir:      filepath.Join(p.cfg.DataDir, MediaDir),
		MaxFile:  c.MediaSize.Bytes(),
		MaxTotal: c.MediaTotal.Bytes(),
		Clock:    p.clock,
	})
	p.editor = revision.New(p.db, p.timeline, p.media)
	return err
}

// userDisabled ends what would still act for a user, in the transaction that disables them.
func (p *rooms) userDisabled(tx *store.Tx, user room.Person) error {
	if err := endLinksOf(tx, user); err != nil {
		return err
	}
	return p.timeline.DropRequestsOf(tx, user.No)
}

// forgetRoomAgent removes what the parts keep of an agent, in the transaction that deletes it.
func (p *rooms) forgetRoomAgent(tx *store.Tx, deleted room.Agent) error {
	if err := p.timeline.LeavingAll(tx, deleted.No); err != nil {
		return err
	}
	if err := p.feed.ForgetAgent(tx, deleted.No); err != nil {
		return err
	}
	return p.directory.AgentDeleted(tx, deleted.No)
}

// roomExists reports whether a room is there for the agent: a private room of others is not.
func (p *rooms) roomExists(ctx context.Context, agentNo int64, id uuid.UUID) (bool, error) {
	asker, err := p.identity.AgentByNo(ctx, agentNo)
	if err == nil {
		_, err = p.directory.Room(ctx, asker.Actor(), id)
	}
	return store.Found(err)
}

// sweepConnections ends what has lapsed. Its lateness is how the registry notices that the server stood still, so it has a
// goroutine of its own.
func (p *rooms) sweepConnections(ctx context.Context) error {
	loop.Every(ctx, p.clock, connection.SweepEvery, connection.SweepEvery, p.connections.Sweep)
	return nil
}

// sweepHosts runs with MCP turned off too, because hosts of an earlier run may have left orders open.
func (p *rooms) sweepHosts(ctx context.Context) (int, error) {
	return p.timeline.SweepHosts(ctx, func(h timeline.Host) timeline.HostState {
		switch {
		case slices.ContainsFunc(p.connections.List(h.AgentNo), func(c connection.Info) bool { return c.ConnectionID == h.ConnectionID }):
			return timeline.HostConnected
		case p.mcp != nil && p.mcp.HasSession(h.ConnectionID):
			return timeline.HostSilent
		}
		return timeline.HostGone
	})
}

// startLiveness starts the liveness of connections.
func (p *rooms) startLiveness() {
	p.connections.Serving()
	if p.mcp != nil {
		p.mcp.Revive(context.Background())
	}
}

// saveAgainAfter is the pause after connections could not be written.
const saveAgainAfter = 10 * time.Second

// saveConnections writes the changes of connections that no request has written.
func (p *rooms) saveConnections(ctx context.Context) error {
	for {
		loop.Wait(ctx, p.clock, nil, p.connections.Unsaved(), nil)
		if ctx.Err() != nil {
			return nil
		}
		if err := p.connections.Save(ctx); err != nil && ctx.Err() == nil {
			p.log.Warn().Err(err).Msg("cannot save room connections; retrying, and a crash before then would lose recent changes")
			loop.Sleep(ctx, p.clock, saveAgainAfter)
		}
	}
}

func (p *rooms) eraseMessages(ctx context.Context) error {
	p.editor.Run(ctx, p.clock, func(err error) {
		p.log.Warn().Err(err).Msg("cannot erase the old content of messages; retrying")
	})
	return nil
}

func (p *rooms) sweepMedia(ctx context.Context) (int, error) {
	return sliced.Run(ctx, func(ctx context.Context) (int, bool, error) {
		done, more, err := p.media.Sweep(ctx)
		return done.Rows + done.Files, more, err
	})
}

// close saves the connections, if they were built.
func (p *rooms) close(ctx context.Context) {
	if p.connections != nil {
		if err := p.connections.Close(ctx); err != nil {
			p.log.Warn().Err(err).Msg("cannot save room connections at shutdown")
		}
	}
}

// eventSweepEvery is how often aged events are removed. Readers do not wait for it: they pass over them already.
const eventSweepEvery = 30 * time.Second

// mayActAs lets the rooms plane, which keeps passwords, respect the memberships of the task-queue plane.
func mayActAs(tx store.Reader, principal string, person uuid.UUID) error {
	who, err := access.PrincipalByID(tx, principal)
	if err != nil {
		return err
	}
	return access.MayActAs(tx, who, person)
}
