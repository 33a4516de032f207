package plain

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"time"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/capture"
	"signalbox/appliance/archive/files/folder"
)

const (
	capturesDir = controlDir + "/captures"
	// renewAfter is under an hour, so that each hourly check of a policy finds a new capture.
	renewAfter = 50 * time.Minute
	// staleAfter ends the use of a capture whose renewals fail.
	staleAfter      = 3 * time.Hour
	captureAttempts = 3

	// A listing waits for the captures, which is why they are small.
	maxCaptureBytes   = 256 << 20
	maxFolderCaptures = 100
	maxFolderBytes    = 1 << 30
	captureKeepsFree  = 1 << 30 // or a twentieth of a small disk
)

var (
	errNoSpace      = errors.New("its disk has too little space")
	errManyCaptures = errors.New("its folder has too many busy files")
)

// captures are the point-in-time copies that are served in the place of busy files. A new process takes its own.
type captures struct {
	keepFree uint64 // bytes that a capture leaves free on its disk

	mu sync.Mutex                      // held while their files are written or removed
	of map[string]map[string]*captured // by resource and path
}

// captureLimit is how large a capture may be, and how many bytes it must leave free.
type captureLimit struct {
	size     int64
	keepFree uint64
}

type captured struct {
	name     string // below the root; empty: there is none
	digest   [sha256.Size]byte
	source   writeState
	takenAt  time.Time
	failure  error // of the last attempt
	failedAt time.Time
}

// writeState tells whether a file or its WAL was written to.
type writeState [2]struct{ size, mtime int64 }

func writeStateOf(root *beneath.Root, name string) (state writeState) {
	for i, suffix := range [...]string{"", folder.WAL} {
		if st, err := root.Lstat(name + suffix); err == nil {
			state[i].size, state[i].mtime = st.Size, st.MtimeNS
		}
	}
	return state
}

func (c *captured) due(source writeState, mapped bool, now time.Time) bool {
	old := now.Sub(c.takenAt).Abs() >= renewAfter
	switch {
	case c.failure != nil && now.Sub(c.failedAt).Abs() < restTime:
		return false
	case c.name == "":
		return true
	case source == c.source:
		return mapped && old
	}
	written := time.Unix(0, max(source[0].mtime, source[1].mtime))
	return old || now.Sub(written) >= restTime && now.Sub(c.takenAt) >= restTime
}

// current describes the capture of a file, after renewing it if that is due.
func (c *captured) current(ctx context.Context, root *beneath.Root, name string, mapped bool, limit captureLimit, now time.Time) (beneath.Stat, error) {
	if _, err := root.Lstat(c.name); err != nil {
		c.name = ""
	}
	source := writeStateOf(root, name)
	if c.due(source, mapped, now) {
		err := c.renew(ctx, root, name, source, limit, now)
		if ctx.Err() != nil {
			return beneath.Stat{}, context.Cause(ctx)
		}
		c.failure, c.failedAt = err, now
	}
	if c.failure != nil && (c.name == "" || now.Sub(c.takenAt).Abs() > staleAfter) {
		c.remove(root)
		return beneath.Stat{}, c.failure
	}
	return root.Lstat(c.name)
}

func (c *captured) renew(ctx context.Context, root *beneath.Root, name string, source writeState, limit captureLimit, now time.Time) error {
	total, free, err := root.Space()
	switch {
	case err != nil:
		return err
	case source[0].size > limit.size:
		return fmt.Errorf("%w (over %d MiB)", capture.ErrTooLarge, limit.size>>20)
	case free < uint64(source[0].size+source[1].size)+min(limit.keepFree, total/20):
		return errNoSpace
	}
	if _, err := root.MkdirAll(capturesDir, 0o700); err != nil {
		return err
	}
	next := captured{name: join(capturesDir, rand.Text()), source: source, takenAt: now}
	dst, err := root.Create(next.name, 0o600)
	if err != nil {
		return err
	}
	for range captureAttempts {
		next.digest, err = capture.Take(ctx, root, name, dst, limit.size)
		if !errors.Is(err, capture.ErrChanged) {
			break
		}
	}
	if err := errors.Join(err, dst.Close(), root.SetTime(next.name, now)); err != nil {
		next.remove(root)
		return err
	}
	c.remove(root)
	*c = next
	return nil
}

func (c *captured) remove(root *beneath.Root) {
	if c.name != "" {
		_ = root.Unlink(c.name) // sweep tries again
	}
	c.name = ""
}

// sweep removes the captures that no folder uses, also those of an earlier process. The next listing retries what fails.
func (c *captures) sweep(ix *index, roots []Root) {
	c.mu.Lock()
	defer c.mu.Unlock()
	used := map[string]bool{}
	for id, ofFolder := range c.of {
		if ix.resources[id] == nil {
			delete(c.of, id)
			continue
		}
		for _, one := range ofFolder {
			used[one.name] = true
		}
	}
	for _, root := range roots {
		_ = root.Dir.ReadDir(capturesDir, func(e beneath.Entry) error {
			name := join(capturesDir, e.Name)
			if !used[name] {
				_ = root.Dir.Unlink(name)
			}
			return nil
		})
	}
}
