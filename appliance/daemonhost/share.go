package daemonhost

import (
	"sync"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/daemonconfig"
)

// share is where this machine sees the outbox of another. It may be mounted anew while the daemon runs: nothing is written
// there, the route's probe checks whose it is, and what is read is held against the digests that control names.
type share struct {
	daemonconfig.Share
	machine string
	hook    beneath.Hook

	mu   sync.Mutex
	dirs []*beneath.Root // one for each mount, the present one last; a step may still be reading from an earlier one
}

// open returns the outbox that is mounted now.
func (s *share) open() (*beneath.Root, error) {
	s.mu.Lock()
	dir := s.dirs[len(s.dirs)-1]
	s.mu.Unlock()
	if dir.Verify() == nil {
		return dir, s.mounted(dir)
	}
	dir, err := beneath.Open(s.Path, beneath.Options{Hook: s.hook})
	if err != nil {
		return nil, s.away(err.Error())
	}
	if err := s.mounted(dir); err != nil {
		_ = dir.Close()
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dirs = append(s.dirs, orAbsent(s.Path, dir, nil))
	return dir, nil
}

// mounted tells an outbox from an empty mount point.
func (s *share) mounted(dir *beneath.Root) error {
	owner, err := dir.Owner()
	if err == nil && owner == (beneath.Owner{}) {
		return s.away("it has no owner file")
	}
	return err
}

func (s *share) away(why string) error {
	return backend.Fail("UNAVAILABLE", "the shared outbox %q is not mounted on %s (%s); mount it at %s", s.Marker, s.Path, why, s.machine).
		With("marker", s.Marker)
}

func (s *share) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, dir := range s.dirs {
		_ = dir.Close()
	}
}
