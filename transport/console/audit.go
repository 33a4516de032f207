package console

import (
	"cmp"
	"encoding/json"
	"net/http"

	"github.com/google/uuid"

	"signalbox/transport/api/shape"
)

func auditRoutes() []route {
	return []route{
		show("/audit", auditPage),
		show("/p/{slug}/audit", auditPage),
		act("/audit/verify", verifyAudit),
	}
}

// auditAreas are beginnings of actions to suggest.
var auditAreas = []string{"agent.", "api_key.", "archive.", "backup.", "command.", "failure.", "membership.", "notification", "person.",
	"person.login", "project.", "room.", "room_agent.", "rule.", "schedule."}

// The pages of targets, by their type.
var (
	auditTargets        = map[string]string{"person": "people", "room": "rooms", "room_agent": "room-agents", "archive_job": "jobs"}
	auditProjectTargets = map[string]string{"agent": "agents", "command": "commands", "failure": "failures", "schedule": "schedules",
		"automation_rule": "automation"}
)

type auditRow struct {
	shape.AuditEntry
	Who, Target    link
	Project, State string
}

func (v *visit) auditRow(e shape.AuditEntry) auditRow {
	slug := v.slugOfProject(e.ProjectID)
	row := auditRow{AuditEntry: e, Project: v.projectName(slug), Who: link{Label: auditActor(e)}}
	if e.UserID != nil {
		q := v.URL.Query()
		q.Del("cursor")
		q.Set("user_id", *e.UserID)
		row.Who.URL = withQuery(v.here(), q)
	}
	var about struct{ Name, Slug string }
	_ = json.Unmarshal(e.Metadata, &about) // many rows name nothing
	row.Target.Label = cmp.Or(about.Name, about.Slug, words(e.TargetType)+" "+auditID(e.TargetID))
	if kind := auditTargets[e.TargetType]; kind != "" && e.TargetID != nil && v.may(http.MethodGet, path(kind)) {
		row.Target.URL = v.url(kind, e.TargetID)
	} else if kind := auditProjectTargets[e.TargetType]; kind != "" && e.TargetID != nil && slug != "" {
		row.Target.URL = v.url("p", slug, kind, e.TargetID)
	}
	switch {
	case e.Outcome == "deny":
		row.State = "denied"
	case e.Result != "success":
		row.State = e.Result
	}
	return row
}

// auditID shortens a UUID, and keeps more of an id that is a name.
func auditID(id *string) string {
	if uuid.Validate(plain(id)) != nil {
		return clip(32, id)
	}
	return short(id)
}

func auditActor(e shape.AuditEntry) string {
	switch {
	case plain(e.UserID) == "local":
		return actor(e.UserID)
	case e.UserID == nil:
		return cmp.Or(plain(e.SourceIP), "Signalbox")
	}
	return cmp.Or(plain(e.UserName), auditID(e.UserID))
}

func (v *visit) auditFilters() filters {
	return v.filters(
		field{Name: "action_prefix", Label: "Action starts with", Options: options(auditAreas...)},
		field{Name: "outcome", Label: "Outcome", Kind: "select", Options: []option{{Label: "Any"}, {Value: "allow", Label: "Allowed"},
			{Value: "deny", Label: "Denied"}, {Value: "failure", Label: "Failed"}, {Value: "error", Label: "Error"}}},
		sinceFilter(),
		field{Name: "user_id", Kind: "hidden"})
}

func auditPage(v *visit) (*page, error) {
	source, where := "/audit", "on this server"
	if v.PathValue("slug") != "" {
		source, where = v.api("audit"), "in "+v.project.Name
	}
	command := withFlags("audit list", "project", v.PathValue("slug"), "action", v.value("action_prefix"), "outcome", v.value("outcome"),
		"since", v.value("since"), "user", v.value("user_id"))
	f := v.auditFilters()
	l, err := listOf[shape.AuditEntry](v, source, f.Query)
	if err != nil {
		return nil, err
	}
	rows := make([]auditRow, len(l.Items))
	for i, e := range l.Items {
		rows[i] = v.auditRow(e)
	}
	p := &page{View: "audit", Title: "Audit log", Lead: "Who did what " + where + ", newest first.", Live: true, CLI: cli(command...),
		Data: struct {
			Filters filters
			List    list[shape.AuditEntry]
			Rows    []auditRow
		}{f, l, rows}}
	if f.Query.Has("user_id") && len(rows) > 0 {
		p.Lead = "What " + rows[0].Who.Label + " did " + where + ", newest first."
	}
	if v.may(http.MethodPost, "/audit/verify") {
		p.Actions = []action{{Label: "Verify log", URL: v.url("audit", "verify"), Icon: "shield-check", Post: true}}
		if v.project.Slug != "" {
			p.Tabs = []link{{Label: "Whole server", URL: v.url("audit"), Current: source == "/audit"},
				{Label: v.project.Name, URL: v.projectURL("audit"), Current: source != "/audit"}}
		}
	}
	return p, nil
}

var auditBreaks = map[string]string{
	"row_changed":  "This entry was changed after it was written.",
	"row_missing":  "An entry was deleted here.",
	"out_of_order": "This entry was moved.",
	"tail_cut":     "The newest entries were deleted.",
	"mark_changed": "The record of where the log begins or ends was changed.",
	"unknown_key":  "This entry was signed with a master secret that is no longer configured.",
}

func verifyAudit(v *visit) (*page, error) {
	var verdict shape.AuditVerdict
	if err := v.call(http.MethodPost, "/audit/verify", nil, &verdict); err != nil {
		return nil, err
	}
	if verdict.Broken == nil {
		return done(v.back(v.url("audit")), "The log is intact: checked "+count(verdict.Checked, "entry", "entries")+"."), nil
	}
	f := form{Title: "The audit log failed its check at entry " + number(verdict.Broken.Seq), Cancel: v.url("audit"), CLI: cli("audit", "verify"),
		Error: cmp.Or(auditBreaks[verdict.Broken.Reason], sentence(words(verdict.Broken.Reason))),
		Text:  []string{"Later entries were not checked. Keep a copy of the database as it is now, and compare it with an earlier backup."}}
	return f.page(), nil
}
