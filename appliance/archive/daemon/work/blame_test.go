//go:build linux

package work_test

import (
	"os"
	"strings"
	"testing"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

func TestEvictNamesTheRottenFile(t *testing.T) {
	r := newRig(t)
	r.src.put("shows/a", []byte("intact"), 0o644)
	r.src.put("shows/b", []byte("before"), 0o644)
	r.start()
	r.transfer("shows")
	r.all()
	r.evict()
	r.tree(r.dst, r.find(r.dst, "shows"))
	key := func() hashcache.Key {
		st, err := r.dst.roots["content"].Lstat("shows/b")
		must(t, err)
		return hashcache.KeyOf(st)
	}
	// Rot moves no time, so the cache goes on vouching for the file.
	var was hashcache.Value
	must(t, r.dst.cache.Get(t.Context(), []hashcache.Key{key()}, func(_ int, v hashcache.Value) { was = v }))
	must(t, os.WriteFile(r.dst.at("content", "shows/b"), []byte("rotten"), 0o644))
	must(t, r.dst.cache.Put(t.Context(), []hashcache.Entry{{Key: key(), Value: was}}))
	d := r.fails(verifying, pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE)
	if m := d.GetMessage(); !strings.Contains(m, "shows/b does not have the SHA-256") || !strings.Contains(m, "check its disk") {
		t.Error(m)
	}
}

func TestEvictDoesNotBlameTheNeighbour(t *testing.T) {
	r := newRig(t)
	b := torrenttest.Bytes(2, 50_000)
	r.torrent(torrenttest.Options{Version: torrenttest.V1, Name: "shows"},
		[]torrenttest.Entry{{Path: "a", Data: torrenttest.Bytes(1, 40_000)}, {Path: "b", Data: b}})
	r.start()
	r.transfer("shows")
	r.all()
	r.evict()
	for i, want := range []string{"shared by shows/a, shows/b", "the file shows/b does not match"} {
		b[i*20_000]++
		must(t, os.WriteFile(r.dst.at("content", "shows/b"), b, 0o644))
		if m := r.fails(verifying, pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE).GetMessage(); !strings.Contains(m, want) {
			t.Errorf("got %q, want %q", m, want)
		}
	}
}
