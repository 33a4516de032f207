package offsite

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/appliance/ops/backup"
)

func roundTrip(f *fixture) {
	database, film, note := large(1), large(1), rand.Text()
	first := f.send(f.local(monday, database, film, note, ""))
	f.holds(first, database, film, note, "")
	digest := filepath.Base(attachmentPath("", note))[:16]
	for _, name := range f.names("") {
		object := f.server.Get(name)
		if !bytes.HasPrefix(object, []byte("age-encryption.org/v1\n")) || len(object) > partSize/100 {
			f.Errorf("%s is not compressed and encrypted", name)
		}
		for _, private := range []string{database[:16], note, digest} {
			if strings.Contains(name+string(object), private) {
				f.Errorf("%s reveals %s", name, private)
			}
		}
	}

	f.allow(http.MethodPut, 3) // the new attachment, the database and the manifest
	second := f.send(f.local(monday.Add(time.Hour), "later", note, "new"))
	f.holds(second, "later", note, "new")
	if got := f.list(); !slices.Equal(got, []Backup{second, first}) {
		f.Errorf("listed %+v", got)
	}
	if got := newFixture(f.T, f.server).list(); len(got) > 0 {
		f.Errorf("another installation lists %+v", got)
	}
}

func resumesAtEveryWrite(f *fixture) {
	database := large(2)
	file := f.local(monday, database, "one", "two")
	for range 5 {
		f.allow(http.MethodPut, 1)
		if _, err := f.store.Send(f.Context(), file, SendOptions{}); err == nil || errors.Is(err, ErrDamaged) || len(f.list()) > 0 {
			f.Fatalf("an unfinished upload: %v, listed %v", err, f.list())
		}
	}
	f.allow(http.MethodPut, 1)
	f.holds(f.send(file), database, "one", "two")
}

func forgeries(f *fixture) {
	old, b := f.send(f.local(monday, "old")), f.send(f.local(monday.Add(time.Hour), "new"))
	forger := *f.store // can encrypt to the key, but does not have it
	forger.macKey = nil
	for _, dir := range []string{dirManifests, dirDatabases} {
		name := f.names(dir + b.ID)[0]
		good, short := f.server.Get(name), strings.TrimPrefix(name, f.store.folder)
		content := testkit.Must(f.store.get(f.Context(), short))
		for how, spoil := range map[string]func(){
			"removed":   func() { f.server.Remove(name) },
			"cut":       func() { f.server.Put(name, good[:len(good)-1]) },
			"swapped":   func() { f.server.Put(name, f.server.Get(f.names(dir + old.ID)[0])) },
			"encrypted": func() { testkit.NoError(f, forger.put(f.Context(), short, content)) },
		} {
			spoil()
			to := f.TempDir()
			if _, _, err := f.store.Fetch(f.Context(), b, to); !errors.Is(err, ErrDamaged) {
				f.Errorf("%s %s: %v", name, how, err)
			}
			if left, _ := filepath.Glob(to + "/*.db*"); len(left) > 0 {
				f.Errorf("%s %s left %v", name, how, left)
			}
		}
		f.server.Put(name, good)
	}
	f.holds(b, "new")
}

func damagedAttachments(f *fixture) {
	file := f.local(monday, "db", "good", "rots here")
	testkit.NoError(f, os.WriteFile(attachmentPath(file.Path, "rots here"), []byte("rots hare"), 0o600))
	skipped := 0
	b := testkit.Must(f.store.Send(f.Context(), file, SendOptions{Skipped: func(error) { skipped++ }}))
	if f.holds(b, "db", "good"); skipped != 1 {
		f.Errorf("%d reported as skipped", skipped)
	}

	f.server.Put(f.names(dirAttachments)[0], []byte("rots there"))
	for media, want := range map[string]int{f.TempDir(): 1, backup.AttachmentDir(file.Path): 0} {
		if lost, err := f.store.FetchAttachments(f.Context(), b, media); lost != want || err != nil {
			f.Errorf("%d lost, want %d: %v", lost, want, err)
		}
	}
	next := testkit.Must(f.store.Send(f.Context(), f.local(monday.Add(time.Hour), "db", "good", "rots here"), SendOptions{Recheck: true}))
	f.holds(next, "db", "good", "rots here")
	f.holds(b, "db", "good")
}

func order(f *fixture) {
	future, present := f.send(f.local(monday.AddDate(9, 0, 0), "future")), f.send(f.local(monday, "present"))
	f.server.Put(f.store.folder+dirManifests+"20990101T000000Z-00000000", []byte("junk"))
	f.server.Put(f.store.folder+dirManifests+"README.txt", []byte("not ours"))
	if got := f.list(); len(got) != 3 || got[0] != present || got[1] != future || got[2].Problem == "" {
		f.Errorf("listed %+v", got)
	}
	ctx, cancel := context.WithCancel(f.Context())
	cancel()
	if _, err := f.store.List(ctx, monday); err == nil {
		f.Error("a cancelled list passes for an empty bucket")
	}
}

func claims(f *fixture) {
	var want Owner
	f.server.Put(f.store.folder+Owner{Generation: 99, ID: "bad"}.object(), []byte("forged"))
	for generation := range int64(3) {
		if got := testkit.Must(f.store.Owner(f.Context())); got != want || got.Generation != generation {
			f.Fatalf("the owner is %+v, want %+v", got, want)
		}
		want = testkit.Must(f.store.Claim(f.Context(), f.TempDir(), monday))
	}
}

func wrongSettings(f *fixture) {
	f.refused("check offsite.access_key_id", func(c *config.Offsite) { c.AccessKeyID = config.NewSecret("hunter2") })
	f.refused("create the bucket", func(c *config.Offsite) { c.Bucket = "mistyped" })
}
