package backup

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/ops/installed"
	"signalbox/store"
	"signalbox/store/storetest"
)

var must = testkit.NoError

// attach puts a file where the server would, and returns its name below dir.
func attach(t *testing.T, dir, content string) string {
	t.Helper()
	sum := sha256.Sum256([]byte(content))
	name := fmt.Sprintf("%x/%x", sum[:1], sum[1:])
	must(t, os.MkdirAll(filepath.Join(dir, name[:2]), 0o700))
	must(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	return name
}

// meanwhile is a database that does something right after each copy.
type meanwhile struct {
	*store.DB
	do func(ctx context.Context) error
}

func (m meanwhile) Backup(ctx context.Context, path string) error {
	if err := m.DB.Backup(ctx, path); err != nil {
		return err
	}
	return m.do(ctx)
}

func TestAttachmentsGoWithTheBackupAndComeBack(t *testing.T) {
	t.Parallel()
	media := t.TempDir()
	stays, goes, comes := attach(t, media, "stays"), attach(t, media, "goes"), ""
	attach(t, filepath.Join(media, "tmp"), "an upload under way")
	d := Directory{Media: media, DB: meanwhile{storetest.Open(t), func(context.Context) error {
		comes = attach(t, media, "comes")
		return os.Remove(filepath.Join(media, goes))
	}}}
	f, err := d.Add(t.Context(), time.Now())
	must(t, err)
	kept := beside(f.Path, suffixAttachments)
	if all, _ := filepath.Glob(kept + "/*/*"); len(all) != 3 || !installed.SameFile(filepath.Join(media, stays), filepath.Join(kept, stays)) {
		t.Fatalf("the backup has %v, or no links", all)
	}

	must(t, os.Remove(filepath.Join(media, comes)))
	must(t, os.WriteFile(filepath.Join(media, comes), []byte("c0mes"), 0o600))
	for _, want := range []int{2, 0} {
		if n, err := RestoreAttachments(t.Context(), f.Path, media); n != want || err != nil {
			t.Errorf("%d came back, want %d: %v", n, want, err)
		}
	}
	for _, name := range []string{stays, goes, comes} {
		must(t, CheckAttachment(filepath.Join(media, name)))
	}
}

func TestAttachmentsAreCopiedToAnotherDiskOnce(t *testing.T) {
	t.Parallel()
	media, first, second := t.TempDir(), t.TempDir(), t.TempDir()
	name := attach(t, media, "hello")
	link := func(from, to string) error {
		if from == filepath.Join(media, name) {
			return syscall.EXDEV
		}
		return os.Link(from, to)
	}
	for _, c := range []carry{{from: media, to: first, link: link}, {from: media, to: second, earlier: first, link: link}} {
		_, err := c.run(t.Context())
		must(t, err)
	}
	must(t, CheckAttachment(filepath.Join(first, name)))
	if !installed.SameFile(filepath.Join(first, name), filepath.Join(second, name)) {
		t.Error("the second backup has a copy of its own")
	}
}

// The attachments of a backup are links to the server's own, so a new owner of one is the new owner of both.
func TestRootTakesNoAttachmentFromItsOwner(t *testing.T) {
	t.Parallel()
	needs.Root(t)
	const server, another = 4001, 4002
	ownerOf := func(path string) int {
		info, err := os.Stat(path)
		must(t, err)
		return int(info.Sys().(*syscall.Stat_t).Uid)
	}
	for _, c := range []struct {
		name        string
		dir, wanted int
		linked      bool
	}{
		{"a drill in root's directory", 0, server, true},
		{"a restore for the server", server, server, true},
		{"a restore for another user", another, another, false},
	} {
		path, dataDir := filepath.Join(t.TempDir(), "monday.db"), t.TempDir()
		name := attach(t, beside(path, suffixAttachments), "hello")
		kept, restored := filepath.Join(beside(path, suffixAttachments), name), filepath.Join(dataDir, "media", name)
		must(t, os.Chown(kept, server, server))
		must(t, os.Chown(dataDir, c.dir, c.dir))
		_, err := RestoreAttachments(t.Context(), path, filepath.Join(dataDir, "media"))
		must(t, err)
		if ownerOf(kept) != server || ownerOf(restored) != c.wanted || installed.SameFile(kept, restored) != c.linked {
			t.Errorf("%s: the backup's is of user %d, the restored one of %d; linked: %t", c.name, ownerOf(kept), ownerOf(restored),
				installed.SameFile(kept, restored))
		}
	}
}

func TestBackupAfterAFailedDrillInheritsNoDamage(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	media := r.o.Directory.Media
	rots, stays := attach(t, media, "rots"), attach(t, media, "stays")
	r.o.Directory.link = func(from, to string) error { // the backups are on another disk
		if strings.HasPrefix(from, media) {
			return syscall.EXDEV
		}
		return os.Link(from, to)
	}
	r.problem = "an attachment is damaged"
	r.restart(settle)
	first := beside(r.look().Path, suffixAttachments)
	must(t, os.WriteFile(filepath.Join(first, rots), []byte("r0ts"), 0o600))
	r.pass(day)
	second := beside(r.look().Path, suffixAttachments)
	must(t, CheckAttachment(filepath.Join(second, rots)))
	if !installed.SameFile(filepath.Join(first, stays), filepath.Join(second, stays)) {
		t.Error("what was whole was copied again")
	}

	must(t, os.WriteFile(filepath.Join(second, rots), []byte("r0ts"), 0o600))
	byHand, err := r.o.Directory.Add(t.Context(), r.o.Clock.Now())
	must(t, err)
	must(t, CheckAttachment(filepath.Join(AttachmentDir(byHand.Path), rots)))
}
