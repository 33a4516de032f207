package config

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func TestExportKeepsEveryByte(t *testing.T) {
	for _, b := range bind(Default()) {
		if before := b.plain(); b.set(b.exported()) != nil || b.plain() != before {
			t.Errorf("%s does not read its own export %q", b.Path, b.exported())
		}
	}
	for _, odd := range []string{" \"a\",\\\x7f\n", "[\xff\x00\xfe"} {
		c, dir, s := Default(), t.TempDir(), NewSecret(strings.Repeat(odd, 12))
		c.DataDir, c.Room.MCP, c.Room.MediaSize, c.Backup.Every = "/srv/box", false, 3*MiB, 0
		c.Agent.RedactionExtraKeyPatterns, c.Secret = []string{`a\d{3,5}`, "b"}, Secrets{s, []Secret{NewSecret(s.Reveal() + "1"), NewSecret(s.Reveal() + "2")}}
		if got, err := Import(Export(c)); err != nil || !reflect.DeepEqual(got, c) {
			t.Errorf("%q imported: %v", odd, err)
		}
		write := func(name, content string) string {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			return filepath.Join(dir, name)
		}
		if got, _, _, err := Load(LoadOptions{File: write("signalbox.toml", ExportTOML(c, write))}); err != nil || !reflect.DeepEqual(got, c) {
			t.Errorf("%q loaded: %v", odd, err)
		}
	}
}
