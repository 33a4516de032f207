package contract

import (
	"regexp"
	"slices"
	"strings"
)

// fieldTable holds a value for some fields (separated by spaces) of the routes whose request contains a text. The first match counts.
// A field stands for everything inside it too; "field=n" is one of its limits.
type fieldTable []struct{ route, fields, value string }

// definitionPrefix leads to a rule or a schedule inside a body. The tables leave it out.
var definitionPrefix = regexp.MustCompile(`^(rule|rules\.0|schedules\.0)\.`)

func (t fieldTable) find(r route, field string) string {
	field = strings.TrimPrefix(field, definitionPrefix.FindString(field))
	covers := func(name string) bool {
		return strings.HasPrefix(field+".", name+".") || strings.HasPrefix(field, name+"=")
	}
	for _, row := range t {
		if strings.Contains(r.request, row.route) && slices.ContainsFunc(strings.Fields(row.fields), covers) {
			return row.value
		}
	}
	return ""
}

// bodies replace valid requests that would conflict with what earlier requests have stored, or with most fields.
var bodies = fieldTable{
	{"/schedules:import", "body", `{"source":"file","schedules":[{"name":"{n}","engine":"celery","kind":"cron",` +
		`"expression":"0 0 29 2 *","task_name":"app.run"}]}`},
	{"/rules:dry-run", "body", `{"name":"{n}","trigger":"task_failed","action":"retry"}`},
	{"PATCH /projects/{slug}/rules/", "body", `{"trigger":"task_failed","action":"retry","task":null,"queue":null,"engine":null,` +
		`"exception":null,"message":null,"times":null,"backoff":null,"agent":null,"failures":null,"within":null,"depth":null,"for":null,"grow_by":null,"ceiling":null}`},
	{"PATCH /projects/{other}", "body", `{"allowed_schedulers":null}`},
	{"/snapshots/fetch", "body", `{"path":"nothing","pages":["` + strings.Repeat("a", 64) + `"],` +
		`"files":[{"path":"a","bytes":1,"sha256":"` + strings.Repeat("a", 64) + `"}]}`},
}

// formats are patterns (see pad) for texts that do not allow every character. An empty one allows all.
var formats = fieldTable{
	{"/rules", "engine", ""},
	{"/room-agents", "name", "*"},
	{"/bridges", "name url", "*"},
	{"/daemon-invitations", "address", "https://localhost/*"},
	{"/daemon-invitations", "name", "*"},
	{"/brokers", "url", "redis://{receiver}/0?a=*"},
	{"", "engine engines.0 filter.engine scheduler slug environment default_scheduler_owner allowed_schedulers.0 alias ssh.host ssh.user", "*"},
	{"", "select.trackers.0", "https://t.invalid/*"},
	{"", "rate", "1#"},
	{"", "expression", "0 0 29 2~1"},
	{"", "hours", "08:00-18:00~UTC"},
	{"", "email", "*@example.com"},
	{"", "icon_url", "http://localhost/*"},
	{"", "destination.dir", "%a"},
	{"/archive/folders", "from.machine to.machine", "%a"},
	{"/archive/folders", "from.path", "/from/%a"},
	{"/archive/folders", "to.path", "/to/%a"},
	{"/archive/versions", "path", "%a"},
	{"/archive/restores", "path", "%a"},
	{"/archive/snapshots", "path files.0.path", "%a"},
	{"/archive/snapshots", "pages.0 files.0.sha256", "#"},
	{"", "path", "{dir}/%a"},
	{"", "scopes.0", "tasks:read"},
	{"", "ids.0", "{unknown}"},
	{"", "policy", `{"rules":[~]}`},
	{"", "payload", `{"engine":"celery",~"task_id":"t1"}`},
	{"", "integration_profile", `{"connection_model":"always_on","a":"*"}`},
}

// companions are changes to the valid request that a field needs.
var companions = fieldTable{
	{"/retry-task", "override_args override_kwargs", `{"override_args":[],"override_kwargs":{}}`},
	{"/retry-task", "eta", `{"eta_seconds":null}`},
	{"/bulk-retry-requests", "filter.task_ids", `{"filter":{"engine":"celery","task_ids":["t1"]}}`},
	{"/bulk-delete", "task_ids", `{"filter_state":null,"task_ids":["celery:gone"]}`},
	{"/schedules:", "source_filter", `{"source":null}`},
	{"/rules", "depth grow_by ceiling", `{"trigger":"queue_deep","action":"grow_pool","depth":5,"ceiling":1000}`},
	{"/rules", "failures", `{"action":"restart_worker"}`},
	{"/rules", "agent", `{"trigger":"agent_away","action":"notify","channels":["{channel}"]}`},
	{"{slug}/rules", "channels", `{"channels":["{channel}"]}`},
	{"/rooms", "agent_ids person_ids", `{"agent_ids":["{agent}"],"person_ids":["{person}"]}`},
	{"/inventory", "resource", `{"scope":"content_tree"}`},
	{"", "select.exclude", `{"select":{"all":true}}`},
	{"", "select", `{"select":{}}`},
	{"/policies", "refresh_limit_percent keep_versions_seconds", `{"refresh":true}`},
	{"/policies", "keep_deleted_seconds", `{"refresh":true,"keep_versions_seconds":86400}`},
	{"/policies", "max_away_seconds", `{"on":[{"daemon":"{target}"}],"to":null}`},
	{"/policies", "on", `{"on":[{"daemon":"{target}"}],"to":null}`},
	{"/policies", "to", `{"to":[{"daemon":"{target}"}]}`},
	{"/routes", "ssh", `{"kind":"rsync_ssh","ssh":{"host":"127.0.0.1","user":"u",` +
		`"host_key":"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8g"}}`},
	{"/held/", "ids", `{"all":false}`},
}

// unreachableLimits say why a request at the limit is refused in this world. It must still not be too large.
var unreachableLimits = fieldTable{
	{"/commands/", "engine filter.engine priority", "depends on the agent's engines"},
	{"/commands", "target_id", "must agree with the payload"},
	{"", "person as group upload_ids source_root target_root channels.0 task_ids.0 filter.task_ids.0", "must name something that exists"},
	{"/room-grants", "project", "must name something that exists"},
	{"/notifications/rules", "excluded_projects excluded_projects.0", "must name something that exists"},
	{"/held/run", "ids", "must name something that exists"},
	{"/archive/held/", "ids", "must name something that exists"},
	{"/backup", "path", "must name something that exists"},
	{"/bulk-retry-requests", "filter.state filter.status", "must be a state; the type is shared with a command that passes any text on"},
	{"/schedules", "expression=1 timezone", "no valid one has that length"},
	{"/schedules:", "scheduler", "must be signalbox"},
	{"/mention-channel", "settings", "the sum of limits that depend on the kind"},
	{"/channels", "settings", "the sum of limits that depend on the kind"},
	{"/cancel", "items=500", "the batch has one item"},
	{"/sso", "email", "needs a user who enrolled with an unverified address"},
	{"/policies", "on=32 to=32", "needs that many daemons"},
	{"/policies", "select.names", "always refused"},
	{"/routes", "ssh.host_key", "must be a real key"},
	{"/brokers", "ca", "must be real certificates"},
}

// lenientLimits say why a request beyond the limit is not refused.
var lenientLimits = fieldTable{
	{"/bulk-retry-requests", "filter.engine=40", "a longer name matches no task"},
	{"POST /projects/{slug}/schedules", "source=1 timezone=1", "empty means the default"},
	{"/schedules:", "source=64", "the import's source replaces that of a schedule"},
	{"/inventory", "resource=160", "the daemon is offline, which is reported first"},
}

// unboundedTexts say why a text states no limit.
var unboundedTexts = fieldTable{
	{"", "action timezone within for backoff scopes.0", "a word from a list, or a duration"},
	{"", "ids.0 upload_ids.0 thread_id before project_slug destination.root select.names.0", "names something that exists"},
	{"/disk/limit", "limit", "a word from a list, or a size"},
	{"/inventory", "text name", "the service has no limit"},
	{"", "indices destination.category destination.labels.0", "the service has no limit"},
}
