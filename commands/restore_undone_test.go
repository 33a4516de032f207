package commands

import (
	"bytes"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
)

func (s *serverShell) backUp() string {
	var b shape.Backup
	s.Do("POST", "/backups", nil, http.StatusCreated, &b)
	return b.Path
}

func TestASecondRestoreListsWhatTheFirstOneKept(t *testing.T) {
	s := newServerShell(t, func(*config.Config) {})
	tooEarly := s.backUp()
	s.says("apikeys create leaked --role admin --out " + filepath.Join(t.TempDir(), "key"))
	right := s.backUp()
	s.says("apikeys revoke leaked --yes", "revoked")
	s.Stop()

	s.omits("restore --yes "+tooEarly, "be listed")
	s.Restart()
	s.Stop()
	if said := s.says("restore --yes "+right, "signalbox apikeys revoke", "# leaked"); strings.Contains(said, "be listed") {
		t.Errorf("the list is said to be incomplete: %s", said)
	}

	s.says("restore --yes " + tooEarly)
	for _, kept := range testkit.Must(filepath.Glob(filepath.Join(s.Config.DataDir, "*.before-restore-*"))) {
		testkit.NoError(t, os.Remove(kept))
	}
	s.says("restore --yes "+right, "cannot all be listed")
}

func TestABackupThatFailsItsChecksumIsNeitherRestoredNorRehearsed(t *testing.T) {
	s := newServerShell(t, func(*config.Config) {})
	s.says("rooms create plaza")
	s.says("rooms say plaza pay-100-euros")
	kit := filepath.Join(t.TempDir(), "kit.age")
	s.input = "a long passphrase\n"
	s.says("recovery-kit save "+kit, "saved; move")
	file := s.backUp()
	s.Stop()
	rehearse := "recover " + kit + " --rehearse --check --from " + filepath.Dir(file)
	content := testkit.Must(os.ReadFile(file))
	testkit.NoError(t, os.WriteFile(file, bytes.ReplaceAll(content, []byte("pay-100-euros"), []byte("pay-900-euros")), 0o600))

	s.says(rehearse, "does not match its checksum", "no usable backup")
	checksums := strings.TrimSuffix(file, ".db") + ".checksums"
	s.says("restore --yes "+file, "does not match its checksum", "move "+checksums+" away")
	if kept := testkit.Must(filepath.Glob(filepath.Join(s.Config.DataDir, "*.before-restore-*"))); len(kept) > 0 {
		t.Errorf("the database was replaced: %q", kept)
	}

	testkit.NoError(t, os.Remove(checksums))
	s.says("restore --yes "+file, "before-restore")
}
