package snapshot

import (
	"errors"
	"fmt"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/capture"
	"signalbox/appliance/archive/files/folder"
)

// MaxCaptureBytes is the size of the largest file that is captured.
const MaxCaptureBytes = 256 << 20

const captureAttempts = 5

// companionSuffixes name the files that SQLite keeps beside a database. Its capture has all that they add.
var companionSuffixes = []string{folder.WAL, folder.Journal, folder.SHM}

// captures holds copies of busy files, named by their hashes, from one scan to the next.
type captures struct {
	source *Source
	kept   map[string]bool // the names that this scan uses
}

// captureIfKnownBusy captures a database that has a log beside it, and a file that an earlier run has found busy.
func (s *scanner) captureIfKnownBusy(dir *listing, path string, st beneath.Stat, e *Entry) (captured bool, err error) {
	if s.captures == nil {
		return false, nil
	}
	if (dir.has(e.Name+folder.WAL) || dir.has(e.Name+folder.Journal)) && capture.IsDatabase(dir.Root, e.Name) {
		return s.captureDatabase(dir, path, st, e)
	}
	if !s.captures.source.busy[path] {
		return false, nil
	}
	unchanged, err := s.capture(dir, e, st)
	if unchanged {
		delete(s.captures.source.busy, path)
	}
	return err == nil, nil // without a capture, the file may still rest for long enough
}

// captureWhileWritten handles a file that was read while a program had it. Other files than databases can do without a capture:
// the transfer reads them a second time, and fails unless it finds the same bytes.
func (s *scanner) captureWhileWritten(dir *listing, path string, st beneath.Stat, e *Entry, r reading, readErr error) error {
	if s.captures == nil {
		return readErr
	}
	if capture.IsDatabase(dir.Root, e.Name) {
		_, err := s.captureDatabase(dir, path, st, e)
		return errors.Join(err, readErr)
	}
	if r.changed {
		if _, err := s.capture(dir, e, st); err == nil {
			return nil
		}
	}
	return readErr
}

// captureDatabase takes a database and its companions as one. If it cannot, it takes none of them while a program has them open, and
// otherwise leaves them to be taken as they lie.
func (s *scanner) captureDatabase(dir *listing, path string, st beneath.Stat, e *Entry) (captured bool, err error) {
	parts, taken := []beneath.Stat{st}, *e
	if wal, err := dir.Lstat(e.Name + folder.WAL); err == nil && wal.Size > 0 {
		parts = append(parts, wal)
		if logged := attrsOf(wal); logged.Mtime().After(e.Mtime()) { // so that new bytes never come under an old time
			taken.MtimeSec, taken.MtimeNsec = logged.MtimeSec, logged.MtimeNsec
		}
	}
	if _, err = s.capture(dir, &taken, parts...); err != nil && !dir.InUse(e.Name) {
		return false, nil
	}
	if dir.covered == nil {
		dir.covered = map[string]bool{}
	}
	for _, suffix := range companionSuffixes {
		dir.covered[e.Name+suffix] = true
		if err != nil && dir.has(e.Name+suffix) {
			s.unread.add(Problem{Path: path + suffix, Cause: Busy, Detail: "its database could not be captured"})
		}
	}
	if err != nil {
		return false, fmt.Errorf("the open database could not be captured: %v: %w", err, ErrChanged)
	}
	*e = taken
	return true, nil
}

// capture gives e the content of a copy, and leaves it alone if it fails. It takes the last scan's copy if no part has changed.
func (s *scanner) capture(dir *listing, e *Entry, parts ...beneath.Stat) (unchanged bool, err error) {
	state, stamp, settled := s.captures.source.state, key{}, true
	for _, part := range parts {
		stamp, settled = combine(stamp, stampOf(join(dir.path, e.Name), part)), settled && isSettled(part)
	}
	known, _ := s.stamps.Get(stamp)
	st, err := state.Lstat(join(capturesDir, known.Hash.String()))
	if unchanged = err == nil && !mayBeMapped(dir, e.Name); !unchanged {
		if known.Hash, err = s.takeCapture(dir, e.Name); err == nil {
			st, err = state.Lstat(join(capturesDir, known.Hash.String()))
		}
		if err != nil {
			return false, err
		}
		if settled {
			s.stamps.Put(stamp, known)
		}
	}
	e.Hash, e.Size = known.Hash, st.Size
	s.captures.kept[e.Hash.String()], s.scan.captured[join(dir.path, e.Name)] = true, e.Hash
	return unchanged, nil
}

// mayBeMapped reports a file whose stamp proves nothing. SQLite writes through system calls, which move the ctime.
func mayBeMapped(dir *listing, name string) bool {
	return dir.InUse(name) && !capture.IsDatabase(dir.Root, name)
}

func (s *scanner) takeCapture(dir *listing, name string) (h Hash, err error) {
	state, temp := s.captures.source.state, join(capturesDir, "new")
	if _, err := state.MkdirAll(capturesDir, 0o700); err != nil {
		return h, err
	}
	_ = state.Unlink(temp)
	f, err := state.Create(temp, 0o600)
	if err != nil {
		return h, err
	}
	for range captureAttempts {
		if h, err = capture.Take(s.ctx, dir.Root, name, f, MaxCaptureBytes); !errors.Is(err, capture.ErrChanged) {
			break
		}
	}
	if err == nil {
		err = f.Sync() // its name will vouch for its bytes
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return h, err
	}
	return h, state.Replace(temp, join(capturesDir, h.String()))
}

// sweep removes the copies that this scan has not used.
func (c *captures) sweep() {
	_ = c.source.state.ReadDir(capturesDir, func(e beneath.Entry) error {
		if !c.kept[e.Name] {
			_ = c.source.state.Unlink(join(capturesDir, e.Name))
		}
		return nil
	})
}
