package e2e

import (
	"os"
	"testing"

	"signalbox/appliance/archive/files/beneath"
)

// withBusyFile has a repository in which a file was written during each reading, so that its daemon has set it aside.
func withBusyFile(t *testing.T, file string) (r *backupRig, s *backupEnd, want string, write func()) {
	r, s = backedUp(t, `mkdir -p repo/.git; echo index > repo/.git/index; for i in 1 2 3 4 5 6; do echo $i > repo/$i; done`)
	want = originalRoot(t, s.path)
	r.Do("PATCH", "/archive/queue", fields{"paused": true}, 200, nil)
	write = func() {
		if f, err := os.OpenFile(s.path+"/"+file, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644); err == nil {
			_, _ = f.WriteString("more\n")
			f.Close()
		}
	}
	s.beforeFiles(func(_ string, op beneath.Op, name string) error {
		if op == beneath.OpRead && name == file {
			write()
		}
		return nil
	})
	s.shell(t, `echo edited > repo/1`)
	write()
	r.Eventually("the file to be set aside", func() bool {
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_comparisons WHERE difference -> 'busy' IS NOT NULL`) > 0
	})
	s.beforeFiles(nil)
	r.Do("POST", "/archive/policies/desk.docs/disable", fields{}, 200, nil)
	r.Do("PATCH", "/archive/queue", fields{"paused": false}, 200, nil)
	return r, s, want, write
}
