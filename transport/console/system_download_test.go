package console_test

import (
	"archive/tar"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
)

func TestAdminDownloadsABackupAfterSigningInAgain(t *testing.T) {
	t.Parallel()
	shared := appliancetest.ShortDir(t) // the page shows it, so it must not have the name of this test
	backUp := func(secret string) (s *appliancetest.Server, name string) {
		s = appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) {
			c.Backup.Dir, c.Agent.DiskFreeWarning, c.Secret.Secret = shared, 0, config.NewSecret(strings.Repeat(secret, 8))
		}))
		var made shape.Backup
		s.Do("POST", "/backups", nil, 201, &made)
		return s, filepath.Base(made.Path)
	}
	s, name := backUp("our own secret")
	_, neighbours := backUp("another secret")
	attachment := strings.TrimSuffix(name, ".db") + ".media/ab/" + strings.Repeat("c", 62)
	if file := filepath.Join(shared, attachment); errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte("hello"), 0o600)) != nil {
		t.Fatal("the attachment was not written")
	}
	const page = "/system/download?name="
	downloads := func() int { return s.Count("SELECT count(*) FROM audit_log WHERE action = 'backup.downloaded'") }

	s.Do("POST", "/memberships", map[string]any{"person": newAccount(s, "ben@example.org"), "role": "admin"}, 200, nil)
	var narrow struct{ Token string }
	s.Do("POST", "/api-keys", map[string]any{"name": "cron", "role": "admin",
		"scopes": []string{"home:write", "projects:read", "memberships:write"}}, 201, &narrow)
	for _, v := range []*visitor{signedIn(t, s, "auditor"), signedInAs(t, s, "ben@example.org", goodPassword), signedInWithKey(t, s, narrow.Token)} {
		v.get("/system").lacks("Download")
		v.post(page + name).is(403)
	}
	ada := adminAccount(t, s, "ada@example.org")
	ada.get("/system").shows("Download")
	ada.get(page + name).shows("Your password")
	ada.borrowed().post(page + name).is(422)
	ada.post(page+name, "current_password", "a guess").is(422, "not correct")
	ada.post(page + "../signalbox.db").is(404)
	ada.post(page+neighbours).is(403, "another master secret")
	if n := downloads(); n != 0 {
		t.Fatalf("%d downloads before the first good request", n)
	}

	for range 2 { // after a double click the browser keeps only the second response
		got := ada.post(page+name, "current_password", goodPassword, "request_id", "7b0c1f0e-52f6-4d0b-9d3e-0c6f3a1f9a11")
		archive := tar.NewReader(strings.NewReader(got.html))
		for _, want := range []string{attachment, name} {
			header, err1 := archive.Next()
			sent, err2 := io.ReadAll(archive)
			stored, err3 := os.ReadFile(filepath.Join(shared, want))
			if err := errors.Join(err1, err2, err3); err != nil || header.Name != want || string(sent) != string(stored) {
				t.Fatalf("%s: status %d, entry %+v, %v", want, got.status, header, err)
			}
		}
	}
	if n := downloads(); n != 2 {
		t.Errorf("%d downloads were audited, want 2", n)
	}
}
