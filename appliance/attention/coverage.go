package attention

import (
	"context"
	"slices"
	"strings"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/broker"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/room/bridge"
	"signalbox/store"
)

// Coverage says what an empty list rests on. It has only the parts that are in use and that the caller may read.
type Coverage struct {
	Watched    []Watched
	NotWatched []Gap
}

// Watched is a kind of thing whose trouble would be listed.
type Watched struct {
	Kind  string
	Count int64
	Text  string
}

// Gap is trouble that would go unnoticed.
type Gap struct {
	Kind     string
	Projects []string // slugs; empty if it concerns the whole server
	Text     string
	Next     string // a command, or a sentence
}

// gapKinds are in the order of the list. In a text, {in} stands for the projects.
var gapKinds = []Gap{
	{Kind: "unknown", Text: "Possibly more: what is watched cannot be read", Next: "signalbox doctor"},
	{Kind: "alerts", Text: "Problems{in} notify nobody: no needs_attention rule sends them to an enabled channel",
		Next: "signalbox notifications channels create --help"},
	{Kind: "server_alerts", Text: "The server's own problems notify nobody: the owners of the needs_attention rules may not read them",
		Next: "signalbox notifications rules list"},
	{Kind: "broker_unreachable", Text: "Queues{in} whose broker could not be read at the last attempt, and its events", Next: "signalbox brokers show"},
	{Kind: "unheard", Text: "Workers{in} that have not been heard since a restart of Signalbox or a gap in Celery's events", Next: "signalbox workers"},
	{Kind: "daemons_unheard", Text: "Archive daemons that have lost their connection, and do not count as offline yet", Next: "signalbox daemons list"},
	{Kind: "tasks", Text: "Tasks and workers{in}: the broker is connected without its events, and no agent has connected",
		Next: "signalbox brokers show"},
	{Kind: "events", Text: "Celery's events{in}: the broker is connected, but no worker's events come from it", Next: "signalbox brokers show"},
	{Kind: "workers", Text: "Workers{in} that have no agent connection and send no Celery events", Next: "signalbox workers"},
	{Kind: "solo", Text: "Workers{in} that are silent in a long task, as with --pool solo: a hang is noticed late", Next: "Give them an agent."},
	{Kind: "event_gap", Text: "Tasks{in} that failed while Celery's events were not being read, as happened in the last 24 hours: " +
		"Celery does not send them again", Next: "signalbox brokers show"},
	{Kind: "schedules", Text: "Schedules{in} whose next run is not known", Next: "signalbox schedules list"},
	{Kind: "beat", Text: "Celery beat{in}, if you run it: no agent reports its schedules", Next: "Give beat an agent with z4j-celerybeat."},
	{Kind: "broker", Text: "Tasks{in} that are lost before a worker receives them, and a broker outage during long jobs: no broker is connected",
		Next: "signalbox brokers set --help"},
	{Kind: "sent", Text: "Tasks{in} that are lost before a worker receives them: no task-sent events come from the broker",
		Next: "For Celery, turn on its events in Signalbox, and set task_send_sent_event = True in the application."},
	{Kind: "refusals", Text: "Whether the broker{in} accepts new tasks: Signalbox lacks a permission or a setting to check that", Next: "signalbox brokers show"},
	{Kind: "room_agents", Text: "Room agents that are not always_on, or have not connected yet: one that stops is noticed only when a message waits for it",
		Next: "signalbox roomagents list"},
	{Kind: "bridges", Text: "Disabled chat bridges: no message crosses them", Next: "signalbox bridges list"},
	{Kind: "heartbeat", Text: "Signalbox itself: it sends no heartbeat to an outside monitor", Next: "Set server.heartbeat_url."},
}

// namedProjects is how many projects the text of a gap names.
const namedProjects = 3

// tally collects the coverage of the server and of each project.
type tally struct {
	workers, queues, schedules, daemons, roomAgents int64
	projects                                        int                 // in use
	notified                                        bool                // of some project
	gaps                                            map[string][]string // slugs by kind
}

// coverage does not fail: the problems that were found matter more.
func (s *Service) coverage(ctx context.Context, q Query, found *Result) Coverage {
	t := &tally{gaps: map[string][]string{}}
	projects, err := s.src.Access.ListProjects(ctx, false)
	if err == nil {
		err = s.src.Store.View(ctx, func(tx store.Reader) error { return t.read(survey{Service: s, query: q, tx: tx}, projects) })
	}
	if err == nil && t.daemons > 0 {
		err = t.readConnections(ctx, s.src.Archive.Daemons)
	}
	if err != nil {
		t.gaps["unknown"] = nil
	}
	if found.probed[condition.HeartbeatFailing].Off {
		t.gaps["heartbeat"] = nil
	}
	return Coverage{Watched: t.watched(found), NotWatched: t.notWatched()}
}

func (t *tally) read(v survey, projects []access.Project) error {
	for _, v.project = range projects {
		isAsked := v.query.Project == "" || v.query.Project == v.project.Slug
		if !isAsked || access.Reaches(v.query.Who, &v.project.ID) != nil {
			continue
		}
		if err := t.readProject(v); err != nil {
			return err
		}
	}
	if v.query.Project != "" {
		return nil
	}
	return t.readServer(v)
}

func (t *tally) readProject(v survey) error {
	p, err := selectSetup(v.tx, v.project.No)
	if err != nil || !p.inUse() {
		return err
	}
	isNotified, err := v.src.Notifications.HasCatchAllFor(v.tx, v.project.No, condition.WorkerOffline.Resource)
	if err != nil {
		return err
	}
	reads := func(resource string) bool { return v.query.reads(resource, &v.project.ID) }
	gap := func(kind string, exists bool) {
		if exists {
			t.gaps[kind] = append(t.gaps[kind], v.project.Slug)
		}
	}
	t.projects++
	if reads("notifications") {
		t.notified = t.notified || isNotified
		gap("alerts", !isNotified)
	}
	if reads("workers") {
		t.workers += p.watchedWorkers
		gap("workers", p.workers > p.watchedWorkers)
		gap("unheard", p.awaitsWorker)
		gap("solo", p.hasSilentWorker)
	}
	if reads("queues") {
		t.queues += p.queues
		gap("broker_unreachable", len(p.unreachable) > 0)
		gap("tasks", p.hasBroker && !p.listens && !p.hasAgent && len(p.unreachable) == 0)
		gap("events", p.listens && !p.hearsWorkers && !slices.Contains(p.unreachable, broker.Celery))
		gap("event_gap", p.listens && p.missedEvents)
		gap("refusals", p.mayHideRefusal)
		gap("broker", !p.hasBroker && p.hasAgent)
		gap("sent", p.hasBroker && p.hasAgent && !p.listens || p.listens && p.missesSending)
	}
	if reads("schedules") {
		t.schedules += p.watchedSchedules
		gap("schedules", p.schedules > p.watchedSchedules)
		gap("beat", p.usesCelery && !p.knowsBeat)
	}
	return nil
}

func (t *tally) readServer(v survey) error {
	if v.src.Archive != nil && v.query.reads("archive", nil) {
		counts, err := countArchive(v.tx)
		if err != nil {
			return err
		}
		t.daemons = counts.Daemons
	}
	if by := v.query.InRooms; by != nil && by.Admin {
		if err := t.readRoomAgents(v); err != nil {
			return err
		}
		if err := t.readBridges(v); err != nil {
			return err
		}
	}
	if !v.query.reads("home", nil) || !v.query.reads("notifications", nil) {
		return nil
	}
	isNotified, err := v.src.Notifications.HasCatchAllFor(v.tx, 0, "home")
	switch {
	case err != nil || isNotified:
	case t.notified:
		t.gaps["server_alerts"] = nil
	default: // nothing notifies, so no project needs naming
		t.gaps["alerts"] = nil
	}
	return err
}

// readConnections finds the daemons of which nothing is known yet, as after a restart: they may be gone, or about to be refused.
func (t *tally) readConnections(ctx context.Context, from *registry.Registry) error {
	daemons, err := from.Daemons(ctx)
	if slices.ContainsFunc(daemons, func(d registry.Daemon) bool { return d.Online && !d.Attached }) {
		t.gaps["daemons_unheard"] = nil
	}
	return err
}

func (t *tally) readRoomAgents(v survey) error {
	watched, err := v.watchedRoomAgents()
	if err != nil {
		return err
	}
	t.roomAgents = int64(len(watched))
	all, err := countListeningAgents(v.tx)
	if all > t.roomAgents {
		t.gaps["room_agents"] = nil
	}
	return err
}

func (t *tally) readBridges(v survey) error {
	all, err := bridge.All(v.tx)
	if slices.ContainsFunc(all, func(b bridge.Bridge) bool { return !b.Enabled && len(b.Pairs) > 0 }) {
		t.gaps["bridges"] = nil
	}
	return err
}

func (t *tally) watched(found *Result) (all []Watched) {
	count := func(kind string, n int64, noun string) {
		if n > 0 {
			all = append(all, Watched{kind, n, human.Count(n, noun)})
		}
	}
	probed := func(row *condition.Condition, text string) {
		if f, isChecked := found.probed[row]; isChecked && !f.Off {
			all = append(all, Watched{row.Name, 1, text})
		}
	}
	count("workers", t.workers, "worker")
	count("queues", t.queues, "queue")
	count("schedules", t.schedules, "schedule")
	count("daemons", t.daemons, "archive daemon")
	count("room_agents", t.roomAgents, "room agent")
	probed(condition.Database, "the server's database")
	probed(condition.Disk, "its disk space")
	probed(condition.Backup, "its backups")
	return all
}

func (t *tally) notWatched() (all []Gap) {
	for _, g := range gapKinds {
		slugs, exists := t.gaps[g.Kind]
		if !exists {
			continue
		}
		in := ""
		if t.projects > 1 || g.Kind == "alerts" { // without a name, that one would speak of the whole server
			in = inProjects(slugs)
		}
		g.Projects = slices.Sorted(slices.Values(slugs))
		g.Text = strings.Replace(g.Text, "{in}", in, 1)
		all = append(all, g)
	}
	return all
}

func inProjects(slugs []string) string {
	switch {
	case len(slugs) == 0:
		return ""
	case len(slugs) > namedProjects:
		return " in " + human.Count(len(slugs), "project")
	}
	return " in " + strings.Join(slugs, ", ")
}
