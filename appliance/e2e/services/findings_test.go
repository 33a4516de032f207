package services

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/appliance/server"
	"signalbox/store"
	"signalbox/transport/api/shape"
)

// knows wants a finding with its remedy in the status, the doctor's report and the metric, or in none, of a server that is ready.
func (w *watched) knows(want bool, remedy, metric string) {
	w.t.Helper()
	for _, path := range []string{"/status", "/doctor/machine"} {
		if code, body := w.Admin("GET", path, nil); code != http.StatusOK || strings.Contains(string(body), remedy) != want {
			w.t.Fatalf("%s, want %q: %v: %d %s", path, remedy, want, code, body)
		}
	}
	if got := w.Metric(metric); (got == 1) != want {
		w.t.Fatalf("%s is %v", metric, got)
	}
	w.Do("GET", "/health/ready", nil, http.StatusOK, nil)
}

func TestDamageStaysKnown(t *testing.T) {
	t.Parallel()
	const remedy, metric = "If that finds damage, stop the server and restore", "signalbox_database_damaged"
	for name, find := range map[string]func(*watched){
		"check":  func(w *watched) { w.Do("POST", "/db/check", nil, http.StatusOK, nil) },
		"backup": func(w *watched) { w.Do("POST", "/backups", nil, http.StatusServiceUnavailable, nil) },
		"stop": func(w *watched) {
			w.Attempt("GET", "/registration-keys")
			if w.Ended() == nil {
				w.t.Fatal("the server stopped without an error")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := watch(t)
			good := filepath.Join(t.TempDir(), "good.db")
			w.Do("POST", "/backup", shape.NewBackup{Path: good}, http.StatusOK, nil)
			at := w.Count(`SELECT (rootpage - 1) * page_size FROM sqlite_schema, pragma_page_size WHERE name = 'registration_keys'`)
			flipPageType := func() {
				content := testkit.Must(os.ReadFile(w.DatabasePath()))
				content[at] ^= 0xff
				testkit.NoError(t, os.WriteFile(w.DatabasePath(), content, 0o600))
			}
			w.Stop()
			flipPageType()
			w.Restart()
			w.knows(false, remedy, metric)
			find(w)
			w.Restart()
			w.knows(true, remedy, metric)
			w.Stop()
			if r := fmt.Sprint(server.LookAtMachine(t.Context(), w.Config, w.Now()).Judge()); !strings.Contains(r, remedy) ||
				strings.Contains(r, "failing: the database is damaged") {
				t.Errorf("while it is down: %s", r)
			}
			if name == "check" {
				flipPageType()
				w.Restart()
				w.Do("POST", "/db/check?quick=true", nil, http.StatusOK, nil)
				w.knows(true, remedy, metric)
				w.Do("POST", "/db/check", nil, http.StatusOK, nil)
			} else {
				testkit.Must(store.Restore(t.Context(), good, w.DatabasePath(), w.Now()))
				w.Restart()
			}
			w.knows(false, remedy, metric)
		})
	}
}

func TestDamagedBlockStaysKnownAndStopsNoBackup(t *testing.T) {
	t.Parallel()
	const remedy, metric = "compressed task events that cannot be read: 40;", "signalbox_database_damaged"
	w := watch(t)
	for _, find := range []func(){
		func() { w.Do("POST", "/db/check", nil, http.StatusOK, nil) },
		func() { w.Do("POST", "/backups", nil, http.StatusCreated, nil) },
		func() {
			w.Stop()
			f := testkit.Must(store.OpenFile(t.Context(), w.DatabasePath()))
			testkit.Must(server.CheckDatabase(t.Context(), f, false, func(err error) { t.Error(err) }))
			f.Close()
			w.Restart()
		},
	} {
		w.Stop()
		w.Server.Write(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 40)
INSERT INTO event_blocks SELECT i, 1, i, 1, 1, 1, x'00', x'00' FROM n`)
		w.Restart()
		find()
		w.Stop()
		w.Server.Write(`DELETE FROM event_blocks`)
		w.Restart()
		w.knows(true, remedy, metric)
		w.Do("POST", "/db/check", nil, http.StatusOK, nil)
		w.knows(false, remedy, metric)
	}
}

func TestBrokenAuditChainStaysKnown(t *testing.T) {
	t.Parallel()
	const remedy, metric = "find out who can write", "signalbox_audit_chain_broken"
	w := watch(t)
	w.Mint("web")
	edit := func(statement string) {
		w.Stop()
		w.Server.Write(statement)
		w.Restart()
	}
	for path, status := range map[string]int{"/audit/verify": http.StatusOK, "/backups": http.StatusCreated} {
		edit(`UPDATE audit_log SET action = action || '!' WHERE audit_no = 1`)
		w.Do("POST", path, nil, status, nil)
		edit(`UPDATE audit_log SET action = rtrim(action, '!')`)
		w.knows(true, remedy, metric)
		w.Do("POST", "/audit/verify", nil, http.StatusOK, nil)
		w.knows(false, remedy, metric)
	}
	edit(`DELETE FROM audit_log WHERE audit_no > 1`)
	w.Mint("covers-it-up")
	w.Restart()
	w.knows(true, remedy, metric)
}

// useSecrets names each secret by a letter, the current one first.
func useSecrets(c *config.Config, letters string) {
	var all []config.Secret
	for _, letter := range letters {
		all = append(all, config.NewSecret(strings.Repeat(string(letter), 32)))
	}
	c.Secret.Secret, c.Secret.PreviousSecrets = all[0], all[1:]
}

func watchUnderSecretA(t *testing.T) *watched {
	w := watch(t, appliancetest.WithConfig(func(c *config.Config) { useSecrets(c, "a") }))
	w.Mint("web")
	w.Do("POST", "/projects/default/notifications/channels", map[string]any{"name": "ops", "kind": "webhook",
		"settings": map[string]any{"url": w.URL()}}, http.StatusCreated, nil)
	return w
}

func (w *watched) restartUnder(letters string, matches bool, lost string, statements ...string) {
	w.t.Helper()
	w.Stop()
	for _, statement := range statements {
		w.Server.Write(statement)
	}
	useSecrets(w.Config, letters)
	w.Restart()
	w.secretIs(matches, lost)
}

func (w *watched) secretIs(matches bool, lost string) {
	w.t.Helper()
	var s shape.MasterSecret
	w.Do("POST", "/secret/check", nil, http.StatusOK, &s)
	var got []string
	isReported := !matches
	for _, l := range s.Lost {
		got = append(got, l.Kind+":"+l.Name)
		isReported = isReported || !l.Accepted
	}
	w.knows(isReported, "secret accept-loss", "signalbox_master_secret_mismatch")
	if s.Matches != matches || strings.Join(got, " ") != lost {
		w.t.Fatalf("matches %v, lost %q; want %v, %q", s.Matches, got, matches, lost)
	}
}

const madeUnderA = "agent_token:web api_key:admin channel:ops"

func TestWrongSecretStaysKnown(t *testing.T) {
	t.Parallel()
	w := watchUnderSecretA(t)
	w.Do("POST", "/secret/accept-loss", nil, http.StatusConflict, nil)
	w.restartUnder("b", false, madeUnderA)
	w.Mint("new") // the audit log now ends under the wrong secret
	w.restartUnder("b", false, madeUnderA)
	w.restartUnder("a", true, "agent_token:new")
	w.restartUnder("b", false, madeUnderA)
	w.Do("POST", "/secret/accept-loss", nil, http.StatusOK, nil)
	w.secretIs(true, madeUnderA)
	if n := w.Count(`SELECT count(*) FROM audit_log WHERE action = 'secret.loss_accepted'`); n != 1 {
		t.Errorf("%d audit rows", n)
	}
	w.restartUnder("b", true, madeUnderA)
	w.restartUnder("ba", true, "") // it has turned up
}

func TestFingerprintFollowsARotation(t *testing.T) {
	t.Parallel()
	w := watchUnderSecretA(t)
	w.restartUnder("ba", true, "")
	w.restartUnder("ca", false, "signing_secret:web channel:ops")
	w.restartUnder("b", true, "agent_token:web api_key:admin")
}

func TestFirstFingerprintComesFromTheData(t *testing.T) {
	t.Parallel()
	const forget = `DELETE FROM meta WHERE key = 'master_secret'`
	w := watchUnderSecretA(t)
	w.restartUnder("a", true, "", forget)
	w.restartUnder("b", false, madeUnderA, forget)
	w.NewProject("under-the-wrong-one")
	w.restartUnder("b", false, madeUnderA, forget)
	w.restartUnder("a", true, "")
	w.restartUnder("b", false, "channel:ops", forget, `DELETE FROM audit_log`, `UPDATE agents SET revoked_at = 1`, `UPDATE api_keys SET revoked_at = 1`)
	w.restartUnder("a", true, "")
}
