package console

import (
	"net/http"
	"slices"
	"strings"
)

// navigation is the side bar. It has only what the visitor may open, and is zero for a stranger.
type navigation struct {
	Name     string // of the visitor
	Project  string
	Projects []link
	Sections []section
	Views    []savedView
	Mentions unreadMentions
}

type section struct {
	Title  string
	Links  []sideLink
	Folded bool // its plane is not in use
}

type sideLink struct {
	link
	Count *sideCount
}

// place is an entry of the side bar.
type place struct {
	label, icon string
	page        string // its last segment
	reads       string // the route of the API that decides who sees it
}

var (
	queuePlaces = []place{
		{"Failures", "triangle-alert", "failures", "failures"},
		{"Tasks", "list-checks", "tasks", "tasks"},
		{"Pending commands", "hourglass", "waiting", "commands"},
		{"Schedules", "calendar-clock", "schedules", "schedules"},
		{"Automation", "play", "automation", "rules"},
		{"Trends", "chart-line", "trends", "tasks"},
		{"Workers", "cpu", "workers", "workers"},
		{"Queues", "layers", "queues", "queues"},
		{"Agents", "plug", "agents", "agents"},
		{"Commands", "terminal", "commands", "commands"},
		{"Bulk retries", "rotate-cw", "bulk-retries", "bulk-retry-requests"},
	}
	roomPlaces = []place{
		{"Rooms", "messages-square", "rooms", "rooms"},
		{"Room agents", "bot", "room-agents", "room-agents"},
		{"Bridges", "arrow-left-right", "bridges", "bridges"},
	}
	archivePlaces = []place{
		{"Folders", "folder", "folders", "jobs"},
		{"Copies", "shield-check", "copies", "copies"},
		{"Jobs", "arrow-left-right", "jobs", "jobs"},
		{"Batches", "layers", "batches", "batches"},
		{"Policies", "scroll-text", "policies", "jobs"},
		{"Scrubs", "list-checks", "scrubs", "copies"},
		{"Daemons", "hard-drive", "daemons", "daemons"},
		{"Routes", "route", "routes", "routes"},
	}
	adminPlaces = []place{
		{"Users", "users", "people", "people"},
		{"API keys", "key-round", "keys", "api-keys"},
	}
	projectPlaces = []place{{"Notifications", "bell", "notifications", "notifications"}, {"Members", "user", "members", "memberships"}}
	auditPlaces   = []place{{"Audit log", "scroll-text", "audit", "audit"}}
	systemPlaces  = []place{{"System", "server", "system", "status"}}
)

func (v *visit) navigation(use usage) navigation {
	if v.session == "" {
		return navigation{}
	}
	n := navigation{Name: actor(v.who.Name), Project: v.project.Name, Views: v.savedViews(), Mentions: use.mentions}
	add := func(title string, unused bool, links []link) {
		s := section{Title: title, Folded: unused}
		for _, l := range links {
			s.Links, s.Folded = append(s.Links, sideLink{l, use.countAt(l.URL)}), s.Folded && !l.Current
		}
		if len(links) > 0 {
			n.Sections = append(n.Sections, s)
		}
	}
	onOverview := v.here() == v.url() || v.here() == v.projectURL("overview")
	add("", false, []link{{Label: "Overview", URL: v.url(), Icon: "activity", Current: onOverview}})
	add("Task queues", use.noQueues, v.links(queuePlaces, v.projectURL, v.api))
	add("Rooms", use.noRooms, v.links(roomPlaces, v.url, path))
	if v.c.Archive {
		add("Archive", use.noArchive, v.links(archivePlaces, v.url, path))
	}
	add("Administration", false, v.adminLinks())

	samePage := "tasks"
	if onOverview {
		samePage = "overview"
	}
	for _, p := range slices.Concat(queuePlaces, projectPlaces) {
		if v.within(v.projectURL(p.page)) {
			samePage = p.page
		}
	}
	for _, p := range v.projects {
		n.Projects = append(n.Projects, link{Label: p.Name, URL: v.url("p", p.Slug, samePage), Current: p.ID == v.project.ID})
	}
	return n
}

// adminLinks lead to the audit log of the whole server, or else to the project's.
func (v *visit) adminLinks() []link {
	audit := v.links(auditPlaces, v.url, path)
	if len(audit) == 0 || v.within(v.projectURL("audit")) {
		audit = v.links(auditPlaces, v.projectURL, v.api)
	}
	return slices.Concat(v.links(projectPlaces, v.projectURL, v.api), v.links(adminPlaces, v.url, path), audit, v.links(systemPlaces, v.url, path))
}

func (v *visit) links(places []place, url, api func(...any) string) (links []link) {
	for _, p := range places {
		if v.may(http.MethodGet, api(p.reads)) {
			links = append(links, link{Label: p.label, URL: url(p.page), Icon: p.icon, Current: v.within(url(p.page))})
		}
	}
	return links
}

// within reports whether this page is the one at url, or below it. Runs count as below schedules.
func (v *visit) within(url string) bool {
	return strings.HasPrefix(v.here()+"/", url+"/") || url == v.projectURL("schedules") && v.within(v.projectURL("fires"))
}
