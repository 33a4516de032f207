package store

import (
	"strings"
	"testing"
)

// Only macOS would show the difference. That SQLite takes the setting is read back whenever a connection opens.
func TestEveryConnectionThatWritesAsksForFullFsync(t *testing.T) {
	for r := roleWriter; r <= roleWipe; r++ {
		if name := dsn("/none", r); !strings.Contains(name, "mode=ro") && !strings.Contains(name, "=fullfsync%28ON%29") {
			t.Errorf("role %d: %s", r, name)
		}
	}
}
