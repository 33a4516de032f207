package e2e

import (
	"encoding/json"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/store/migrations"
	"signalbox/transport/api/shape"
)

func (r *accessRig) setups(caller, line string) (out shape.Setups) {
	r.t.Helper()
	must(r.t, json.Unmarshal([]byte(r.want(200, caller, line)), &out))
	return out
}

// disableAll disables what is listed for the key or person at the path.
func (r *accessRig) disableAll(caller, path string) shape.Setups {
	r.t.Helper()
	var ids []string
	for _, s := range r.setups(caller, "GET "+path+"/setups").Items {
		ids = append(ids, s.ID)
	}
	return r.setups(caller, "POST "+path+`/setups/disable {"ids":["`+strings.Join(ids, `","`)+`"]}`)
}

// wantSetups compares with lines of "kind name", and for what somebody created or changed "+who" or "~who".
func wantSetups(t *testing.T, got []shape.Setup, want ...string) {
	t.Helper()
	var lines []string
	for _, s := range got {
		line := s.Kind + " " + s.Name
		for _, act := range []*shape.SetupAct{s.By, s.LastChangedBy} {
			if act != nil {
				line += map[bool]string{true: " +", false: " ~"}[act.Created] + act.Name
			}
		}
		if s.Error != nil {
			line += ": " + *s.Error
		}
		lines = append(lines, line)
	}
	if !slices.Equal(lines, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(lines, "\n"), strings.Join(want, "\n"))
	}
}

// recoverMakers leaves the record of makers as the upgrade would fill it from the audit log.
func (r *accessRig) recoverMakers(before ...string) {
	r.t.Helper()
	r.rewrite(append(before, "DROP TABLE makers", makersScript(r.t))...)
}

func makersScript(t *testing.T) string {
	t.Helper()
	names, err := fs.Glob(migrations.FS, "*_makers.sql")
	must(t, err)
	script, err := migrations.FS.ReadFile(names[0])
	must(t, err)
	return string(script)
}

func (r *accessRig) rewrite(statements ...string) {
	r.t.Helper()
	r.Stop()
	for _, statement := range statements {
		r.Write(statement)
	}
	r.Restart()
}

const aSchedule = `"engine":"celery","kind":"cron","expression":"0 3 * * *","task_name":"add"`

// leakedKey has the key "leaked" and its key "child" set up one of each kind of the task queues and rooms.
func leakedKey(t *testing.T) *accessRig {
	r := auditedAgents(t)
	r.apiKey("leaked", "local", `"role":"admin"`)
	r.apiKey("child", "leaked", `"role":"admin"`)
	r.rewrite() // with the worker offline, the bulk retry stays open
	webhook := `"kind":"webhook","settings":{"url":"$receiver"}}`
	r.create("hook", "leaked", `POST $p/notifications/channels {"name":"hook",`+webhook)
	r.create("team", "key", `POST $p/notifications/channels {"name":"team",`+webhook)
	r.create("other", "key", `POST $p/notifications/channels {"name":"other",`+webhook)
	r.want(200, "child", `PATCH $p/notifications/channels/$team {"settings":{"url":"$receiver/elsewhere"}}`)
	r.want(200, "key", `PATCH $p/notifications/channels/$team {"name":"ops"}`)
	r.create("it", "leaked", `POST $p/notifications/rules {"name":"failures","trigger":"task_failed","channels":["$hook"]}`)
	r.create("it", "child", `POST $p/rules {"name":"again","trigger":"task_failed","action":"retry"}`)
	r.create("nightly", "leaked", `POST $p/schedules {"name":"nightly",`+aSchedule+`}`)
	r.create("it", "leaked", `POST $p/schedules {"name":"off","is_enabled":false,`+aSchedule+`}`)
	r.want(200, "child", `POST $p/schedules:import {"source":"file","schedules":[{"name":"imported",`+aSchedule+`}]}`)
	r.create("bulk", "leaked", `POST $p/bulk-retry-requests {"filter":{"engine":"celery"}}`)
	r.create("it", "leaked", `POST $p/agents {"name":"web"}`)
	r.create("laptop", "child", `POST /api/v1/registration-keys {"label":"laptop"}`)
	r.create("cub", "laptop", `POST /agents {"name":"cub","integration_profile":{"connection_model":"always_on"}}`)
	r.create("it", "leaked", `POST /api/v1/people {"name":"mal","email":"mal@example.org"}`)
	r.want(201, "leaked", `POST /api/v1/people/$cy/password-link`)
	r.create("it", "leaked", `POST /api/v1/invitations {"email":"eve@example.org","role":"viewer"}`)
	return r
}

var setUpByLeakedKey = []string{
	"notification_channel hook +leaked",
	"notification_channel ops ~child +key", // renaming it does not undo where the key pointed it
	"notification_rule failures +leaked",
	"automation_rule again +child",
	"schedule imported +child",
	"schedule nightly +leaked",
	"bulk_retry 1 celery task +leaked",
	"worker web +leaked",
	"room_agent cub +laptop",
	"person cy ~leaked",
	"person mal +leaked",
}

func TestWhatARevokedKeySetUpIsListedAndDisabled(t *testing.T) {
	t.Parallel()
	r := leakedKey(t)
	const key = "/api/v1/api-keys/$leaked"
	wantSetups(t, r.setups("key", "GET "+key+"/setups").Items, slices.Concat([]string{"api_key child +leaked", "registration_key laptop +child",
		"invitation eve@example.org +leaked"}, setUpByLeakedKey)...)
	r.want(204, "key", "DELETE "+key)
	r.rewrite("DELETE FROM audit_log") // as retention does in time
	all := r.setups("key", "GET "+key+"/setups")
	wantSetups(t, all.Items, setUpByLeakedKey...)
	if len(all.Unknown)+all.Hidden > 0 || strings.Contains(r.want(200, "key", "GET /api/v1/invitations"), "eve@") {
		t.Errorf("%+v", all)
	}

	r.create("den", "key", `POST /api/v1/rooms {"name":"den","agent_ids":["$cub"]}`)
	r.connect("cub", "den")
	after := r.disableAll("key", key)
	wantSetups(t, after.Disabled, setUpByLeakedKey...)
	wantSetups(t, after.Items)
	r.want(401, "cub", "GET /agents/$cub/ops")
	r.want(404, "key", "GET /api/v1/connections/cub")
	if got := r.Text("SELECT group_concat(name) FROM notification_channels WHERE is_enabled"); got != "other" {
		t.Errorf("enabled channels: %s", got)
	}
	for _, action := range []string{"notification.channel.updated", "notification.rule.updated", "rule.disabled", "schedule.disabled",
		"command.cancelled", "agent.token.revoked", "room_agent.rotated", "person.disabled"} {
		if r.Count("SELECT count(*) FROM audit_log WHERE action = ? AND user_id = ?", action, r.ids["key"]) == 0 {
			t.Errorf("no audit row %s by the caller", action)
		}
	}
}

func TestSetupsKeepToTheCallersPermissions(t *testing.T) {
	t.Parallel()
	r := leakedKey(t)
	const key = "/api/v1/api-keys/$leaked"
	r.want(204, "key", "DELETE "+key)
	r.apiKey("narrow", "local", `"role":"admin","scopes":["auth:write","schedules:write","notifications:read"]`)
	seen := r.setups("narrow", "GET "+key+"/setups")
	if len(seen.Items) != 5 || seen.Hidden != len(setUpByLeakedKey)-5 {
		t.Errorf("%d listed, %d hidden", len(seen.Items), seen.Hidden)
	}
	before := r.State("audit_log", "api_keys", "meta")
	for _, body := range []string{`{}`, `{"ids":[]}`, `{"ids":["x"]}`, `{"ids":["$nightly"],"all":true}`} {
		r.want(422, "narrow", "POST "+key+"/setups/disable "+body)
	}
	after := r.setups("narrow", "POST "+key+`/setups/disable {"ids":["$hook","$bulk","$other","$absent"]}`)
	wantSetups(t, after.Items[:1], "notification_channel hook +leaked: you lack the permission")
	wantSetups(t, after.Disabled)
	r.Unchanged(before, "audit_log", "api_keys", "meta")
	wantSetups(t, r.disableAll("narrow", key).Disabled, "schedule imported +child", "schedule nightly +leaked")

	r.create("shop", "local", `POST /api/v1/projects {"slug":"shop","name":"Shop"}`)
	r.apiKey("bound", "local", `"role":"admin","project_id":"$shop"`)
	r.want(404, "bound", "GET "+key+"/setups")
	r.want(404, "key", "GET /api/v1/api-keys/$absent/setups")
}

func TestSetupsThatCannotBeDisabledSaySo(t *testing.T) {
	t.Parallel()
	r := newAccessRig(t, appliancetest.Start(t, frozen()))
	r.apiKey("leaked", "local", `"role":"admin"`)
	r.NewProject("shop")
	r.create("it", "leaked", `POST /api/v1/projects/shop/schedules {"name":"dormant",`+aSchedule+`}`)
	r.Archive("shop")
	after := r.disableAll("local", "/api/v1/api-keys/$leaked")
	wantSetups(t, after.Items, "schedule dormant +leaked: its project is archived; it acts again when the project is restored")
}

func TestSetupsDropTheBufferedRunsThatTheCircuitBreakerLeft(t *testing.T) {
	t.Parallel()
	r := newAccessRig(t, appliancetest.Start(t, frozen()))
	r.apiKey("leaked", "local", `"role":"admin"`)
	r.create("it", "leaked", `POST /api/v1/projects/default/schedules {"name":"waiting",`+aSchedule+`}`)
	r.try("leaked", "POST /api/v1/projects/default/schedules/$it/trigger")
	r.Stop()
	r.Write(`UPDATE schedules SET is_enabled = 0, next_run_at = NULL`)
	r.Restart()
	wantSetups(t, r.disableAll("local", "/api/v1/api-keys/$leaked").Disabled, "schedule waiting +leaked")
	if n := r.Count("SELECT count(*) FROM pending_fires"); n != 0 {
		t.Errorf("%d runs are still buffered", n)
	}
}

func TestOnlyAnEnabledRuleWarnsThatItWillStop(t *testing.T) {
	t.Parallel()
	r := newAccessRig(t, appliancetest.Start(t, frozen()))
	r.apiKey("leaked", "local", `"role":"admin"`)
	const rules = "/api/v1/projects/default/rules"
	r.create("it", "leaked", "POST "+rules+` {"name":"again","trigger":"task_failed","action":"retry"}`)
	r.want(204, "local", "DELETE /api/v1/api-keys/$leaked")
	r.contains("local", "GET "+rules, "It will stop")
	r.disableAll("local", "/api/v1/api-keys/$leaked")
	if list := r.want(200, "local", "GET "+rules); strings.Contains(list, "It will stop") {
		t.Errorf("a disabled rule warns: %s", list)
	}
}

func TestACommandThatWaitsForItsWorkerIsASetup(t *testing.T) {
	t.Parallel()
	r := newAccessRig(t, appliancetest.Start(t, frozen()))
	r.apiKey("leaked", "local", `"role":"admin"`)
	worker := r.Mint("worker")
	ws := open(t, worker.Config)
	must(t, ws.Conn().WriteJSON(json.RawMessage(worker.HelloFrame())))
	must(t, ws.AwaitAck())
	r.rewrite() // the restart leaves the worker offline
	r.try("leaked", `POST /api/v1/projects/default/commands/purge-queue {"agent_id":"`+worker.ID.String()+`","queue":"q","force":true}`)
	r.want(204, "local", "DELETE /api/v1/api-keys/$leaked")
	wantSetups(t, r.disableAll("local", "/api/v1/api-keys/$leaked").Disabled, "command purge_queue +leaked")
	if status := r.Text("SELECT status FROM commands"); status != "cancelled" {
		t.Errorf("the command is %s", status)
	}
}

func TestWhatAUserSetUpIncludesWhatTheirKeysDid(t *testing.T) {
	t.Parallel()
	r := newAccessRig(t, appliancetest.Start(t, frozen()))
	r.person("ben", "user")
	r.want(200, "local", `POST /api/v1/memberships {"person":"$ben","role":"admin"}`)
	r.apiKey("his", "local", `"role":"admin"`)
	r.rewrite("UPDATE api_keys SET person_no = (SELECT person_no FROM people WHERE name = 'ben') WHERE name = 'his'")
	r.apiKey("script", "his", `"role":"admin"`)
	r.create("it", "script", `POST /api/v1/projects/default/schedules {"name":"nightly",`+aSchedule+`}`)
	r.want(200, "local", "POST /api/v1/people/$ben/disable")
	wantSetups(t, r.setups("local", "GET /api/v1/people/$ben/setups").Items, "schedule nightly +script")
	wantSetups(t, r.disableAll("local", "/api/v1/people/$ben").Disabled, "schedule nightly +script")
}

func TestUpgradeRecoversMakersFromTheAuditLog(t *testing.T) {
	t.Parallel()
	r := leakedKey(t)
	const list = "GET /api/v1/api-keys/$leaked/setups"
	r.want(204, "key", "DELETE /api/v1/api-keys/$leaked")
	r.recoverMakers()
	all := r.setups("key", list)
	wantSetups(t, all.Items, setUpByLeakedKey...)
	wantSetups(t, all.Unknown)

	r.recoverMakers("DELETE FROM audit_log")
	all = r.setups("key", list)
	wantSetups(t, all.Items, "notification_channel hook ~leaked", "notification_channel ops ~child", "automation_rule again ~child",
		"bulk_retry 1 celery task +leaked")
	wantSetups(t, all.Unknown, "notification_rule failures", "schedule imported", "schedule nightly", "worker web", "worker worker",
		"room_agent ann_bot", "room_agent cub", "room_agent cy_bot", "person ann", "person cy", "person mal")

	r.apiKey("young", "local", `"role":"admin"`) // all that it does is on record
	wantSetups(t, r.setups("key", "GET /api/v1/api-keys/$young/setups").Unknown)
}

func TestARevokedKeysPolicyIsNamedAndStopped(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	a := newArchiveRig(t)
	a.start()
	a.nas.Put("content", "films/a", noise(1, 1000))
	a.nas.Put("content", "books/a", noise(2, 1000))
	a.resource(a.nas, "films")
	r := newAccessRig(t, a.Server)
	r.ids["nas"], r.ids["vault"] = a.nas.ID.String(), a.vault.ID.String()
	r.apiKey("leaked", "local", `"role":"admin"`)
	r.apiKey("ops", "local", `"role":"admin"`)
	r.create("policy", "leaked", `POST /api/v1/archive/policies {"name":"move","rule":{"source":"$nas","select":{"paths":["nas-content/films"]},"copies":1,`+
		`"on":[{"daemon":"$vault"}],"keep_free_bytes":1,"give_up":{"retention_seconds":86400}}}`)
	r.want(200, "ops", `POST /api/v1/archive/policies/move/enable {"revision":1}`)
	var jobs struct{ Items []shape.Job }
	a.Eventually("the eviction", func() bool {
		a.Do("GET", "/jobs", nil, 200, &jobs)
		return len(jobs.Items) > 0 && jobs.Items[0].Operation == "evict"
	})
	evict := a.awaitWait(jobs.Items[0].ID, "retention").ID
	var j shape.JobDetail
	a.Do("GET", "/jobs/"+evict, nil, 200, &j)
	if p := j.Policy; p == nil || p.Name != "move" || p.CreatedBy != r.ids["leaked"] || *p.CreatedByName != "leaked" || j.CreatedBy != r.ids["ops"] {
		t.Errorf("policy %+v, job by %q", p, j.CreatedBy)
	}

	a.restartWith(func() { a.Write("UPDATE archive_batches SET started_by = ''; DROP TABLE makers; " + makersScript(t)) })
	if by := a.Text("SELECT started_by FROM archive_batches"); by != r.ids["ops"] {
		t.Errorf("after an upgrade its jobs are made by %q", by)
	}
	a.online(a.nas)
	a.online(a.vault)

	r.want(200, "local", `PATCH /api/v1/archive/queue {"paused":true}`)
	r.create("batch", "leaked", `POST /api/v1/batches {"operation":"transfer","source":"$nas","target":"$vault",`+
		`"select":{"paths":["nas-content/books"]},"policies":{"keep_free_bytes":1}}`)
	a.Eventually("the preview", func() bool { return a.Count("SELECT count(*) FROM archive_batches WHERE state = 'previewed'") == 1 })
	r.want(200, "leaked", "POST /api/v1/batches/$batch/start")
	transfer, err := json.Marshal(a.transfer("books", nil))
	must(t, err)
	r.create("it", "leaked", "POST /api/v1/job-previews?wait=120 "+string(transfer))
	r.create("back", "leaked", `POST /api/v1/routes {"name":"back","source":"$vault","target":"$nas","source_root":"vault-outbox","target_root":"nas-receive"}`)
	a.vault.Stop() // so that the next job stays open
	r.create("transfer", "leaked", `POST /api/v1/jobs {"preview_id":"$it"}`)
	r.want(204, "local", "DELETE /api/v1/api-keys/$leaked")

	after := r.disableAll("local", "/api/v1/api-keys/$leaked")
	wantSetups(t, after.Items)
	wantSetups(t, after.Disabled, "policy move +leaked ~ops", "batch "+a.Text("SELECT title FROM archive_batches WHERE operation = 'transfer'")+" +leaked",
		"job books +leaked", "job films +leaked ~ops", "route back +leaked")
	a.vault.Start()
	a.await(r.ids["transfer"], "cancelled")
	a.await(evict, "cancelled")
	if _, err := os.Stat(a.nas.Path("content", "films/a")); err != nil {
		t.Errorf("the source is not back: %v", err)
	}
}
