package e2e

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/transport/api/shape"
)

func TestABackupIsNotSafeWithoutTheRecordOfItsDirectory(t *testing.T) {
	for _, c := range []struct{ what, file, change, restored string }{
		{"links", "links.json", `ln book/state other/state`, `test book/state -ef other/state`},
		{"mode, owner and time", "source-roots.json", `chmod 750 .`, `test "$(stat -c %a .)" = 750`},
	} {
		t.Run(c.what, func(t *testing.T) {
			r, s := backedUp(t, aBook+`; mkdir other; echo a > other/a`)
			alerts := r.catchAll()
			r.to.beforeFiles(func(_ string, _ beneath.Op, name string) error {
				if strings.Contains(name, c.file) {
					return syscall.EIO
				}
				return nil
			})
			s.shell(t, c.change)
			r.neverSafe = true
			r.are("copying: recording the " + c.what + " of the directory has failed")
			r.idle()
			r.passesUntil("at_risk")
			r.tells(alerts, "a target cannot write its records")

			r.to.beforeFiles(nil)
			r.passesUntil("safe")
			r.tells(alerts, "Resolved")
			r.Do("POST", "/archive/policies/desk.docs/disable", fields{}, 200, nil)
			s.shell(t, `rm -r other; chmod 700 .`)
			r.restoreDirectory(shape.NewRestore{Path: s.path})
			s.shell(t, c.restored)
		})
	}
}

// passesUntil moves the clocks until the only backup is in a state.
func (r *backupRig) passesUntil(state string) {
	r.t.Helper()
	r.Eventually("the backup to be "+state, func() bool {
		var list []shape.Folder
		r.allClocksBy(15 * time.Second)
		r.Do("POST", "/archive/folders/check", nil, 200, &list)
		return list[0].State == state
	})
}
