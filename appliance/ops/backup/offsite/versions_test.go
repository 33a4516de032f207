package offsite

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/transport/s3/s3test"
)

func TestOldVersionsAreRead(t *testing.T) { oldVersionsAreRead(t, s3test.Mock(t)) }

// recovering gives the fixture the store of a recovery, and returns what that says.
func (f *fixture) recovering() *strings.Builder {
	said := &strings.Builder{}
	f.store = f.open(func(*config.Offsite) {})
	f.store.ReadOldVersions(func(format string, args ...any) { fmt.Fprintf(said, format, args...) })
	return said
}

func oldVersionsAreRead(t *testing.T, server *s3test.Server) {
	server.KeepVersions()
	for name, damage := range map[string]func(object string){
		"untouched":   func(string) {},
		"deleted":     server.Remove,
		"overwritten": func(object string) { server.Put(object, []byte("something else")) },
	} {
		f := newFixture(t, server)
		m := f.machine("e").start()
		m.days(4, "file")
		for _, object := range f.names("") {
			damage(object)
		}
		said := f.recovering()
		c := testkit.Must(f.store.Catalog(t.Context(), m.clock.Now()))
		if len(c.Backups) != 3 || len(c.Histories) != 1 || !c.Owns(c.Histories[0]) {
			t.Fatalf("%s: %+v; %s", name, c, said)
		}
		f.holds(c.Backups[0], "day 5", "file")
		claim := testkit.Must(f.store.Claim(t.Context(), t.TempDir(), m.clock.Now()))
		if claim.Generation != 2 || strings.Contains(said.String(), "read from old versions") == (name == "untouched") {
			t.Errorf("%s: generation %d, %q", name, claim.Generation, said)
		}
	}
}

func TestRecoveryNeedsNoPermissionForVersions(t *testing.T) {
	for _, parameter := range []string{"versions", "versionId"} {
		f := newFixture(t, s3test.Mock(t))
		f.server.KeepVersions()
		f.machine("e").start().days(1)
		f.server.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
			denied := r.URL.Query().Has(parameter)
			if denied {
				s3test.Refuse(w, r, "AccessDenied")
			}
			return denied
		})
		said := f.recovering()
		f.holds(testkit.Must(f.store.Catalog(t.Context(), monday)).Backups[0], "day 2")
		if strings.Count(said.String(), "cannot be looked for") != 1 {
			t.Errorf("%s: %q", parameter, said)
		}
	}
}
