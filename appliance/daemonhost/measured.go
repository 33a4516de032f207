package daemonhost

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"

	"signalbox/appliance/archive/files/beneath"
)

// measuredFile, in the data directory, has what each root's file system could do at the last start. Measuring takes writes, and a
// full disk is when content has to be moved away.
const measuredFile = "measured.json"

// measurements are by the path of the root.
type measurements map[string]*beneath.Measured

// readMeasurements takes a missing or damaged file for an empty one.
func readMeasurements(dataDir string) (m measurements) {
	content, _ := os.ReadFile(filepath.Join(dataDir, measuredFile))
	if json.Unmarshal(content, &m) != nil {
		return nil
	}
	return m
}

func (m measurements) save(dataDir string) error {
	content, err := json.Marshal(m)
	if old, _ := json.Marshal(readMeasurements(dataDir)); err != nil || bytes.Equal(old, content) {
		return err
	}
	return os.WriteFile(filepath.Join(dataDir, measuredFile), content, 0o600)
}
