package appliance

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/identity"
	"signalbox/appliance/room/media"
	"signalbox/appliance/room/operation"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
	"signalbox/transport/gateway"
	"signalbox/transport/roomapi"
	"signalbox/transport/roomconn"
	"signalbox/transport/roommcp"
)

// MediaDir holds the files of messages, in the data directory.
const MediaDir = "media"

// rooms are the parts of the rooms plane.
type rooms struct {
	feed        *feed.Feed
	connections *connection.Registry
	timeline    *timeline.Timeline
	identity    *identity.Identity
	directory   *directory.Directory
	media       *media.Media
	metrics     *roomMetrics

	streams *roomconn.Server
	agents  *roomapi.Server
	mcp     *roommcp.Server // nil: turned off
	people  *gateway.Server
}

// buildRooms makes the services of the rooms plane. Before the listeners are bound, a database that was put back gets new
// numbers (rooms N.5), and any other its connections back.
func (a *Appliance) buildRooms(ctx context.Context) (err error) {
	r, c := &a.rooms, a.cfg.Room
	if r.metrics, err = newRoomMetrics(a.registry, a); err != nil {
		return err
	}
	r.feed = feed.New(a.db, feed.Options{Retained: c.RetainedEvents,
		Age: c.RetainedAge.Std(), Start: a.start, Clock: a.clock, Upkeep: a.db.Upkeep(),
		Observer: r.metrics})
	if err := a.noticeRestore(ctx, r.feed); err != nil {
		return err
	}
	r.identity = identity.New(a.db, a.auditLog,
		identity.Keys{Current: a.master.Current, Previous: a.master.Previous},
		identity.Options{Clock: a.clock, OnDelete: a.forgetRoomAgent, Trouble: a.metrics.trouble,
			Suspended: func(agentNo int64, why string) { r.connections.Suspended(agentNo, why) },
			Closed:    func(agentNo int64, why string) { r.connections.AgentClosed(agentNo, why) }})
	r.connections = connection.New(r.identity, connection.Options{Clock: a.clock, Version: a.opts.Version,
		Observer: r.metrics, RoomExists: a.roomExists, Store: a.db, Epoch: a.db.Epoch()})
	if err := r.connections.Revive(ctx); err != nil {
		return fmt.Errorf("connections of room agents: %w", err)
	}
	r.timeline = timeline.New(a.db, r.feed, r.connections, a.hub,
		timeline.Options{MaxBody: int(c.MessageSize.Bytes()), Appended: r.metrics.appended})
	r.directory = directory.New(directory.Parts{Store: a.db,
		Upkeep: a.db.Upkeep(), Audit: a.auditLog, Log: r.timeline, Queue: r.feed,
		Changes: r.connections, Hub: a.hub})
	r.timeline.UseDirectory(r.directory)
	if _, err := r.identity.Operator(ctx); err != nil {
		return err
	}
	r.media, err = media.New(ctx, a.db, media.Options{
		Dir: filepath.Join(a.cfg.DataDir, MediaDir), MaxFile: c.MediaSize.Bytes(), MaxTotal: c.MediaTotal.Bytes(), Clock: a.clock})
	return err
}

// forgetRoomAgent removes what the parts keep of an agent, in the transaction that deletes it.
func (a *Appliance) forgetRoomAgent(tx *store.Tx, deleted room.Agent) error {
	if err := a.rooms.feed.ForgetAgent(tx, deleted.No); err != nil {
		return err
	}
	return a.rooms.directory.AgentDeleted(tx, deleted.No)
}

// roomExists reports whether a room is there for the agent: a private room of others is not.
func (a *Appliance) roomExists(ctx context.Context, agentNo int64, id uuid.UUID) (bool, error) {
	asker, err := a.rooms.identity.AgentByNo(ctx, agentNo)
	if err == nil {
		_, err = a.rooms.directory.Room(ctx, asker.Actor(), id)
	}
	if fault.Is(err, fault.NotFound) {
		return false, nil
	}
	return err == nil, err
}

// buildRoomTransport makes what room agents and people connect to.
func (a *Appliance) buildRoomTransport(context.Context) error {
	r := &a.rooms
	log := a.log.With().Str("part", "rooms").Logger()
	delivered := roomconn.NewMetrics(a.registry)
	r.streams = roomconn.New(a.sessions, roomconn.Services{Agents: r.identity, Registry: r.connections, Feed: r.feed,
		Clock: a.clock, Log: log, Metrics: delivered, Refused: a.refused.RoomAgents},
		roomconn.Options{Version: a.opts.Version, RemoveSSE: !a.cfg.Room.SSE})
	table := operation.New(operation.Services{Directory: r.directory, Identity: r.identity, Timeline: r.timeline, Feed: r.feed,
		Connections: r.connections, Version: a.opts.Version})
	r.agents = roomapi.New(roomapi.Services{Identity: r.identity, Operations: table, Timeline: r.timeline,
		Media: r.media, Connections: r.connections}, roomapi.Options{Version: a.opts.Version, Log: log})
	if a.cfg.Room.MCP {
		r.mcp = roommcp.New(roommcp.Services{Identity: r.identity, Operations: table, Connections: r.connections,
			Feed: r.feed}, roommcp.Options{Version: a.opts.Version, Clock: a.clock, Log: log, Metrics: delivered,
			MaxBody: max(a.roomBodyLimit(), a.cfg.Server.MaxPayloadSize.Bytes())})
	}
	r.people = gateway.New(gateway.Services{Identity: r.identity, Directory: r.directory, Timeline: r.timeline, Media: r.media,
		Connections: r.connections, Hub: a.hub}, gateway.Options{Version: a.opts.Version,
		BehindProxy: a.cfg.Server.BehindProxy, Epoch: a.db.Epoch(), Clock: a.clock, Log: log})
	return nil
}

// isUpload reports whether a request brings files.
func isUpload(r *http.Request) bool { return roomapi.IsUpload(r) || gateway.IsUpload(r) }

// takesRoomTexts reports whether a request may bring what rooms keep: messages, documents, instructions, profiles. Signing in
// is not among them, since it is open to everybody.
func takesRoomTexts(r *http.Request) bool {
	path := r.URL.Path
	switch path {
	case "/agents", "/mcp", "/api/v1/rooms", "/api/v1/room-agents":
		return true
	}
	for _, prefix := range []string{"/agents/", "/gateway/", "/api/v1/rooms/", "/api/v1/room-agents/"} {
		if strings.HasPrefix(path, prefix) {
			return !strings.HasPrefix(path, "/gateway/auth/")
		}
	}
	return false
}

// roomBodyLimit is the cap of a body that brings the largest text there is: JSON makes up to three times as much of
// letters, and of control characters more than anybody means.
func (a *Appliance) roomBodyLimit() int64 {
	return 3*max(a.cfg.Room.MessageSize.Bytes(), directory.MaxDocument) + 64<<10
}

// sweepConnections ends what has lapsed. Its lateness is how the registry notices that the server stood still, so it has a
// goroutine of its own.
func (a *Appliance) sweepConnections(ctx context.Context) error {
	ticker := a.clock.NewTimer(connection.SweepEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C():
		case <-ctx.Done():
			return nil
		}
		a.rooms.connections.Sweep(a.clock.Now())
		ticker.Reset(connection.SweepEvery)
	}
}

// startRooms starts the liveness of connections, and the work that goes with them.
func (a *Appliance) startRooms() {
	a.rooms.connections.Serving()
	if a.rooms.mcp != nil {
		a.rooms.mcp.Revive(context.Background())
	}
	a.group.start("room connections", a.sweepConnections)
	a.group.start("saving room connections", a.saveConnections)
}

// saveAgainAfter is the pause after connections could not be written.
const saveAgainAfter = 10 * time.Second

// saveConnections writes the changes of connections that no request has written.
func (a *Appliance) saveConnections(ctx context.Context) error {
	for {
		select {
		case <-a.rooms.connections.Unsaved():
		case <-ctx.Done():
			return nil
		}
		if err := a.rooms.connections.Save(ctx); err != nil && ctx.Err() == nil {
			a.log.Warn().Err(err).Msg("connections of room agents are not saved, and a crash would undo their changes; it will be tried again")
			pause := a.clock.NewTimer(saveAgainAfter)
			select {
			case <-pause.C():
			case <-ctx.Done():
			}
			pause.Stop()
		}
	}
}

// roomWorkers is the background work of the rooms plane.
func (a *Appliance) roomWorkers() []worker {
	r := &a.rooms
	return []worker{
		{"room event retention", eventSweepEvery, r.feed.Sweep},
		{"deleted rooms", retentionEvery, r.directory.PurgeDeleted},
		{"room files", retentionEvery, func(ctx context.Context) (n int, err error) {
			for more := true; more && err == nil; {
				var done media.Swept
				done, more, err = r.media.Sweep(ctx)
				n += done.Rows + done.Files
			}
			return n, err
		}},
	}
}

// eventSweepEvery is how often aged events are removed. Readers do not wait for it: they pass over them already.
const eventSweepEvery = 30 * time.Second

// mcpSessions counts the open MCP sessions.
func (r *rooms) mcpSessions() int {
	if r.mcp == nil {
		return 0
	}
	return r.mcp.Sessions()
}

// close ends what the transports of the plane have running.
func (r *rooms) close(ctx context.Context) error {
	if r.streams != nil {
		r.streams.Close()
	}
	return r.drainMCP(ctx)
}

// drainMCP ends the MCP sessions.
func (r *rooms) drainMCP(ctx context.Context) error {
	if r.mcp == nil {
		return nil
	}
	return r.mcp.Drain(ctx)
}
