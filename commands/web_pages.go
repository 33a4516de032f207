package commands

import (
	"fmt"

	"github.com/spf13/cobra"

	"signalbox/commands/admin"
	"signalbox/commands/archive"
	"signalbox/commands/cli"
	"signalbox/commands/queues"
	"signalbox/commands/rooms"
	"signalbox/transport/api/shape"
)

// webPage is the page of the console that shows what some commands show.
type webPage struct {
	commands string    // separated by ", "
	path     string    // below the console; without a leading slash, below the project. Flags replace what its query has. May end in #section
	find     webFinder // turns the first argument into the rest of the path
	filters  []webFilter
}

// webFilter carries a flag over into the page's query. A flag without a name there is for the page's finder, which gets the first
// such flag in place of an argument.
type webFilter struct {
	flag, name string
	value      webFinder // nil: as it was typed
}

// webFinder turns what was typed into its form in a URL. A result with a leading slash is a whole path below the console.
type webFinder func(o *cli.Options, cmd *cobra.Command, text string) (string, error)

func webPages() []webPage {
	same := func(flag string) webFilter { return webFilter{flag, flag, nil} }
	state, status, since := same("state"), webFilter{"state", "status", nil}, webTime("since")
	contents := []webFilter{{"daemon", "daemon", idInArchive(archive.KindDaemon)}, {"verdict", "verdict", webVerdicts}, same("unsafe")}
	return []webPage{
		{"status", "/", nil, nil},
		{"failures list", "failures?state=any", nil, []webFilter{state, since, webTime("until"), same("engine"), {"name", "task_name", nil}}},
		{"failures show", "failures", idInProject("failure"), []webFilter{since, webTime("until")}},
		{"tasks list", "tasks", nil, []webFilter{state, since, webTime("until"), same("name"), same("search"), same("containing"),
			same("words"), same("time"), same("sort"), same("queue"),
			same("worker"), same("priority"), {"failure", "failure", idInProject("failure")},
			{"bulk-retry", "bulk_retry", idInProject("command")}}},
		{"tasks show, tasks tree, tasks explain", "tasks", webTask, nil},
		{"events list, events tail", "tasks#events", webTaskOfEvents, []webFilter{{flag: "task-id"}, {flag: "engine"}}},
		{"commands list, commands watch", "commands", idInProject("command"), []webFilter{status, since, same("action"),
			{"agent", "agent_id", idInProject("agent")}}},
		{"commands show, commands explain", "commands", webCommand, nil},
		{"bulk-retries list", "bulk-retries", nil, []webFilter{same("open")}},
		{"bulk-retries show, bulk-retries watch", "bulk-retries", webID(queues.ResolveBulkRetry), []webFilter{status}},
		{"schedules list", "schedules", nil, []webFilter{same("engine"), same("scheduler"), same("source"), {"state", "enabled", webEnabled}}},
		{"schedules show, schedules explain", "schedules", idInProject("schedule"), nil},
		{"rules list", "automation", nil, nil},
		{"rules show", "automation", webAutomation, nil},
		{"rules runs", "automation", webAutomation, []webFilter{state}},
		{"fires list", "fires", nil, []webFilter{status, since, {"schedule", "schedule_id", idInProject("schedule")}}},
		{"fires show, fires explain", "fires", idInProject("fire"), nil},
		{"trends", "trends", nil, []webFilter{since, webTime("until"), same("step"), same("by"), same("name"), same("engine"), same("sort"), same("limit"),
			{"points", "as", func(*cli.Options, *cobra.Command, string) (string, error) { return "table", nil }}}},
		{"workers, workers list", "workers", nil, []webFilter{state, same("engine"), same("queue"), {"search", "name", nil}, same("all")}},
		{"workers show", "workers", webID(queues.FindWorker), nil},
		{"queues, queues list", "queues", nil, []webFilter{same("engine")}},
		{"brokers show", "queues", nil, nil},
		{"agents list", "agents", nil, []webFilter{{"state", "state", webAgentState}, {"revoked", "include_revoked", nil}}},
		{"agents show", "agents", idInProject("agent"), nil},
		{"notifications list", "notifications", nil, []webFilter{state, {"channel", "channel_id", webChannel}}},
		{"notifications show", "notifications", webID(admin.ResolveNotification), nil},
		{"notifications channels list", "notifications/channels", nil, nil},
		{"notifications rules list", "notifications/rules", nil, nil},
		{"audit list", "audit", nil, []webFilter{since, same("outcome"), {"action", "action_prefix", nil}, {"user", "user_id", nil}}},

		{"rooms list", "/rooms", nil, []webFilter{{"archived", "include_archived", nil}}},
		{"rooms show, rooms tail", "/rooms", idInRooms(cli.KindRoom), nil},
		{"rooms roles list, rooms links list", "/rooms#room-about", idInRooms(cli.KindRoom), nil},
		{"rooms explain", "/messages", webMessage, []webFilter{{"agent", "agent", idInRooms(cli.KindRoomAgent)}}},
		{"roomagents list", "/room-agents", nil, []webFilter{{"room", "room", idInRooms(cli.KindRoom)}}},
		{"roomagents show", "/room-agents", idInRooms(cli.KindRoomAgent), nil},
		{"bridges list", "/bridges", nil, nil},
		{"connections list", "/room-agents", webConnections, []webFilter{{flag: "agent"}}},
		{"connections show", "/room-agents#connections", webConnection, nil},

		{"jobs list", "/jobs", nil, []webFilter{state, same("open"), same("operation"), {"daemon", "daemon", idInArchive(archive.KindDaemon)}}},
		{"jobs show, jobs explain, jobs watch", "/jobs", webJob, nil},
		{"daemons list, daemons show, inventory resources, inventory storage", "/daemons", idInArchive(archive.KindDaemon), nil},
		{"routes list", "/routes", nil, []webFilter{{"removed", "include_removed", nil}}},
		{"routes show", "/routes", idInArchive(archive.KindRoute), nil},
		{"jobs preview show", "/previews", webAsTyped, nil},
		{"copies", "/copies", nil, contents},
		{"copies list", "/copies", webContentsNamed, contents},
		{"copies show", "/copies", webContent, nil},
		{"batches list, batches queue", "/batches", nil, nil},
		{"batches show, batches watch", "/batches", webIDAt("batches"), nil},
		{"batches items", "/batches", webIDAt("batches"), []webFilter{state}},
		{"folders list", "/folders", nil, nil},
		{"policies list", "/policies", nil, nil},
		{"policies show", "/policies", webIDAt("archive", "policies"), []webFilter{same("verdict")}},

		{"projects list, projects show", "/projects", nil, nil},
		{"users list, users show", "/people", idInRooms(cli.KindPerson), nil},
		{"members list", "members", nil, nil},
		{"invitations list", "/invitations", nil, nil},
		{"sessions list", "/sessions", nil, []webFilter{{"person", "person_id", idInRooms(cli.KindPerson)}}},
		{"apikeys list", "/keys", nil, nil},
	}
}

// webTime leaves a duration as it is, so that the link still means "the last hour" tomorrow.
func webTime(flag string) webFilter {
	return webFilter{flag, flag, func(o *cli.Options, _ *cobra.Command, text string) (string, error) {
		if _, err := cli.ParseDuration(text); err == nil {
			return text, nil
		}
		return cli.TimeBound("--"+flag, text, o.Now())
	}}
}

func webAgentState(_ *cli.Options, _ *cobra.Command, state string) (string, error) {
	if state == "revoked" {
		return "", cli.Usagef("--state revoked: the page has no such filter; use --revoked")
	}
	return state, nil
}

func webEnabled(_ *cli.Options, _ *cobra.Command, state string) (string, error) {
	return fmt.Sprint(state != "disabled"), nil
}

// webFound puts into the URL the id of what a finder of the command line finds.
func webFound[C, T any](find cli.Finder[C, T], id func(T) string) webFinder {
	return func(o *cli.Options, cmd *cobra.Command, text string) (string, error) {
		_, found, err := find(cmd.Context(), o, text)
		return id(found), err
	}
}

func webID[C any](find cli.Finder[C, string]) webFinder {
	return webFound(find, func(id string) string { return id })
}

func idInProject(kind string) webFinder { return webID(cli.InProject(kind)) }

func idInRooms(kind string) webFinder { return webID(cli.ByName(kind)) }

func idInArchive(kind string) webFinder {
	return webFound(archive.ByName(kind), func(n shape.Named) string { return n.ID })
}

var (
	webChannel    = webFound(admin.ResolveChannel, func(c cli.Record[shape.MadeChannel]) string { return c.V.ID })
	webAutomation = webFound(queues.FindRule, func(r cli.Record[shape.AutomationRule]) string { return r.V.ID })
	webJob        = webFound(archive.FindJob, func(j cli.Record[shape.JobDetail]) string { return j.V.ID })
)

func webTask(o *cli.Options, cmd *cobra.Command, text string) (string, error) {
	s := o.Scope(cmd.Context())
	t, err := queues.FindTask(cmd.Context(), s, queues.TaskRef{Engine: cmd.Flag("engine").Value.String(), TaskID: text})
	return cli.APIPath(t.V.Engine, t.V.TaskID)[1:], err
}

func webTaskOfEvents(o *cli.Options, cmd *cobra.Command, text string) (string, error) {
	if text == "" {
		return "", cli.Usagef("--web: needs --task-id, since the console shows events on the page of their task")
	}
	return webTask(o, cmd, text)
}

// webConnections leads to one agent's connections, or else to the list that says which agents are connected.
func webConnections(o *cli.Options, cmd *cobra.Command, agent string) (string, error) {
	if agent == "" {
		return "/room-agents", nil
	}
	return idInRooms(cli.KindRoomAgent)(o, cmd, agent)
}

// webConnection leads to the agent that has a connection.
func webConnection(o *cli.Options, cmd *cobra.Command, text string) (string, error) {
	c, id, err := o.Find(cmd.Context(), cli.KindConnection, text)
	if err != nil {
		return "", err
	}
	var found shape.Connection
	err = c.Get(cmd.Context(), cli.APIPath("connections", id), nil, &found)
	return found.Agent.ID, err
}

// webCommand leads to the job, or else the daemon, of a command to a daemon.
func webCommand(o *cli.Options, cmd *cobra.Command, text string) (string, error) {
	at, err := onAnyPlane(o, cmd, text)
	switch {
	case err != nil || at.kind == planeAgentCommand:
		return at.id, err
	case at.kind == planeJob:
		return cli.APIPath("jobs", at.id), nil
	}
	var e shape.DaemonCommandExplanation
	if err = at.client.Get(cmd.Context(), cli.APIPath("archive", "commands", at.id, "explain"), nil, &e); e.Job != nil {
		return cli.APIPath("jobs", e.Job.ID), err
	}
	return cli.APIPath("daemons", e.Command.DaemonID), err
}

func webMessage(o *cli.Options, cmd *cobra.Command, text string) (string, error) {
	c := o.Client()
	return rooms.FindItem(cmd.Context(), c, text)
}
