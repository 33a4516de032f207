package recovery

import (
	"maps"
	"strings"
	"testing"
)

func TestWhatASavedKitLacks(t *testing.T) {
	settings := map[string]string{"secret.secret": "first", "offsite.bucket": "backups", "offsite.access_key_id": "a"}
	saved := (&Kit{Settings: settings}).keys()
	for _, c := range []struct{ key, value, want string }{
		{"server.listen", ":443", ""},
		{"offsite.access_key_id", "b", ""},
		{"offsite.bucket", "", ""},
		{"secret.secret", "second", "master secret"},
		{"offsite.bucket", "other", "bucket"},
		{"offsite.prefix", "new/", "bucket"},
		{"offsite.encryption_key", "new", "encryption key"},
	} {
		now := &Kit{Settings: maps.Clone(settings)}
		now.Settings[c.key] = c.value
		got := saved.lacks(now.keys())
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s = %q: the kit lacks %q, want %q", c.key, c.value, got, c.want)
		}
		if unknown := (Keys{}).lacks(now.keys()); unknown != "" {
			t.Errorf("%s: a kit of unknown content lacks %q", c.key, unknown)
		}
	}
}
