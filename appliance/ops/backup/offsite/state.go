package offsite

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/appliance/kit/fsync"
)

// state is what a server remembers of the bucket. It is not in the database, from where a backup would pass it on.
// Its slices are shared with readers, so they are replaced and never changed.
type state struct {
	KeyID      string   `json:"key_id"` // of the installation that Claim is for
	Claim      Owner    `json:"claim,omitzero"`
	ReplacedBy Owner    `json:"replaced_by,omitzero"`
	Manual     []string `json:"manual,omitempty"` // names of manual backups that are still to be sent
	History    History  `json:"history,omitzero"`
	Running    bool     `json:"running,omitempty"` // or it has crashed
	progress
}

// progress begins anew when the location changes.
type progress struct {
	Location string    `json:"location,omitempty"`
	Backups  []Backup  `json:"backups,omitempty"` // as last listed
	Begun    string    `json:"begun,omitempty"`   // the name of a scheduled backup that is partly sent
	Damaged  []damaged `json:"damaged,omitempty"`
	Pending  int       `json:"pending,omitempty"`
	Waiting  time.Time `json:"waiting,omitzero"` // since when backups are pending and none has arrived
	Error    string    `json:"error,omitempty"`
	Test     testState `json:"restore_test,omitzero"`

	Claimed  string   `json:"claimed,omitempty"`  // the server's claim, once the bucket is known to have it
	Expected []string `json:"expected,omitempty"` // IDs of its intact backups, except those that it has set out to prune
	Loss     loss     `json:"loss,omitzero"`

	Others []History `json:"-"`                // of other servers, as last read
	Clone  Server    `json:"clone,omitzero"`   // one of them that uses this server's claim
	Strays []string  `json:"strays,omitempty"` // IDs of backups that a clone with version 0.3.0 has sent
}

// damaged is a local backup that is not sent, because it has changed since it was made.
type damaged struct {
	Name string    `json:"name"`
	At   time.Time `json:"at"`
}

type testState struct {
	Began    time.Time `json:"began,omitzero"` // of one that has no verdict
	Passed   time.Time `json:"passed,omitzero"`
	PassedID string    `json:"passed_id,omitempty"`
	FailedID string    `json:"failed_id,omitempty"` // until one passes
	Error    string    `json:"error,omitempty"`     // why it failed, or could not be run
	// Doubt is set from when an upload has left out an attachment until the next verdict.
	Doubt bool `json:"doubt,omitempty"`
}

func readState(dataDir string) (s state, err error) {
	path := filepath.Join(dataDir, StateFile)
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err == nil && json.Unmarshal(content, &s) != nil {
		err = fmt.Errorf("%s is damaged: delete it, start the server, and run `signalbox backups take-over` unless another has replaced it", path)
	}
	return s, err
}

// stateFile lets readers go on while the disk is written to.
type stateFile struct {
	dataDir string
	current atomic.Pointer[state]

	mu    sync.Mutex
	saved []byte
}

func newStateFile(dataDir string, s state) *stateFile {
	f := &stateFile{dataDir: dataDir}
	f.current.Store(&s)
	return f
}

func (f *stateFile) get() state { return *f.current.Load() }

// update takes effect in memory even if the disk is full; the next one saves it then.
func (f *stateFile) update(change func(*state)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.get()
	change(&s)
	defer f.current.Store(&s)
	content, err := json.MarshalIndent(s, "", "  ")
	if err != nil || bytes.Equal(content, f.saved) {
		return err
	}
	if err := fsync.Replace(filepath.Join(f.dataDir, StateFile), append(content, '\n')); err != nil {
		return err
	}
	f.saved = content
	return nil
}

func (f *stateFile) save() error { return f.update(func(*state) {}) }
