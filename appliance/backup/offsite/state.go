package offsite

import (
	"encoding/json"
	"path/filepath"

	"signalbox/appliance/kit/fsync"
)

// state is what a server remembers of the bucket. It is not in the database, from where a backup would pass it on.
type state struct {
	KeyID string `json:"key_id"` // of the installation that Claim is for
	Claim Owner  `json:"claim,omitzero"`
}

func writeState(dataDir string, s state) error {
	content, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return fsync.Replace(filepath.Join(dataDir, StateFile), append(content, '\n'))
}
