package doctor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"signalbox/appliance/ops/backup"
)

func TestBackupDirIsExamined(t *testing.T) {
	t.Parallel()
	data, mountPoint := t.TempDir(), t.TempDir()
	state := filepath.Join(data, "backups.json")
	if err := os.WriteFile(state, fmt.Appendf(nil, `{"dir":%q,"since":"2027-01-01T00:00:00Z","mounted":true}`, mountPoint), 0o600); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]string{
		data + "/backups":       "note backup_dir: The backups in " + data + "/backups share",
		data + "/typo/backups":  "there is no directory " + data + "/typo",
		mountPoint + "/backups": "no disk is mounted on it",
		mountPoint:              "the disk that was mounted",
		state:                   "not a directory",
	} {
		m := healthyMachine()
		m.Backups = lookAtBackups(backup.Directory{Dir: dir, DataDir: data}, state, 1)
		m.Backups.Need = 0 // whatever this disk has free
		wantOne(t, m.Judge(), want)
	}
	if err := errors.Join(os.Remove(state), os.Remove(data), os.Remove(mountPoint)); err != nil {
		t.Errorf("something was left behind: %v", err)
	}
}

func TestBackupDirIsJudged(t *testing.T) {
	t.Parallel()
	for want, place := range map[string]BackupPlace{
		"ReadWritePaths=":    {Err: syscall.EROFS},
		"need 2.0 GiB":       {Free: 1 << 30, Need: 2 << 30},
		"chown -R 65532":     {Found: &File{Mode: 0o755}},
		"open to every user": {Found: &File{Mode: 0o777}},
	} {
		m := healthyMachine()
		m.UID, m.Backups = 0, &place
		wantOne(t, m.Judge(), "backup_dir", want)
	}
}
