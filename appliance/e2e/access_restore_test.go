package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/ops/recovery"
	"signalbox/store"
	"signalbox/store/storetest"
)

const reviewPath = "/db/review"

func login(name, password string) string {
	return `POST /gateway/auth/login {"email":"` + name + `@example.org","password":"` + password + `"}`
}

// restoreMatrix has a change that is made after the backup, and a request that works before it and not after it.
var restoreMatrix = []struct {
	change, caller, request string
	undone                  bool // by every restore
}{
	{change: "DELETE /api/v1/api-keys/$leaked", caller: "leaked", request: "GET /api/v1/api-keys"},
	{caller: "offspring", request: "GET /api/v1/projects"},
	{change: `POST /api/v1/api-keys/$wide/narrow {"scopes":["tasks:read"]}`, caller: "wide", request: "GET /api/v1/projects/default/schedules"},
	{change: "DELETE /api/v1/projects/default/agents/$worker", caller: "worker", request: "GET /api/v1/agent/commands?wait=0"},
	{change: "DELETE /api/v1/registration-keys/$registrant", caller: "registrant",
		request: `POST /agents {"name":"a$try","integration_profile":{"connection_model":"always_on"}}`},
	{change: "POST /api/v1/people/$fired/disable", caller: "fired", request: "GET /gateway/auth/me"},
	{caller: "stranger", request: login("fired", "long enough")},
	{caller: "fired_bot", request: "GET /agents/$fired_bot/ops"},
	{change: `PUT /api/v1/people/$phished/password {"password":"a new password"}`, caller: "phished", request: "GET /gateway/auth/me"},
	{caller: "stranger", request: login("phished", "long enough")},
	{change: "DELETE /api/v1/sessions/$stolen_session", caller: "stolen", request: "GET /gateway/auth/me"},
	{change: `PUT /api/v1/people/$boss/role {"role":"user"}`, caller: "boss", request: "GET /gateway/rooms/$vault"},
	{change: "DELETE /api/v1/projects/default/memberships/$ann", caller: "ann", request: "GET /console/p/default/tasks"},
	{change: `POST /api/v1/projects/default/memberships {"person":"$boss","role":"viewer"}`, caller: "boss", request: "GET /console/p/default/schedules/new"},
	{change: "DELETE /api/v1/rooms/$vault/people/$ann", caller: "ann", request: "GET /gateway/rooms/$vault"},
	{change: "DELETE /api/v1/rooms/$vault/agents/$ann_bot", caller: "ann_bot", request: `POST /agents/$ann_bot/message {"room_id":"$vault","content":"x"}`},
	{change: `PATCH /api/v1/rooms/$plaza {"read_visibility":"private","write_visibility":"private"}`, caller: "ann", request: "GET /gateway/rooms/$plaza"},
	{change: "POST /api/v1/room-agents/$boss_bot/rotate", caller: "boss_bot", request: "GET /agents/$boss_bot/ops"},
	{change: "DELETE /api/v1/room-agents/$stolen_bot", caller: "stolen_bot", request: "GET /agents/$stolen_bot/ops"},

	{caller: "local", request: "GET /api/v1/room-agents/$stolen_bot", undone: true},
	{change: "DELETE /api/v1/rooms/$attic", caller: "ann", request: "GET /gateway/rooms/$attic", undone: true},
}

// restoreRig is a server whose backup is from before the changes of restoreMatrix.
type restoreRig struct {
	*accessRig
	backup string
}

func newRestoreRig(t *testing.T) restoreRig {
	r := restoreRig{accessRig: newAccessRig(t, appliancetest.Start(t))}
	r.apiKey("leaked", "local", `"role":"admin"`)
	r.apiKey("offspring", "leaked", `"role":"viewer"`)
	r.apiKey("wide", "local", `"role":"viewer","scopes":["tasks:read","schedules:read"]`)
	r.create("worker", "local", `POST /api/v1/projects/default/agents {"name":"worker"}`)
	r.create("registrant", "local", "POST /api/v1/registration-keys")
	r.person("stolen", "user")
	r.create("stolen_session", "local", "GET /api/v1/sessions")
	for name, role := range map[string]string{"fired": "user", "phished": "user", "boss": "admin", "ann": "user"} {
		r.person(name, role)
	}
	for _, name := range []string{"ann", "boss"} {
		r.want(200, "local", `POST /api/v1/projects/default/memberships {"person":"$`+name+`","role":"admin"}`)
	}
	r.create("plaza", "local", `POST /api/v1/rooms {"name":"plaza"}`)
	for _, name := range []string{"vault", "attic"} {
		r.create(name, "local", `POST /api/v1/rooms {"name":"`+name+`","read_visibility":"private","write_visibility":"private","agent_ids":["$ann_bot"]}`)
		r.want(200, "local", `POST /api/v1/rooms/$`+name+`/people {"person_ids":["$ann"]}`)
		r.create(name+"_secret", "local", `POST /api/v1/rooms/$`+name+`/messages {"body":"hunter2","request_id":"1"}`)
	}
	r.create("typo", "local", `POST /api/v1/rooms/$vault/messages {"body":"hunter3","request_id":"2"}`)
	r.want(200, "local", `PUT /api/v1/room-agents/$ann_bot/approvers {"person_ids":["$boss"]}`)
	r.wantAccess("before", func(bool) bool { return true })
	r.backup = backUpServer(t, r.Server)

	r.want(200, "local", "DELETE /api/v1/room-messages/$vault_secret")
	r.want(200, "local", "DELETE /api/v1/room-messages/$attic_secret")
	r.want(200, "local", `PATCH /api/v1/room-messages/$typo {"body":"corrected"}`)
	r.want(200, "local", `PUT /api/v1/room-agents/$ann_bot/approvers {"person_ids":[]}`)
	for _, row := range restoreMatrix {
		if row.change == "" {
			continue
		}
		if status, body := r.try("local", row.change); status/100 != 2 {
			t.Fatalf("%s: %d %s", row.change, status, body)
		}
	}
	r.wantAccess("changed", func(bool) bool { return false })
	r.Stop()
	return r
}

func (r restoreRig) wantAccess(when string, works func(undone bool) bool) {
	r.t.Helper()
	r.ids["try"] = when
	for _, row := range restoreMatrix {
		if status, body := r.try(row.caller, row.request); (status/100 == 2) != works(row.undone) || status >= 500 {
			r.t.Errorf("%s: %s as %s: %d %.200s", when, row.request, row.caller, status, body)
		}
	}
}

func rollBack(t *testing.T, s *appliancetest.Server) (c recovery.Carryover) {
	t.Helper()
	w := testkit.Must(store.FindWayBack(t.Context(), s.DatabasePath(), storetest.Schema(t)))
	defer w.Close()
	testkit.Must(w.Take(t.Context(), s.Now(), c.Apply))
	return c
}

func TestAccessAfterARestore(t *testing.T) {
	t.Parallel()
	for name, goBack := range map[string]func(restoreRig) recovery.Carryover{
		"restore": func(r restoreRig) recovery.Carryover { return restoreCarrying(r.t, r.Server, r.backup) },
		"restore twice": func(r restoreRig) recovery.Carryover {
			restoreCarrying(r.t, r.Server, r.backup)
			for _, kept := range testkit.Must(filepath.Glob(r.DatabasePath() + ".before-restore-*")) {
				must(r.t, os.Remove(kept))
			}
			return restoreCarrying(r.t, r.Server, r.backup)
		},
		"rollback": func(r restoreRig) recovery.Carryover {
			must(r.t, os.Rename(r.backup, r.DatabasePath()+".pre-v100-20270101T000000Z.bak"))
			return rollBack(r.t, r.Server)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRestoreRig(t)
			if c := goBack(r); c.Incomplete != nil || c.Admins != nil {
				t.Errorf("%+v", c)
			}
			r.Restart()
			r.wantAccess("after", func(undone bool) bool { return undone })
			r.want(200, "stranger", login("phished", "a new password"))
			r.contains("local", "GET /api/v1/room-agents/$ann_bot/approvers", `"named":false`)
			r.contains("local", "GET /api/v1/room-messages/$typo", "corrected")
			r.contains("local", "GET /api/v1/room-messages/$attic_secret", "[deleted]")
			content := testkit.Must(os.ReadFile(r.DatabasePath()))
			if strings.Contains(string(content), "hunter") || hasTrouble(r.Server, "lost_changes") {
				t.Errorf("an old text is in the database, or a review is due: %+v", statusOf(r.Server).Attention)
			}
			r.contains("local", "POST /api/v1/db/check", `"ok":true`)
			r.Restart()
			for _, want := range [][3]string{{"leaked", "revoked API key"}, {"worker", "revoked agent"}, {"fired", "disabled user"},
				{"stolen_session", "ended session"}, {"ann", "removed role", "default"}, {"ann", "removed room member", "vault"},
				{"ann_bot", "removed room member", "vault"}, {"vault_secret", "deleted message"}} {
				if n := r.Count(`SELECT count(*) FROM audit_log WHERE action = 'restore.carried_over' AND target_id = ?
					AND metadata ->> 'change' = ? AND coalesce(metadata ->> 'in', '') = ?`, r.ids[want[0]], want[1], want[2]); n != 1 {
					t.Errorf("%d audit rows for %q", n, want)
				}
			}
		})
	}
}

func TestAccessAfterARestoreWithoutTheFormerDatabase(t *testing.T) {
	t.Parallel()
	r := newRestoreRig(t)
	must(t, os.Remove(r.DatabasePath()))
	for range 2 { // the second restore has a former database, which knows no more than the backup
		if c := restoreCarrying(t, r.Server, r.backup); c.Incomplete == nil {
			t.Errorf("%+v", c)
		}
		r.Restart()
		r.wantAccess("after", func(bool) bool { return true })
		if !hasTrouble(r.Server, "lost_changes") {
			t.Error("no review is due")
		}
		r.Stop()
	}
	r.Restart()
	r.want(403, "offspring", "POST /api/v1"+reviewPath)
}

func TestLostChangesNeedAttention(t *testing.T) {
	t.Parallel()
	olderFile := func(t *testing.T, s *appliancetest.Server) {
		older := testkit.Must(os.ReadFile(s.DatabasePath()))
		s.Restart()
		s.NewProject("acknowledged")
		s.Stop()
		must(t, os.WriteFile(s.DatabasePath(), older, 0o600))
	}
	for name, c := range map[string]struct {
		lose func(t *testing.T, s *appliancetest.Server, backup string)
		says string
	}{
		"an older file": {func(t *testing.T, s *appliancetest.Server, _ string) { olderFile(t, s) }, "write-ahead log"},
		"no file":       {func(t *testing.T, s *appliancetest.Server, _ string) { must(t, os.Remove(s.DatabasePath())) }, "missing or empty"},
		"a backup by hand": {func(t *testing.T, s *appliancetest.Server, backup string) {
			must(t, os.Rename(backup, s.DatabasePath()))
		}, "restored or replaced"},
		"a restore over an older file": {func(t *testing.T, s *appliancetest.Server, backup string) {
			olderFile(t, s)
			restoreCarrying(t, s, backup)
		}, "restored or replaced"},
		"a restore over a damaged file": {func(t *testing.T, s *appliancetest.Server, backup string) {
			must(t, os.Truncate(s.DatabasePath(), 8192))
			restoreCarrying(t, s, backup)
		}, "restored or replaced"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := appliancetest.Start(t)
			s.Do("POST", reviewPath, nil, 409, nil)
			backup := backUpServer(t, s)
			s.Stop()
			c.lose(t, s, backup)
			s.Restart()
			s.Restart()
			newAccessRig(t, s).contains("local", "GET /api/v1/status", "trouble-lost_changes", c.says)
			s.Do("POST", reviewPath, nil, 204, nil)
			if hasTrouble(s, "lost_changes") || s.Count(`SELECT count(*) FROM audit_log WHERE action = 'access.reviewed'`) != 1 {
				t.Errorf("after the review: %+v", statusOf(s).Attention)
			}
		})
	}
}

func TestARestoreKeepsSecondFactorsAsTheyAre(t *testing.T) {
	t.Parallel()
	r := newAccessRig(t, appliancetest.Start(t))
	for _, name := range []string{"keeps", "drops", "adds"} {
		r.person(name, "user")
	}
	write := func(statement string) {
		r.Stop()
		r.Write(statement)
		r.Restart()
	}
	const enable = `INSERT OR IGNORE INTO second_factors SELECT person_no, x'01', 0, 0, NULL FROM people WHERE name IN `
	write(enable + `('keeps', 'drops'); INSERT INTO recovery_codes SELECT person_no, randomblob(32) FROM second_factors`)
	backup := backUpServer(t, r.Server)
	write(`DELETE FROM recovery_codes; DELETE FROM second_factors; ` + enable + `('keeps', 'adds');
		INSERT INTO recovery_codes SELECT person_no, zeroblob(32) FROM second_factors`)
	restoreServer(t, r.Server, backup)
	got := r.Text(`SELECT group_concat(name || ':' || (code_hash = zeroblob(32)), ' ' ORDER BY name)
		FROM second_factors JOIN people USING (person_no) JOIN recovery_codes USING (person_no)`)
	if got != "adds:1 keeps:1" {
		t.Errorf("users with a factor, and whether each code is a present one: %s", got)
	}
}

func TestARestoreLocksOutNoLastAdmin(t *testing.T) {
	t.Parallel()
	r := newAccessRig(t, appliancetest.Start(t))
	admin := func(name string) {
		r.person(name, "admin")
		r.want(200, "local", `POST /api/v1/memberships {"person":"$`+name+`","role":"admin"}`)
	}
	r.create("first", "local", "GET /api/v1/api-keys")
	admin("ann")
	backup := backUpServer(t, r.Server)
	admin("bob")
	r.apiKey("second", "local", `"role":"admin"`)
	r.apiKey("reader", "local", `"role":"viewer"`)
	r.want(204, "local", "DELETE /api/v1/api-keys/$first")
	r.want(200, "local", "POST /api/v1/people/$ann/disable")
	r.Stop()
	if c := restoreCarrying(t, r.Server, backup); !slices.Equal(c.Admins, []string{"user bob@example.org", "API key second"}) {
		t.Errorf("%+v", c)
	}
	r.Restart()
	r.want(403, "stranger", login("ann", "long enough"))
	r.want(200, "stranger", login("bob", "long enough"))
	r.want(401, "reader", "GET /api/v1/projects")
	r.contains("second", "GET /api/v1/status", "trouble-lost_changes")
	r.contains("local", "POST /api/v1/db/check", `"ok":true`)
}

// TestEveryReleaseGetsTheRevocations rolls back to schemas that lack tables and columns of the rules.
func TestEveryReleaseGetsTheRevocations(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	for _, file := range testkit.Must(filepath.Glob(releasedDir + "/*/server.db.gz")) {
		fixture := strings.TrimPrefix(file, releasedDir+"/")
		t.Run(fixture, func(t *testing.T) {
			t.Parallel()
			c, _ := releasedConfig(t)
			unpackReleased(t, fixture, c.DataDir)
			s := serveReleased(t, c)
			s.Do("POST", reviewPath, nil, 204, nil) // the fixture has no stamp
			s.Do("POST", "/api-keys", map[string]any{"name": "successor", "role": "admin"}, 201, nil)
			s.Stop()
			s.Write(`UPDATE api_keys SET revoked_at = 1 WHERE name <> 'successor'; UPDATE agents SET revoked_at = 1;
				UPDATE people SET disabled_at = 1 WHERE kind = 'person'; UPDATE room_items SET deleted_at = 1; DELETE FROM room_people`)
			s.Clock.Step(time.Second) // snapshots are named by the time
			if c := rollBack(t, s); c.Incomplete != nil {
				t.Errorf("%+v", c)
			}
			s.Restart()
			alive := s.Text(`SELECT concat_ws(' ', (SELECT group_concat(name) FROM api_keys WHERE revoked_at IS NULL),
				(SELECT count(*) FROM agents WHERE revoked_at IS NULL), (SELECT count(*) FROM people WHERE kind = 'person' AND disabled_at IS NULL),
				(SELECT count(*) FROM room_items WHERE body <> '[deleted]' AND sender_kind <> 'platform'), (SELECT count(*) FROM room_people))`)
			if alive != "successor 0 0 0 0" {
				t.Errorf("keys, agents, users, messages and members: %s", alive)
			}
			newAccessRig(t, s).contains("local", "POST /api/v1/db/check", `"ok":true`)
		})
	}
}
