package client_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"signalbox/appliance/archive/backend/client"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// interruptedRestore removes a torrent, excludes its file show/d/c and kills the restore once killAt reports true of that file.
// It returns a function that restores again, and one that checks the files against their state before the first attempt.
func interruptedRestore(t *testing.T, killAt func(file string, mtime time.Time) bool) (file string, resume func() client.Torrent, same func()) {
	r := newRig(t, mock("qbittorrent 5.3.0"), clienttest.Options{})
	s := r.lay("")
	r.p.Seed(t, s.raw, clienttest.Torrent{})
	_, err := r.RemoveEntry(t.Context(), s.id, "job")
	must(t, err)
	r.exclude("c")
	file, same = r.dir+"/show/d/c", untouched(t, r.dir+"/show/d")
	before, err := os.Stat(file)
	must(t, err)
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	r.p.Mock.Fail(func(string) bool {
		if killAt(file, before.ModTime()) {
			kill()
		}
		return ctx.Err() != nil
	})
	if _, err := r.RestoreEntry(ctx, s.id, "job", false); err == nil {
		t.Fatal("it was not interrupted")
	}
	r.p.Mock.Fail(nil)
	return file, func() client.Torrent {
		_, err := r.RestoreEntry(t.Context(), s.id, "job", false)
		must(t, err)
		return r.says(s)
	}, same
}

func movedAside(file string, _ time.Time) bool {
	_, err := os.Stat(filepath.Dir(file) + "/.unwanted/c")
	return err == nil
}

func mtimeChanged(file string, mtime time.Time) bool {
	now, err := os.Stat(file)
	return err == nil && !now.ModTime().Equal(mtime)
}

func TestInterruptedRestoreKeepsAnExcludedFile(t *testing.T) {
	t.Parallel()
	for name, killAt := range map[string]func(string, time.Time) bool{"moved aside": movedAside, "selected again": mtimeChanged} {
		t.Run(name, func(t *testing.T) {
			_, resume, same := interruptedRestore(t, killAt)
			if got := resume(); got.Activity != client.Running {
				t.Errorf("%+v", got)
			}
			same()
		})
	}
}

func TestInterruptedRestoreDoesNotBackdateAnEdit(t *testing.T) {
	t.Parallel()
	file, resume, _ := interruptedRestore(t, mtimeChanged)
	data, err := os.ReadFile(file)
	must(t, err)
	data[0]++
	must(t, os.WriteFile(file, data, 0o644))
	same := untouched(t, filepath.Dir(file))
	if got := resume(); got.Activity == client.Running {
		t.Errorf("the client may download over the edit: %+v", got)
	}
	same()
}

func TestAFrozenStatusIsNotTakenForComplete(t *testing.T) {
	t.Parallel()
	r := newRig(t, mock("qbittorrent 5.3.0"), clienttest.Options{})
	r.Diagnose(t.Context()) // checks the path map before the client freezes
	r.exclude("a\nb*\nc")
	s := r.lay("")
	same := untouched(t, r.dir+"/show/d")
	r.p.Mock.Freeze()
	for range 2 {
		_, err := r.AddStopped(t.Context(), s.at(""))
		wantError(t, err, "BACKEND_UNAVAILABLE", "restart")
	}
	r.p.Kill(t, func() {})
	r.add(s.at(""))
	r.activate(s)
	same()
}
