package e2e

import (
	"sync"
	"testing"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/transport/api/shape"
)

// holdsReading keeps a daemon from reading a file until release is called.
func (s *backupEnd) holdsReading(t *testing.T, file string) (release func()) {
	released := make(chan struct{})
	s.beforeFiles(func(_ string, op beneath.Op, name string) error {
		if op == beneath.OpRead && name == file {
			<-released
		}
		return nil
	})
	release = sync.OnceFunc(func() { close(released) })
	t.Cleanup(release)
	return release
}

func TestABackupIsNotSafeWhileAFileIsReadAgain(t *testing.T) {
	r, s := backedUp(t, aBook)
	release := s.holdsReading(t, "book/state")
	s.shell(t, `touch -r book/state ../then; echo B > book/state; touch -r ../then book/state`)
	r.neverSafe = true
	r.are(`copying: checking whether "book" has changed`)
	release()
	r.are(`at_risk: a file in "book" has other bytes`)
}

func TestABackupIsSafeAgainOnceATouchedFileWasRead(t *testing.T) {
	r, s := backedUp(t, aBook)
	release := s.holdsReading(t, "book/state")
	s.shell(t, `touch -r book/state book/state`)
	r.are(`copying: checking whether "book" has changed`)
	release()
	r.Eventually("the backup to be safe, without a check by the user", func() bool {
		var list []shape.Folder
		r.Do("GET", "/archive/folders", nil, 200, &list)
		return list[0].State == "safe"
	})
}
