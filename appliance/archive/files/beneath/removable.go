package beneath

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

// ErrAway is in the chain when the disk of a root is not mounted, or another one is in its place.
var ErrAway = errors.New("the disk is not mounted")

// awayError hides its cause from errors.As: the ENOENT of an empty mount point must not pass for a missing file.
type awayError struct{ cause error }

func (e awayError) Error() string { return e.cause.Error() }

func (e awayError) Is(target error) bool {
	return target == ErrAway || target == ErrNoOwner && errors.Is(e.cause, target)
}

// linger is how long a handle outlasts its last use, at least. Opening it costs a few calls, too many for each operation.
const linger = 250 * time.Millisecond

// idleHandle is the handle of a root that is open only while it is used.
type idleHandle struct {
	dir, stateDir string
	device        uint64
	volume        string

	mu      sync.Mutex
	open    *Root // nil: released
	refusal error // why it never opens again
	users   int
	uses    uint64
	timer   *time.Timer // nil: none runs
}

// ReleaseWhenIdle has the root hold its directory open only while it is used, so that its disk can be unmounted. Operations then fail
// with ErrAway unless the path leads to the Volume that it returns, on the same device. Call it after Claim, before the root is shared.
func (r *Root) ReleaseWhenIdle() (volume string, err error) {
	if volume, err = r.Volume(); err != nil {
		return "", err
	}
	h := &idleHandle{dir: r.dir, device: r.dev, volume: volume}
	err = r.Close()
	r.idle, r.inside.idle = h, h
	if r.state != nil {
		h.stateDir = r.state.dir
		r.state.idle, r.state.isState = h, true
	}
	return volume, err
}

// Absent stands for a root that cannot be opened. Every operation fails with ErrAway and the text of why.
func Absent(dir string, why error) *Root {
	r := &Root{dir: dir, idle: &idleHandle{refusal: awayError{why}}}
	r.inside = r
	return r
}

// IsAbsent reports a root of Absent.
func (r *Root) IsAbsent() bool { return r.handle == nil }

// hold returns the descriptor of the directory. Unless it fails, drop must follow.
func (r *Root) hold() (fd int, err error) {
	if r.idle == nil {
		return r.fd, nil
	}
	open, err := r.idle.take()
	switch {
	case err != nil:
		return -1, err
	case r.isState:
		return open.state.fd, nil
	}
	return open.fd, nil
}

func (r *Root) drop() {
	if r.idle != nil {
		r.idle.giveBack()
	}
}

// Pin keeps the disk from being unmounted until unpin is called. A disk that is away stays away.
func (r *Root) Pin() (unpin func()) {
	if _, err := r.hold(); err != nil {
		return func() {}
	}
	return r.drop
}

// Release closes the handle now, unless it is in use. It returns how often it was used so far.
func (r *Root) Release() (uses uint64) {
	h := r.idle
	if h == nil {
		return 0
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closeUnused()
	return h.uses
}

// CheckMounted fails with ErrAway unless the path still leads to the disk of a root that is released when idle. It does not count as
// a use, and leaves nothing open.
func (r *Root) CheckMounted() error {
	h := r.idle
	if h == nil {
		return nil
	}
	h.mu.Lock()
	refusal := h.refusal
	h.mu.Unlock()
	if refusal != nil {
		return refusal
	}
	open, err := h.reopen()
	if err != nil {
		return err
	}
	return open.Close()
}

func (h *idleHandle) take() (open *Root, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.refusal != nil {
		return nil, h.refusal
	}
	if h.open == nil {
		if h.open, err = h.reopen(); err != nil {
			return nil, err
		}
	}
	h.users++
	h.uses++
	return h.open, nil
}

func (h *idleHandle) giveBack() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.users--
	if h.users == 0 && h.timer == nil {
		h.closeLater()
	}
}

// closeLater needs h.mu.
func (h *idleHandle) closeLater() {
	uses := h.uses
	h.timer = time.AfterFunc(linger, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.timer = nil
		if h.uses == uses {
			h.closeUnused()
		} else if h.users == 0 {
			h.closeLater()
		}
	})
}

// closeUnused needs h.mu.
func (h *idleHandle) closeUnused() {
	if h.open != nil && h.users == 0 {
		_ = h.open.Close() // a directory has nothing to lose
		h.open = nil
	}
}

func (h *idleHandle) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.refusal = awayError{fmt.Errorf("root %s is closed", h.dir)}
	h.closeUnused()
}

// reopen judges the directory through the handle that it returns, so no mount can come between the check and the use.
func (h *idleHandle) reopen() (*Root, error) {
	open, err := Open(h.dir, Options{StateDir: h.stateDir})
	if err != nil {
		return nil, awayError{fmt.Errorf("%w; its disk may not be mounted", err)}
	}
	if err := h.recognize(open); err != nil {
		_ = open.Close()
		return nil, awayError{err}
	}
	return open, nil
}

func (h *idleHandle) recognize(open *Root) error {
	volume, err := open.Volume()
	if err != nil || volume == h.volume && open.dev == h.device {
		return err
	}
	if _, err := open.Mark(); IsNotFound(err) {
		return fmt.Errorf("root %s has %w", h.dir, ErrNoOwner)
	}
	return fmt.Errorf("root %s is now another directory, or is mounted anew", h.dir)
}
