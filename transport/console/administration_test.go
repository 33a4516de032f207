package console_test

import (
	"html"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
)

// memberOfDefault signs a new person in who has that role in the default project, or with "" none.
func memberOfDefault(t *testing.T, s *appliancetest.Server, name, role string) (*visitor, string) {
	var p shape.Person
	s.Do("POST", "/people", map[string]any{"name": name + hostile, "email": name + "@example.org", "password": "long enough"}, http.StatusCreated, &p)
	if role != "" {
		s.Do("POST", "/projects/default/memberships", map[string]any{"person": p.ID, "role": role}, http.StatusOK, nil)
	}
	return signedInAs(t, s, p.Email, "long enough"), p.ID
}

// addressOf is where the last button or link with this label leads.
func (p seen) addressOf(label string) string {
	p.t.Helper()
	found := regexp.MustCompile(`(?:href|formaction)="/console([^"]*)"[^>]*>`+regexp.QuoteMeta(label)+`<`).FindAllStringSubmatch(p.html, -1)
	if found == nil {
		p.t.Fatalf("%s has no %q: %s", p.path, label, p.text())
	}
	return html.UnescapeString(found[len(found)-1][1])
}

func TestProjectPages(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	admin, viewer := signedIn(t, s, "admin"), signedIn(t, s, "viewer")
	admin.get("/projects").shows("1 project.", "New project").lacks("Archive…")
	admin.post("/projects/new", "name", "Shop", "slug", "shop", "retention_days", "many").is(422, "whole number")
	admin.post("/projects/new", "name", hostile, "slug", "shop", "description", "Sells things").shows("Created "+hostile, "Sells things")
	admin.post("/projects/new", "name", "Again", "slug", "shop").is(409, "Create project")
	edit := []string{"name", "Store", "slug", "store", "environment", "staging", "timezone", "Europe/Berlin", "retention_days", "7"}
	admin.post("/p/shop/edit", edit...).is(422, "older than 7 days", "Type “shop” to confirm", "signalbox projects update shop")
	admin.post("/p/shop/edit", append(edit, "confirm", "shop")...).shows("store · staging · Europe/Berlin · 7 days").lacks("Sells things")
	admin.post("/p/store/edit", edit...).shows("Nothing was changed")
	archived := admin.post("/p/store/archive").shows("Store archived")
	viewer.get("/projects").shows().lacks("Store", "Edit", "New project", "Members")
	viewer.get("/p/default/edit").is(403)
	viewer.post(archived.addressOf("Undo")).is(403)
	admin.post(archived.addressOf("Undo")).shows("Restored Store", "2 projects")
}

func TestMemberPages(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	signedIn(t, s, "admin").get("/p/default/members").shows("No members yet")
	ada, _ := memberOfDefault(t, s, "ada", "admin")
	ben, _ := memberOfDefault(t, s, "ben", "")
	ben.get("/projects").shows("no access to any project")
	ben.get("/keys").shows("No API keys").lacks("New key")
	ada.get("/people").is(403)
	ada.post("/p/default/members/new", "person", "nobody@example.org", "role", "viewer").is(422, "No account has this address")
	members := ada.post("/p/default/members/new", "person", "ben@example.org", "role", "viewer").shows("2 users have access", "Invite")
	ben.get("/p/default/audit").is(403, "role auditor")
	ben.post(members.addressOf("Change role…"), "role", "admin").is(403)
	ada.get(members.addressOf("Change role…")).shows(" in Default")
	ada.post(members.addressOf("Change role…"), "role", "auditor").shows("now has the auditor role", "Members")
	const log = "/p/default/audit"
	if !strings.Contains(ben.get("/projects").html, log) {
		t.Error("the navigation lacks the project's audit log")
	}
	ben.get(log).shows("membership.updated", "ada"+hostile).lacks("Verify", "person.created")
	removed := ada.post(members.addressOf("Remove")).shows("1 user has access")
	ben.get(log).is(403, "not a member")
	ada.post(removed.addressOf("Undo")).shows()
	ben.get(log).shows()
	ada.post(members.addressOf("Leave…")).shows("no access to any project")
}

func TestPeoplePages(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s := appliancetest.Start(t)
	admin := signedIn(t, s, "admin")
	admin.get("/people").shows("No users yet")
	ben, id := memberOfDefault(t, s, "ben", "")
	ada, adaID := memberOfDefault(t, s, "ada", "")
	page := "/people/" + id
	admin.get("/people?search=BEN").shows("2 users can sign in", "rooms only").lacks("ada@")
	admin.get(admin.get("/people/ben@example.org").shows("No access to any project").addressOf("Reset password…")).shows()
	admin.post(page+"/access", "role", "admin").is(422)
	admin.post(page+"/access", "project", "default", "role", "viewer").shows("Viewer in Default", "Default viewer")
	admin.post(page+"/access", "project", "", "role", "admin").shows("in all projects", "All projects admin")
	admin.post("/people/"+adaID+"/rooms", "role", "admin").shows("private chats included")
	ada.get("/people").is(403)
	ben.get(page).shows("Your account").lacks("Disable")
	ben.get("/people/" + adaID).shows().lacks("Reset password")
	ben.post("/people/" + adaID + "/reset").is(403)

	s.Do("POST", "/room-agents", map[string]any{"name": "bot", "owner_id": id}, http.StatusCreated, nil)
	disabled := admin.post(page + "/disable").shows("Cannot sign in")
	ben.get("/people").lacks("ada@")
	admin.post(disabled.addressOf("Hand over agents…"), "hand_over_to", adaID).shows("Handed over")
	var agents []shape.RoomAgent
	if s.Do("GET", "/room-agents", nil, http.StatusOK, &agents); agents[0].Owner.ID != adaID {
		t.Errorf("the agent belongs to %v", agents[0].Owner)
	}
	admin.post(disabled.addressOf("Undo")).shows("enabled again", "active")
}

func TestKeyPages(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	var project shape.Project
	s.Do("GET", "/projects/default", nil, http.StatusOK, &project)
	ben, id := memberOfDefault(t, s, "ben", "viewer")
	ben.get("/keys/new").shows("Viewer").lacks("Operator", "All projects")
	ben.post("/keys/new", "name", "k", "role", "admin", "project_id", project.ID).is(403, "more than your own role")
	made := ben.post("/keys/new", "name", hostile, "role", "viewer", "project_id", project.ID, "expires_in_days", "7",
		"scopes", "tasks:read, projects:read").shows("not be shown again")
	token := regexp.MustCompile(`z4k_\S+`).FindString(made.text())
	board := signedInWithKey(t, s, token)
	board.get("/projects").shows("1 project.")
	board.get("/keys").is(403)
	signedIn(t, s, "admin").get("/keys?person_id="+id).shows("has 1 key", "limited to what ben")
	revoke := ben.get("/keys").shows("1 key ", "For Default, with projects:read, tasks:read").lacks(token, "never expires").addressOf("Revoke…")
	ben.post(revoke, "confirm", "another").is(422)
	ben.post(revoke, "confirm", hostile).shows("No API keys")
	board.get("/projects").lacks("1 project.")

	admin := signedIn(t, s, "admin")
	for rooms, status := range map[string]int{"": 403, "all": 200} {
		made := admin.post("/keys/new", "name", "wall", "role", "viewer", "rooms", rooms).shows()
		r, _ := http.NewRequest("GET", s.URL()+"/api/v1/rooms", nil)
		r.Header.Set("Authorization", "Bearer "+regexp.MustCompile(`z4k_\S+`).FindString(made.text()))
		answer, err := s.Client().Do(r)
		if err != nil || answer.Body.Close() != nil || answer.StatusCode != status {
			t.Errorf("rooms=%q: %v, %v", rooms, answer, err)
		}
	}
	admin.get("/keys").shows("without rooms")
	maker := s.Text(`SELECT created_by FROM api_keys WHERE name = 'wall' LIMIT 1`)
	admin.get("/keys/"+maker+"/revoke").shows("also revokes 2 keys", "you will be signed out")
	signedIn(t, s, "admin").post("/keys/"+maker+"/revoke", "confirm", "admin", "hand_over", "true").shows("Revoked admin", "wall")
}

func TestAuditAndSystemPages(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	admin, auditor := signedIn(t, s, "admin"), signedIn(t, s, "auditor")
	auditor.get("/system").shows("running normally", "Free disk").lacks("Back")
	auditor.post("/system/backup").is(403)
	admin.get("/system").shows("No backups", "The schedule is off")
	backedUp := admin.post("/system/backup").shows("Backed up and checked")
	files, err := filepath.Glob(filepath.Join(s.Config.DataDir, "backups", "*.db"))
	if err != nil || len(files) != 1 {
		t.Fatalf("backups: %v, %v", files, err)
	}
	backedUp.shows(filepath.Base(files[0]))

	filtered := auditor.get("/audit?action_prefix=backup.&since=1h").shows("backup.created", "--action backup. --since 1h").lacks("api_key.created")
	auditor.get(filtered.addressOf("admin")).shows("What admin did")
	auditor.get("/audit?outcome=deny").shows("No entries match")
	auditor.post("/audit/verify").shows("The log is intact")
	s.Stop()
	s.Write(`UPDATE audit_log SET action = 'nothing' WHERE action = 'backup.created'`)
	s.Restart()
	auditor.post("/audit/verify").shows("failed its check", "was changed")
}

func TestWhatTheServerNoticesIsShown(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) {
		if err := os.Mkdir(filepath.Join(c.DataDir, ".stfolder"), 0o700); err != nil {
			t.Fatal(err)
		}
	}))
	admin := signedIn(t, s, "admin")
	for _, page := range []string{"/", "/system"} {
		admin.get(page).shows("The data directory is in a synced folder", "Syncthing copies", "sync backups instead")
	}
}

func TestKnownDamageIsShown(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) { c.Agent.DiskFreeWarning = 0 }))
	if err := os.WriteFile(s.DatabasePath()+".damaged", []byte("page 7"), 0o600); err != nil {
		t.Fatal(err)
	}
	admin := signedIn(t, s, "admin")
	admin.get("/").shows("The database is damaged", "signalbox db check")
	admin.get("/system").shows("degraded", "1 problem", "page 7", "signalbox db check")
}

func TestHeldBackEventsAreShown(t *testing.T) {
	t.Parallel()
	dir := appliancetest.ShortDir(t)
	beneathtest.MountTmpfs(t, dir, "size=64m,mode=0700")
	if err := os.WriteFile(filepath.Join(dir, "ballast"), make([]byte, 56<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	admin := signedIn(t, appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) { c.DataDir = dir })), "admin")
	for _, page := range []string{"/", "/system"} {
		admin.get(page).shows("Task events are held back for lack of disk space", "Agents buffer them")
	}
}

func TestSystemPageOnAFullDisk(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) { c.Agent.DiskFreeWarning = 1 << 60 }))
	admin := signedIn(t, s, "admin")
	admin.get("/system").shows("degraded", "1 problem", "agent.disk_free_warning")
	admin.post("/system/backup").is(409, "Not enough disk space")
}

func TestSystemPageShowsThatBackupsFail(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) {
		c.Backup.Every, c.Backup.Dir = 1, filepath.Join(c.DataDir, "secret.key", "backups") // due at once, where no directory can be
	}))
	s.Eventually("the backup has failed", func() bool {
		_, answer := s.Admin("GET", "/attention", nil)
		return strings.Contains(string(answer), "not a directory")
	})
	signedIn(t, s, "admin").get("/system").shows("1 problem", "Backups are not being made", "no good scheduled backup yet")
}
