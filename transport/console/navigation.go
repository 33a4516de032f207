package console

import (
	"cmp"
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
	Related  []link // the pages that share this one's entry, if it has several
	Views    []savedView
	Mentions unreadMentions
}

type section struct {
	Title  string
	Links  []sideLink
	Folded bool // its plane is not in use
}

// sideLink leads to the first of its pages.
type sideLink struct {
	link
	Count *sideCount
	pages []link
}

// entry is a line of the side bar: the pages that belong together.
type entry []place

// place is a page that the side bar leads to.
type place struct {
	label, icon string
	page        string // its last segment
	reads       string // the route of the API that decides who sees it
	owner       placeOwner
}

type placeOwner bool

const (
	ofServer  placeOwner = false
	ofProject placeOwner = true
)

var (
	queueEntries = []entry{
		{{"Failures", "triangle-alert", "failures", "failures", ofProject}},
		{{"Tasks", "list-checks", "tasks", "tasks", ofProject}},
		{{"Schedules", "calendar-clock", "schedules", "schedules", ofProject}},
		{{"Automation", "play", "automation", "rules", ofProject}},
		{{"Trends", "chart-line", "trends", "tasks", ofProject}},
		{
			{"Workers", "cpu", "workers", "workers", ofProject},
			{"Agents", "plug", "agents", "agents", ofProject},
		},
		{{"Queues", "layers", "queues", "queues", ofProject}},
		{
			{"Commands", "terminal", "commands", "commands", ofProject},
			{"Pending commands", "hourglass", "waiting", "commands", ofProject},
			{"Bulk retries", "rotate-cw", "bulk-retries", "bulk-retry-requests", ofProject},
		},
	}
	roomEntries = []entry{
		{{"Rooms", "messages-square", "rooms", "rooms", ofServer}},
		{{"Room agents", "bot", "room-agents", "room-agents", ofServer}},
		{{"Bridges", "arrow-left-right", "bridges", "bridges", ofServer}},
	}
	archiveEntries = []entry{
		{{"Folders", "folder", "folders", "jobs", ofServer}},
		{
			{"Copies", "shield-check", "copies", "copies", ofServer},
			{"Scrubs", "list-checks", "scrubs", "copies", ofServer},
		},
		{
			{"Jobs", "arrow-left-right", "jobs", "jobs", ofServer},
			{"Batches", "layers", "batches", "batches", ofServer},
		},
		{{"Policies", "scroll-text", "policies", "jobs", ofServer}},
		{
			{"Daemons", "hard-drive", "daemons", "daemons", ofServer},
			{"Routes", "route", "routes", "routes", ofServer},
		},
	}
)

// adminEntries have the audit log of the whole server, or else the project's.
func (v *visit) adminEntries() []entry {
	audit := place{"Audit log", "scroll-text", "audit", "audit", ofServer}
	if !v.may(http.MethodGet, "/audit") || v.within(v.projectURL("audit")) {
		audit.owner = ofProject
	}
	return []entry{
		{{"Notifications", "bell", "notifications", "notifications", ofProject}},
		{
			{"Users", "users", "people", "people", ofServer},
			{"Members", "user", "members", "memberships", ofProject},
		},
		{{"API keys", "key-round", "keys", "api-keys", ofServer}},
		{{"System", "server", "system", "status", ofServer}, audit},
	}
}

func (v *visit) navigation(use usage) navigation {
	if v.session == "" {
		return navigation{}
	}
	n := navigation{Name: actor(v.who.Name), Project: v.project.Name, Views: v.savedViews(), Mentions: use.mentions}
	n.Sections = []section{{Links: []sideLink{{link: v.overviewLink(), pages: []link{v.overviewLink()}}}}}
	queues := v.section("Task queues", queueEntries, use.noQueues, use)
	n.Sections = append(n.Sections, queues, v.section("Rooms", roomEntries, use.noRooms, use))
	if v.c.Archive {
		n.Sections = append(n.Sections, v.section("Archive", archiveEntries, use.noArchive, use))
	}
	n.Sections = append(n.Sections, v.section("Administration", v.adminEntries(), false, use))
	n.Sections = slices.DeleteFunc(n.Sections, func(s section) bool { return len(s.Links) == 0 })
	n.Related = v.relatedPages(n.Sections)
	if len(v.projects) > 1 || !queues.Folded { // projects divide task queues, and nothing else that a newcomer meets
		n.Projects = v.projectLinks()
	}
	return n
}

func (v *visit) overviewLink() link {
	return link{Label: "Overview", URL: v.url(), Icon: "activity", Current: v.here() == v.url() || v.here() == v.projectURL("overview")}
}

// section is folded if it is unused, unless the visitor is on one of its pages.
func (v *visit) section(title string, entries []entry, unused bool, use usage) section {
	s := section{Title: title, Folded: unused}
	for _, e := range entries {
		pages := v.pagesOf(e)
		if len(pages) == 0 {
			continue
		}
		l := sideLink{link: pages[0], pages: pages}
		for _, p := range pages {
			l.Current = l.Current || p.Current
			l.Count = cmp.Or(l.Count, use.countAt(p.URL))
		}
		s.Links = append(s.Links, l)
		s.Folded = s.Folded && !l.Current
	}
	return s
}

// pagesOf returns those that the visitor may open.
func (v *visit) pagesOf(e entry) (pages []link) {
	for _, p := range e {
		url, reads := v.url(p.page), path(p.reads)
		if p.owner == ofProject {
			url, reads = v.projectURL(p.page), v.api(p.reads)
		}
		if v.may(http.MethodGet, reads) {
			pages = append(pages, link{Label: p.label, URL: url, Icon: p.icon, Current: v.within(url)})
		}
	}
	return pages
}

// relatedPages is empty below the pages of an entry, where the breadcrumbs lead back.
func (v *visit) relatedPages(sections []section) []link {
	for _, s := range sections {
		for _, l := range s.Links {
			if len(l.pages) > 1 && slices.ContainsFunc(l.pages, func(p link) bool { return p.URL == v.here() }) {
				return l.pages
			}
		}
	}
	return nil
}

// projectLinks lead to the same list in each project.
func (v *visit) projectLinks() (links []link) {
	samePage := "tasks"
	if v.overviewLink().Current {
		samePage = "overview"
	}
	for _, e := range slices.Concat(queueEntries, v.adminEntries()) {
		for _, p := range e {
			if p.page != "audit" && v.within(v.projectURL(p.page)) { // a role in one project may not read another's log
				samePage = p.page
			}
		}
	}
	for _, p := range v.projects {
		links = append(links, link{Label: p.Name, URL: v.url("p", p.Slug, samePage), Current: p.ID == v.project.ID})
	}
	return links
}

// within reports whether this page is the one at url, or below it. Runs count as below schedules.
func (v *visit) within(url string) bool {
	return strings.HasPrefix(v.here()+"/", url+"/") || url == v.projectURL("schedules") && v.within(v.projectURL("fires"))
}
