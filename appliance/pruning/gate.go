// Package pruning is the one gate that every plane asks before it deletes by age, count or size.
//
// A pause is a file in the data directory and no row: it is about this machine's settings, so it must outlast a restore.
package pruning

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/fsync"
)

// File exists while pruning is paused, and holds the reasons.
const File = "pruning.paused"

// Gate is safe for concurrent use.
type Gate struct {
	path   string
	change sync.Mutex
	reason atomic.Pointer[string] // nil: not paused
}

// Open reads the gate of a data directory.
func Open(dataDir string) (*Gate, error) {
	g := &Gate{path: filepath.Join(dataDir, File)}
	content, err := os.ReadFile(g.path)
	if errors.Is(err, fs.ErrNotExist) {
		return g, nil
	}
	if err != nil {
		return nil, fmt.Errorf("check whether pruning is paused: %w", err)
	}
	g.reason.Store(new(strings.TrimSpace(string(content))))
	return g, nil
}

// Paused is cheap enough for every write. A nil Gate is never paused.
func (g *Gate) Paused() bool { return g != nil && g.reason.Load() != nil }

// Reason has a sentence for each cause of the pause.
func (g *Gate) Reason() string {
	reason := g.reason.Load()
	if reason == nil {
		return ""
	}
	return *reason
}

// Guard returns prune, skipped while pruning is paused.
func (g *Gate) Guard(prune func(context.Context) (int, error)) func(context.Context) (int, error) {
	return func(ctx context.Context) (int, error) {
		if g.Paused() {
			return 0, nil
		}
		return prune(ctx)
	}
}

// Pause adds a cause, given as a sentence. After an error the pause holds only until the process ends.
func (g *Gate) Pause(cause string) error {
	g.change.Lock()
	defer g.change.Unlock()
	reason := g.Reason()
	if !strings.Contains(reason, cause) {
		reason = strings.TrimSpace(reason + " " + cause)
	}
	g.reason.Store(&reason)
	return fsync.Replace(g.path, []byte(reason+"\n"))
}

// Resume ends the pause, unless audit fails. Conflict if there is none.
func (g *Gate) Resume(audit func(reason string) error) error {
	g.change.Lock()
	defer g.change.Unlock()
	if !g.Paused() {
		return fault.New(fault.Conflict, "pruning is not paused")
	}
	if err := audit(g.Reason()); err != nil {
		return err
	}
	if err := os.Remove(g.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	g.reason.Store(nil)
	return fsync.Path(filepath.Dir(g.path))
}
