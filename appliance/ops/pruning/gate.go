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

	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/fsync"
	"signalbox/appliance/kit/optional"
)

// File exists while pruning is paused, and holds the reasons.
const File = "pruning.paused"

// Gate is safe for concurrent use.
type Gate struct {
	// Date, if set before the first use, also pauses what Guard wraps. Limits of size and count need no date, so they go on.
	Date *date.Clock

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
	return strings.TrimSpace(g.storedReason() + " " + DateReason(g.readDate()))
}

func (g *Gate) storedReason() string { return optional.Value(g.reason.Load()) }

// RetentionPaused reports whether deleting by age must wait, because of the settings or of the date.
func (g *Gate) RetentionPaused() bool {
	r := g.readDate()
	return g.Paused() || r.Ahead || r.Behind
}

// RotationPaused reports whether old backups must stay. Rotation counts backups, so a date that is ahead does not hasten it.
func (g *Gate) RotationPaused() bool { return g.Paused() || g.readDate().Behind }

func (g *Gate) readDate() date.Reading {
	if g == nil || g.Date == nil {
		return date.Reading{}
	}
	return g.Date.Read()
}

// Guard returns prune, skipped while retention is paused.
func (g *Gate) Guard(prune func(context.Context) (int, error)) func(context.Context) (int, error) {
	return func(ctx context.Context) (int, error) {
		if g.RetentionPaused() {
			return 0, nil
		}
		return prune(ctx)
	}
}

// Pause adds a cause, given as a sentence. After an error the pause holds only until the process ends.
func (g *Gate) Pause(cause string) error {
	g.change.Lock()
	defer g.change.Unlock()
	reason := g.storedReason()
	if !strings.Contains(reason, cause) {
		reason = strings.TrimSpace(reason + " " + cause)
	}
	g.reason.Store(&reason)
	return fsync.Replace(g.path, []byte(reason+"\n"))
}

// Resume ends the pause and confirms the machine's date, unless audit fails. Conflict if there is none.
func (g *Gate) Resume(audit func(reason string) error) error {
	g.change.Lock()
	defer g.change.Unlock()
	if !g.RetentionPaused() {
		return fault.New(fault.Conflict, "pruning is not paused")
	}
	if r := g.readDate(); r.Behind && r.Unset() {
		return fault.New(fault.Conflict, "the server's clock says %d, which cannot be right; set the clock", r.Machine.Year())
	}
	if err := audit(g.Reason()); err != nil {
		return err
	}
	if err := os.Remove(g.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	g.reason.Store(nil)
	if g.Date != nil {
		g.Date.Confirm()
	}
	return fsync.Path(filepath.Dir(g.path))
}
