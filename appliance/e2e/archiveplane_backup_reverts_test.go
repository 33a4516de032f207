package e2e

import (
	"testing"

	"signalbox/transport/api/shape"
)

const aBook = `mkdir book; for i in 1 2 3 4 5 6 7 8; do seq $i 300 > book/c$i.txt; done; echo A > book/state`

// backedUp has one directory that is safe.
func backedUp(t *testing.T, script string) (*backupRig, *backupEnd) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.shell(t, script)
	s.Start()
	r.add(s, true)
	r.are(verified)
	r.idle()
	return r, s
}

// follows waits for the backup of each change before it makes the next.
func (r *backupRig) follows(s *backupEnd, scripts ...string) {
	r.t.Helper()
	for _, script := range scripts {
		s.shell(r.t, script)
		r.are(verified)
		r.idle()
	}
}

func TestAStateThatNoJobHasCopiedIsCopiedWhenItReturns(t *testing.T) {
	r, s := backedUp(t, aBook)
	r.Do("PATCH", "/archive/queue", fields{"paused": true}, 200, nil)
	s.shell(t, `echo BB > book/state`)
	r.Eventually("its transfer to be queued", func() bool {
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_batch_items WHERE state = 'queued'`) == 1
	})
	s.shell(t, `echo CCC > book/state`)
	r.Do("PATCH", "/archive/queue", fields{"paused": false}, 200, nil)
	r.follows(s, `true`, `echo BB > book/state`)
	r.mirrors(s, "desk/docs")
}

func TestARestoreFromAStaleDiskBlamesNoOtherDestination(t *testing.T) {
	r, s, nas := withTwoDestinations(t, aBook)
	usb := r.to
	r.to = nas
	r.Do("POST", "/archive/policies/desk.docs-2/disable", fields{}, 200, nil)
	for range 3 {
		s.shell(t, `echo 'a week of work' >> book/c1.txt`)
		r.are(verified, "at_risk")
		r.idle()
		r.restoreDirectory(shape.NewRestore{Path: s.path, From: shape.UUID(usb.ID.String())})
		r.are(verified, "at_risk")
		r.mirrors(s, "desk/docs")
	}
}
