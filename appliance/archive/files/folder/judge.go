package folder

import (
	"time"
)

// Verdict is what has become of a regular file.
type Verdict uint8

// The verdicts.
const (
	Unchanged Verdict = iota // as far as is known, if a digest is not
	Touched                  // it has the same bytes under another mtime
	Edited
	Busy    // a program has written it without moving its mtime
	Corrupt // nothing explains its other bytes
)

// Version is a regular file as a listing or a record has it.
type Version struct {
	Size   int64
	Mtime  time.Time // zero: not known
	Digest string    // in any one encoding; "": not known
}

// Clues are what a caller knows beside two versions. Judge calls InUse only if it must; nil stands for false.
type Clues struct {
	// Differs: a reading has shown that the bytes differ, whatever the digests are.
	Differs bool
	// Immutable: no write is an edit, as in a torrent.
	Immutable bool
	// InUse reports a program that may write the file through a memory map.
	InUse func() bool
}

// Judge says what has become of a file. An edit moves its mtime, and bit rot does not.
func Judge(was, now Version, c Clues) Verdict {
	compared := was.Digest != "" && now.Digest != ""
	equal := compared && was.Digest == now.Digest && !c.Differs
	differs := compared && !equal || c.Differs
	keptMtime := now.Mtime.Equal(was.Mtime) && !was.Mtime.IsZero()
	looksAlike := was.Size == now.Size && (keptMtime || c.Immutable && differs)
	switch {
	case looksAlike && !differs:
		return Unchanged
	case equal:
		return Touched
	case !looksAlike:
		return Edited
	case c.InUse != nil && c.InUse():
		return Busy
	}
	return Corrupt
}
