package offsite

import (
	"path/filepath"

	"signalbox/appliance/ops/backup"
)

// NoteRestore adds a restore to the history of the stopped server of dataDir, if it has one. Its next start sends that to the bucket.
func NoteRestore(dataDir string, r backup.Restore) error {
	s, err := readState(dataDir)
	if err != nil || s.KeyID == "" {
		return err
	}
	s.History.Restores = append(s.History.Restores, r)
	defer backup.GiveToOwnerOfDir(filepath.Join(dataDir, StateFile))
	return newStateFile(dataDir, s).save()
}

func (s state) isAbandoned(b Backup) bool {
	return !s.isForeign(b) && backup.Abandoned(s.History.Restores, b.At)
}
