package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/transport/api/shape"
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

// previewsWhile moves the clocks until the preview of a restore has ended.
func (r *backupRig) previewsWhile(request shape.NewRestore, meanwhile func()) (batchPath string) {
	r.t.Helper()
	var made shape.Restore
	r.Do("POST", "/archive/restores", request, 202, &made)
	r.Eventually("the preview of the restore", func() bool {
		var b shape.Batch
		r.Do("GET", "/batches/"+made.Batch.ID, nil, 200, &b)
		if b.State == "previewing" {
			meanwhile()
			r.allClocksBy(time.Second)
		}
		return b.State != "previewing"
	})
	return "/batches/" + made.Batch.ID
}

func TestARestoreWaitsForAFileThatWasJustWritten(t *testing.T) {
	for _, file := range []string{"repo/.git/index", "repo/.git/added"} {
		t.Run(file, func(t *testing.T) {
			r, s, want, _ := withBusyFile(t, file)
			r.Do("POST", r.previewsWhile(shape.NewRestore{Path: s.path, Delete: true}, func() {})+"/start", fields{}, 200, nil)
			r.Eventually("the restore", func() bool {
				return r.Count(`SELECT count(*) FROM archive_batch_items WHERE state IN ('queued', 'running')`) == 0
			})
			sameRoot(t, s.path+"/repo", want+"/repo")
		})
	}
}

func TestARestoreSaysWhenToTryAFileThatKeepsChangingAgain(t *testing.T) {
	r, s, _, write := withBusyFile(t, "repo/.git/index")
	var page shape.Page[fields]
	r.Do("GET", r.previewsWhile(shape.NewRestore{Path: s.path}, write)+"/items", nil, 200, &page)
	if item := page.Items[0]; item["state"] != "refused" || !strings.Contains(fmt.Sprint(item), "try again a minute later") {
		t.Errorf("the repository's item is %v", item)
	}
}
