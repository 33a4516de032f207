//go:build linux

package plain

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/verify"
)

type countingCache struct {
	hashcache.Cache
	asked atomic.Int64
}

func (c *countingCache) Get(ctx context.Context, keys []hashcache.Key, found func(int, hashcache.Value)) error {
	c.asked.Add(int64(len(keys)))
	return c.Cache.Get(ctx, keys, found)
}

func (d *dirs) fillLarge(t *testing.T) {
	for i := range largeFolder {
		write(t, filepath.Join(d.root, fmt.Sprintf("t/%03d", i)), []byte("old"))
	}
}

func TestALaterLookSharesWhatIsUnchanged(t *testing.T) {
	t.Parallel()
	cache := &countingCache{Cache: hashcache.NewMemory()}
	d := setup(t, func(o *Options) { o.Cache = cache })
	d.fillLarge(t)
	before := d.read(t, "t")
	write(t, filepath.Join(d.root, "t/001"), []byte("edited"))
	must(t, os.Link(filepath.Join(d.root, "t/002"), filepath.Join(d.root, "t/link")))
	cache.asked.Store(0)
	after := d.read(t, "t")

	if n := cache.asked.Load(); n > 10 {
		t.Errorf("the hash cache was asked for %d files", n)
	}
	if before.Files.(*fileList).list[0] != after.Files.(*fileList).list[0] {
		t.Error("an unchanged file is in memory twice")
	}
	if digest, _ := after.Digest(1); digest != sha256.Sum256([]byte("edited")) || after.Files.Entry(2).GetLinkGroup() == 0 {
		t.Errorf("the later tree has %v and %v", after.Files.Entry(1), after.Files.Entry(2))
	}
	if digest, _ := before.Digest(1); digest != sha256.Sum256([]byte("old")) || before.Files.Entry(2).GetLinkGroup() != 0 {
		t.Errorf("the earlier tree now has %v and %v", before.Files.Entry(1), before.Files.Entry(2))
	}
}

// On exFAT, a file that a job has replaced may have the inode, size and both times of the one before.
func TestOtherBytesInTheSameStateChangeTheListing(t *testing.T) {
	t.Parallel()
	d := setup(t, nil)
	d.fillLarge(t)
	d.read(t, "t")
	before := d.only(t).GetResource().GetIdentity().GetTreeFingerprint()
	st, err := d.o.Roots[0].Dir.Lstat("t/000")
	must(t, err)
	read := verify.FileResult{State: verify.Complete, Stat: st, Digested: true, SHA256: sha256.Sum256([]byte("new")), Stood: true}
	_, err = d.AddStopped(t.Context(), backend.Addition{Name: "t", Location: backend.Location{RootID: "main"},
		Proven: &verify.Result{Files: []verify.FileResult{read}}})
	must(t, err)
	listed, tree := d.only(t).GetResource().GetIdentity().GetTreeFingerprint(), d.read(t, "t")
	if digest, _ := tree.Digest(0); digest != read.SHA256 || listed == before || listed != tree.Header.GetResource().GetIdentity().GetTreeFingerprint() {
		t.Errorf("it is listed as %s and was %s; the file is %v", listed, before, tree.Files.Entry(0))
	}
}

// interruptedCache calls a function at its next lookup.
type interruptedCache struct {
	hashcache.Cache
	once func()
}

func (c *interruptedCache) Get(ctx context.Context, keys []hashcache.Key, found func(int, hashcache.Value)) error {
	if once := c.once; once != nil {
		c.once = nil
		once()
	}
	return c.Cache.Get(ctx, keys, found)
}

func TestAListingUnderWayDoesNotBringBackACorrectedDigest(t *testing.T) {
	t.Parallel()
	cache := &interruptedCache{Cache: hashcache.NewMemory()}
	d := setup(t, func(o *Options) { o.Cache = cache })
	write(t, filepath.Join(d.root, "t/a"), []byte("old"))
	d.read(t, "t")
	listed := func() string {
		list := d.list(t)
		i := slices.IndexFunc(list, func(r *archivepb.ResourceSummary) bool { return r.GetResource().GetIdentity().GetDisplayName() == "t" })
		return list[i].GetResource().GetIdentity().GetTreeFingerprint()
	}
	before := listed()
	st, err := d.o.Roots[0].Dir.Lstat("t/a")
	must(t, err)
	write(t, filepath.Join(d.root, "u/a"), []byte("a new folder, for which the listing asks the cache"))
	cache.once = func() {
		read := verify.FileResult{State: verify.Complete, Stat: st, Digested: true, SHA256: sha256.Sum256([]byte("new")), Stood: true}
		_, err := d.AddStopped(t.Context(), backend.Addition{Name: "t", Location: backend.Location{RootID: "main"},
			Proven: &verify.Result{Files: []verify.FileResult{read}}})
		must(t, err)
	}
	d.list(t)
	if listed() == before {
		t.Error("the folder is still listed with its old digest")
	}
}

func TestSharedSumsAreThoseOfAFreshLook(t *testing.T) {
	t.Parallel()
	d := setup(t, nil)
	d.fillLarge(t)
	at := func(name string) string { return filepath.Join(d.root, "t", name) }
	d.read(t, "t")
	for _, change := range []func() error{
		func() error { return os.WriteFile(at("001"), []byte("edited"), 0o644) },
		func() error { return os.Chmod(at("002"), 0o400) },
		func() error { return os.Mkdir(at("dir"), 0o755) },
		func() error { return os.Chmod(at("dir"), 0o700) },
		func() error { return os.Symlink("001", at("link")) },
		func() error { return os.Link(at("003"), at("hard")) },
		func() error { return os.Rename(at("004"), at("renamed")) },
		func() error { return os.Remove(at("005")) },
	} {
		must(t, change())
		shared := d.read(t, "t").Header
		d.lineages.forget()
		if fresh := d.read(t, "t").Header; !proto.Equal(shared, fresh) {
			t.Errorf("with shared sums: %v\nwithout: %v", shared, fresh)
		}
	}
}
