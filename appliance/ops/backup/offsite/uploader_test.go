package offsite

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/ops/backup"
)

// machine is a server whose turns the test takes.
type machine struct {
	fixture
	dataDir, epoch string
	clock          *clock.Fake
	own            *Ownership
	up             *Uploader
	started        []string // the databases that restore tests were given
}

func (f *fixture) machine(epoch string) *machine {
	m := &machine{fixture: *f, dataDir: f.TempDir(), epoch: epoch, clock: clock.NewFake(monday)}
	m.dir = f.TempDir()
	return m
}

func (m *machine) start() *machine {
	m.own = testkit.Must(NewOwnership(m.store, m.dataDir, m.clock, zerolog.Nop()))
	_ = m.own.check(m.Context())
	m.up = NewUploader(m.own, Options{Epoch: m.epoch, Every: 24 * time.Hour, Keep: backup.Keep{Daily: 2},
		Directory: backup.Directory{Dir: m.dir, Owner: "me", Clock: m.clock, Free: func(string) (int64, error) { return 1 << 40, nil }},
		Start: func(_ context.Context, path string) (backup.Drilled, error) {
			m.started = append(m.started, string(testkit.Must(os.ReadFile(path))))
			return backup.Drilled{}, nil
		}})
	return m
}

func markOf(f backup.File) string { return strings.TrimSuffix(f.Path, ".db") + ".scheduled" }

// scheduled makes the next day's backup. The first is that of March 2.
func (m *machine) scheduled(attachments ...string) backup.File {
	m.clock.Advance(24 * time.Hour)
	f := m.local(m.clock.Now(), fmt.Sprint("day ", m.clock.Now().Day()), attachments...)
	testkit.NoError(m, os.WriteFile(markOf(f), []byte(m.epoch+"\nme\n"), 0o600))
	return f
}

func (m *machine) turn(trouble string) {
	m.Helper()
	_ = m.up.turn(m.Context())
	m.reports(trouble)
}

func (m *machine) reports(trouble string) {
	m.Helper()
	if got := m.up.Status().Trouble; (got == "") != (trouble == "") || !strings.Contains(got, trouble) {
		m.Fatalf("the trouble is %q, want %q", got, trouble)
	}
}

func (m *machine) days(n int, attachments ...string) {
	m.Helper()
	for range n {
		m.scheduled(attachments...)
		m.turn("")
	}
}

// keeps compares the days of the backups in the bucket.
func (f *fixture) keeps(want ...int) {
	f.Helper()
	var got []int
	for _, b := range f.list() {
		got = append(got, b.At.Day())
	}
	if parts := f.names(dirDatabases); !slices.Equal(got, want) || len(parts) != len(want) {
		f.Fatalf("the bucket has the days %v in %d parts, want %v", got, len(parts), want)
	}
}

func prunes(f *fixture) {
	neighbour := newFixture(f.T, f.server)
	neighbour.machine("theirs").start().days(2, "shared")
	m := f.machine("first").start()
	m.up.Add(m.local(monday, "manual"))
	m.local(monday.Add(time.Second), "another server's, in a shared directory")
	m.days(1, "shared") // passes the restore test
	pinned := m.scheduled()
	m.turn("")
	testkit.NoError(f, os.Remove(markOf(pinned)))
	m.days(1, "shared", "deleted")
	m.days(3, "shared")
	f.keeps(7, 6, 3, 2, 1)
	if f.holds(f.list()[0], "day 7", "shared"); len(f.names(dirAttachments)) != 1 {
		f.Errorf("attachments: %v", f.names(dirAttachments))
	}

	m.epoch = "restored"
	m.start().days(3)
	f.keeps(10, 9, 7, 3, 2, 1)

	m.scheduled()
	f.allow(http.MethodDelete, 1)
	m.turn("old backups were not removed")
	f.server.Intercept(nil)
	m.start().turn("")
	f.keeps(11, 10, 7, 3, 2, 1)
	neighbour.keeps(3, 2)
	neighbour.holds(neighbour.list()[0], "day 3", "shared")
}

func damagedLocalBackup(f *fixture) {
	m := f.machine("e").start()
	m.days(3)
	f.keeps(4, 3, 2)
	bad := m.scheduled()
	checksums := fmt.Sprintf("%x  %s\n", sha256.Sum256([]byte("what it once held")), nameOf(bad))
	testkit.NoError(f, os.WriteFile(strings.TrimSuffix(bad.Path, ".db")+".checksums", []byte(checksums), 0o600))
	if _, err := f.store.Send(f.Context(), bad, SendOptions{}); !errors.Is(err, backup.ErrDamaged) {
		f.Errorf("damage during the upload: %v", err)
	}
	m.turn(nameOf(bad) + " is damaged")
	m.start().turn(nameOf(bad) + " is damaged")
	f.keeps(4, 3, 2)
	m.days(1)
	f.keeps(6, 4, 2)
}

func truncatedAttachment(f *fixture) {
	m := f.machine("e").start()
	m.days(1)
	m.days(2, "hello")
	m.up.o.Start = func(context.Context, string) (backup.Drilled, error) {
		return backup.Drilled{Problem: "it is missing"}, nil
	}
	for range 2 {
		testkit.NoError(f, os.Truncate(attachmentPath(m.scheduled("hello").Path, "hello"), 0))
		m.turn("it is missing")
	}
	f.keeps(6, 5, 4, 3, 2)
	f.holds(f.list()[2], "day 4", "hello")
}

func damagedManifestKeepsItsParts(f *fixture) {
	m := f.machine("e").start()
	m.days(1, "only here")
	b, name := f.list()[0], f.names(dirManifests)[0]
	good := f.server.Get(name)
	f.server.Put(name, good[1:])
	m.scheduled()
	m.turn(name + " is missing, damaged or forged")
	f.server.Put(name, good)
	m.turn("")
	f.holds(b, "day 2", "only here")
}

func outage(f *fixture) {
	m := f.machine("e").start()
	f.allow(http.MethodGet, 0)
	if m.own.check(f.Context()) == nil || m.own.Replaced() {
		f.Fatal("an outage passes the check, or stops the server")
	}
	m.reports("")
	m.clock.Advance(outageGrace)
	m.reports("AccessDenied")

	m.up.Add(m.local(monday, "manual"))
	m.scheduled("one", "two")
	f.allow(http.MethodPut, 0)
	m.turn("refused to write")
	m.start().reports("refused to write")
	if s := testkit.Must(SavedStatus(m.dataDir)); s.Pending != 2 || s.Trouble == "" {
		f.Errorf("saved: %+v", s)
	}
	f.allow(http.MethodPut, 3)
	m.turn("The newest off-site backup is from 2027-03-01")
	m.scheduled()
	m.scheduled()
	f.allow(http.MethodPut, 5) // the rest of the one that was begun, and the newest
	m.turn("")
	f.keeps(4, 2, 1)

	f.allow(http.MethodGet, 0)
	m.turn("") // a short outage does not fail an idle turn
	f.server.Intercept(nil)
	m.checks("")
	m.scheduled()
	testkit.Must(m.up.plan())
	m.clock.Advance(25 * time.Hour)
	m.reports("no upload has finished")
}

func restoreTest(f *fixture) {
	m := f.machine("e").start()
	m.days(2, "file")
	m.clock.Advance(31 * 24 * time.Hour)
	f.server.Put(f.names(dirAttachments)[0], []byte("bit rot"))
	m.scheduled("file")
	m.turn("damaged in the bucket: 1")
	m.start().turn("damaged in the bucket: 1")
	m.days(1, "file") // repairs it
	if want := []string{"day 2", "day 5"}; !slices.Equal(m.started, want) {
		f.Errorf("started %v, want %v", m.started, want)
	}

	m.up.o.Start = func(context.Context, string) (backup.Drilled, error) {
		return backup.Drilled{Problem: "it does not start"}, nil
	}
	if found := testkit.Must(m.up.Verify(f.Context())); found.Problem == "" {
		f.Errorf("found %+v", found)
	}
	for range 2 {
		m.scheduled()
		m.turn("it does not start")
	}
	f.keeps(7, 6, 5, 4)
	if left, _ := filepath.Glob(m.dir + "/.unfinished*"); len(left) > 0 {
		f.Errorf("left %v", left)
	}
}

func emptyServerWithTheSameKey(f *fixture) {
	m := f.machine("e").start()
	m.days(2, "file")
	before := f.names("")
	empty := f.machine("empty").start()
	empty.days(4)
	if !empty.own.Replaced() || m.own.check(f.Context()) != nil || !slices.Equal(f.names(""), before) {
		f.Errorf("the bucket has %v, want %v", f.names(""), before)
	}
}

func replacedDuringAnUpload(f *fixture) {
	old, next := f.machine("e").start(), f.machine("recovered")
	old.days(3)
	old.scheduled()
	f.server.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, dirDatabases) {
			testkit.Must(f.store.Claim(r.Context(), next.dataDir, monday))
		}
		return false
	})
	old.turn("")
	next.start().turn("")
	f.keeps(4, 3, 2)

	f.allow(http.MethodGet, 0)
	turnedOff := testkit.Must(NewOwnership(nil, old.dataDir, old.clock, zerolog.Nop()))
	if !old.start().own.Replaced() || !turnedOff.Replaced() || old.up.Add(old.local(monday, "manual")) || next.start().own.Replaced() {
		f.Error("a restart during an outage changes who owns the bucket")
	}
}

func takeOver(f *fixture) {
	old, next := f.machine("e").start(), f.machine("recovered")
	var running atomic.Int32
	go old.own.While(func(ctx context.Context) error {
		running.Add(1)
		defer running.Add(-1)
		<-ctx.Done()
		return ctx.Err()
	})(f.Context())
	runs := func(n int32) {
		testkit.Eventually(f, fmt.Sprint(n, " running"), func() bool { return running.Load() == n })
	}
	take := func(audit error) error {
		_, err := old.own.TakeOver(f.Context(), func(Owner) error { return audit })
		return err
	}
	runs(1)
	if err := take(nil); !fault.Is(err, fault.Conflict) {
		f.Errorf("from nobody: %v", err)
	}
	testkit.Must(f.store.Claim(f.Context(), next.dataDir, monday))
	_ = old.own.check(f.Context())
	runs(0)

	unaudited := take(errors.New("no audit row"))
	f.allow(http.MethodPut, 0)
	if unaudited == nil || take(nil) == nil || !old.own.Replaced() || next.start().own.Replaced() {
		f.Fatal("a failed take-over has an effect")
	}
	f.server.Intercept(nil)
	testkit.NoError(f, take(nil))
	runs(1)

	f.server.Remove(f.names(dirOwners + "00")[2]) // which makes the other's claim the highest again
	if old.start().own.Replaced() || !next.start().own.Replaced() {
		f.Error("an outdated claim counts")
	}
}
