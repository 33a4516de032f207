package console

import "net/http"

// doorRoutes lead a newcomer through connecting the first thing of a plane. Those of workers are with agentRoutes.
func doorRoutes() []route {
	return []route{
		show("/connect", doorsPage),
		dialog("/room-agents/new", askingAgain(newRoomAgentForm)),
		show("/room-agents/{id}/setup", roomAgentSetupPage),
		dialog("/connect/daemon", askingAgain(newDaemonForm)),
		{path: "/connect/daemon/progress", get: withArchive(daemonProgressPage), post: withArchive(daemonProgressPage)},
	}
}

type door struct {
	Icon, Title, Text, Command string
	Action                     action
	Other                      *action // a second way in
}

// doors are those that the visitor may look through. Who may not connect anything is led to the list of what is connected.
func (v *visit) doors() (all []door) {
	add := func(d door, list, connect string, enter action) {
		if enter.Tone = "primary"; v.may(http.MethodPost, connect) {
			d.Action = enter
		}
		if v.may(http.MethodGet, list) {
			all = append(all, d)
		}
	}
	if v.project.Slug != "" {
		add(door{"list-checks", "Watch a task queue", "See what your Celery, RQ or other Python workers do, and retry what fails.",
			v.cli("agents", "create", "web-1", "--out", "web-1.env"), action{Label: "View agents", URL: v.projectURL("agents"), Link: true}, nil},
			v.api("agents"), v.api("agents"), action{Label: "Connect a worker…", URL: v.projectURL("agents", "new")})
	}
	add(door{"messages-square", "Open a room", "Give people and AI agents a place to talk, and see who heard what.",
		cli("rooms", "create", "lobby"), action{Label: "Go to rooms", URL: v.url("rooms"), Link: true}, nil},
		"/rooms", "/room-agents", action{Label: "Connect an AI agent…", URL: v.url("room-agents", "new")})
	if v.c.Archive {
		var machines *action
		if v.may(http.MethodPost, daemonInviteRoute) {
			machines = &action{Label: "Connect a NAS or seedbox…", URL: v.url("connect", "daemon")}
		}
		add(door{"hard-drive", "Archive your files", "Back up a directory to another disk or machine, or keep verified copies of torrents.",
			cli("folders", "list"), action{Label: "Go to daemons", URL: v.url("daemons"), Link: true}, machines},
			"/daemons", daemonInviteRoute, action{Label: "Back up a directory…", URL: v.url("folders", "new")})
	}
	return all
}

func doorsPage(v *visit) (*page, error) {
	p := &page{View: "doors", Data: v.doors(), Title: "Connect", Lead: "Choose what to connect next.", Crumbs: []link{{Label: "Overview", URL: v.url()}}}
	if v.c.Archive && v.may(http.MethodGet, "/daemon-refusals") {
		p.Actions = []action{{Label: "A machine does not connect?", URL: v.url("connect", "daemon", "progress"), Link: true, Tone: "quiet"}}
	}
	return p, nil
}
