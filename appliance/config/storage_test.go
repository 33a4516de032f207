package config

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestStorageOverrides(t *testing.T) {
	type settings = map[string]string
	kit := settings{"offsite.endpoint": "https://s3.example.com", "offsite.bucket": "old", "offsite.prefix": "prod",
		"offsite.access_key_id": "OLD", "offsite.secret_access_key": "old", replicaKey: "s3://old/replica"}
	example, err := os.ReadFile("../../config.example.toml")
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		file, env, problem string
		changed            settings
	}{
		"the example file": {file: string(example)},
		"other settings":   {file: "[agent]\nevent_retention_days = 1\nunknown = 1", env: "SIGNALBOX_PROJECT=a"},
		"a variable wins":  {file: "offsite.access_key_id = 'A'", env: "SIGNALBOX_OFFSITE_ACCESS_KEY_ID=B", changed: settings{"offsite.access_key_id": "B"}},
		"another bucket": {file: "[offsite]\nbucket = 'new'\nprefix = ''",
			changed: settings{"offsite.bucket": "new", "offsite.prefix": "", replicaKey: "s3://new/replica"}},
		"broken TOML":         {file: "[offsite", problem: "new.toml:1"},
		"a mistyped key":      {file: "offsite.buckit = 'new'", problem: "unknown key"},
		"a mistyped variable": {env: "SIGNALBOX_OFFSITE_BUCKIT=new", problem: "unknown variable"},
		"a bad value":         {env: "SIGNALBOX_OFFSITE_ENDPOINT=s3", problem: "offsite.endpoint: must be"},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "new.toml")
			if err := os.WriteFile(file, []byte(c.file), 0o600); err != nil {
				t.Fatal(err)
			}
			o, err := ReadStorageOverrides(file, []string{c.env})
			if (err != nil) != (c.problem != "") || err != nil && !strings.Contains(err.Error(), c.problem) {
				t.Fatalf("got %v, want %q", err, c.problem)
			}
			got, err := o.Import(kit)
			if err != nil {
				t.Fatal(err)
			}
			want := maps.Clone(kit)
			maps.Copy(want, c.changed)
			maps.DeleteFunc(want, func(_, value string) bool { return value == "" })
			if !maps.Equal(Export(got), want) {
				t.Errorf("got %v", Export(got))
			}
		})
	}
}

func TestEveryRetentionIsConfirmed(t *testing.T) {
	listed := Default().retention()
	for _, k := range Keys() {
		_, found := listed[k.Path]
		delete(listed, k.Path)
		for _, word := range []string{"retention", "retained", "prune", "keep_"} {
			if strings.Contains(k.Path, word) && !found {
				t.Errorf("Config.retention lacks %s", k.Path)
			}
		}
	}
	if len(listed) > 0 {
		t.Errorf("no such settings: %v", listed)
	}
}
