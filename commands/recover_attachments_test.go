package commands

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
	"signalbox/transport/s3/s3test"
)

func TestRecoverChecksAttachmentsAndTakesThemFromOtherBackups(t *testing.T) {
	bucket := s3test.Mock(t)
	s := newServerShell(t, func(c *config.Config) { c.Offsite = bucket.Config() })
	s.uploadHello()
	kit := s.savedKit()
	var older, newer shape.Backup
	for i, b := range []*shape.Backup{&older, &newer} {
		s.Do("POST", "/backups", nil, http.StatusCreated, b)
		s.Eventually("the upload", func() bool { return len(bucket.Names("/backups/")) == i+1 })
	}
	s.Stop()

	damage := func(b shape.Backup) {
		path := helloIn(b.Path)
		testkit.NoError(t, os.Remove(path), os.WriteFile(path, []byte("jello"), 0o600))
	}
	into := func(dir string) string { return "recover " + kit + " --data-dir " + dir }
	recovers := func(flags string) {
		t.Helper()
		dir := appliancetest.ShortDir(t)
		s.says(into(dir)+flags+" --yes --json", `"missing_attachments":0`, `"source":"directory"`)
		got, err := os.ReadFile(filepath.Join(dir, "media", helloFile))
		if string(got) != "hello" {
			t.Errorf("with %q the attachment is %q: %v", flags, got, err)
		}
	}
	const incomplete = "The database is good, but 1 attachment is missing or damaged."
	localOnly := " --from " + filepath.Dir(newer.Path)

	damage(newer)
	recovers(localOnly)

	damage(older)
	s.says(into(appliancetest.ShortDir(t))+localOnly, incomplete)
	s.says(into(s.Config.DataDir)+localOnly+" --replace", "The copy is good.") // the server's own file is intact

	bucket.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		refused := strings.Contains(r.URL.Path, "/attachments/")
		if refused {
			s3test.Refuse(w, r, "AccessDenied")
		}
		return refused
	})
	s.says(into(appliancetest.ShortDir(t)), "warning: could not take attachments from", incomplete)

	bucket.Intercept(nil)
	recovers("")
}
