package client_test

import (
	"context"
	"path/filepath"
	"testing"

	"signalbox/appliance/archive/backend/client"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

func TestInterruptedRestoreFindsAnExcludedFile(t *testing.T) {
	t.Parallel()
	r := newRig(t, mock("qbittorrent 5.3.0"), clienttest.Options{})
	s := r.lay("")
	r.p.Seed(t, s.raw, clienttest.Torrent{})
	_, err := r.RemoveEntry(t.Context(), s.id, "job")
	must(t, err)
	r.exclude("c")
	same := untouched(t, r.dir+"/show/d")
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	r.p.Mock.Fail(func(string) bool {
		if aside, _ := filepath.Glob(r.dir + "/show/d/.unwanted/c"); len(aside) > 0 {
			kill()
		}
		return ctx.Err() != nil
	})
	if _, err := r.RestoreEntry(ctx, s.id, "job"); err == nil {
		t.Fatal("it was not interrupted")
	}
	r.p.Mock.Fail(nil)
	if _, err := r.RestoreEntry(t.Context(), s.id, "job"); err != nil || r.says(s).Activity != client.Running {
		t.Errorf("%v: %+v", err, r.says(s))
	}
	same()
}
