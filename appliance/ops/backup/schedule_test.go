package backup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

const (
	day = 24 * time.Hour
	// claimed is the size that the database of a rig says it has.
	claimed = 1 << 30
)

// rig is a schedule whose turns the test takes, over the smallest of databases.
type rig struct {
	*store.DB
	*Schedule
	t       *testing.T
	o       ScheduleOptions
	clock   *clock.Fake
	free    atomic.Int64
	copies  int
	drills  int
	problem string                      // of every drill
	during  func(context.Context) error // every copy
}

func newRig(t *testing.T) *rig {
	dir := t.TempDir()
	db, err := store.Open(t.Context(), store.Options{Path: filepath.Join(dir, "signalbox.db"),
		Schema: "CREATE TABLE meta (key TEXT PRIMARY KEY NOT NULL, value BLOB NOT NULL) STRICT"})
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	r := &rig{DB: db, t: t, clock: clock.NewFake(time.Date(2027, 3, 1, 2, 0, 0, 0, time.UTC))}
	r.free.Store(100 * claimed)
	r.o = ScheduleOptions{Every: day, Keep: Keep{Daily: 2}, Epoch: "first", StateFile: filepath.Join(dir, "state"), Clock: r.clock,
		Directory: Directory{DB: r, Clock: r.clock, Media: filepath.Join(dir, "media"), Free: func(string) (int64, error) { return r.free.Load(), nil }},
		Drill: func(_ context.Context, _ Directory, path string) (Drilled, error) {
			r.drills++
			return Drilled{File: File{Path: path}, Problem: r.problem}, nil
		}}
	r.restart(0)
	return r
}

func (r *rig) Space(context.Context) (size, free int64, err error) { return claimed, 0, nil }

func (r *rig) Backup(ctx context.Context, path string) error {
	if r.copies++; r.during != nil {
		if err := r.during(ctx); err != nil {
			return err
		}
	}
	return r.DB.Backup(ctx, path)
}

// pass moves the clock, forwards or back, and takes a turn.
func (r *rig) pass(d time.Duration) {
	r.clock.Advance(d)
	r.turn(r.t.Context())
}

// restart starts the server after it was off for d.
func (r *rig) restart(d time.Duration) {
	r.clock.Advance(d)
	r.Schedule = NewSchedule(r.o)
	r.pass(0)
}

// want holds the copies begun so far, the backups that are there, and the trouble.
func (r *rig) want(copies, backups int, trouble string) {
	r.t.Helper()
	files, err := r.o.Directory.List()
	must(r.t, err)
	got := r.Schedule.Trouble()
	if r.copies != copies || len(files) != backups || !strings.Contains(got, trouble) || trouble == "" && got != "" {
		r.t.Fatalf("%d copies, %d backups, trouble %q; want %d, %d, %q", r.copies, len(files), got, copies, backups, trouble)
	}
}

func TestRestartsNeitherSkipNorRepeatBackups(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	for range 9 {
		r.restart(time.Minute)
	}
	r.want(0, 0, "")
	r.restart(time.Minute)
	r.want(1, 1, "")
	for range 23 {
		r.restart(time.Hour)
	}
	r.want(1, 1, "")
	r.restart(time.Hour)
	r.want(2, 2, "")

	r.during = func(context.Context) error {
		if trouble := r.Schedule.Trouble(); trouble != "" {
			t.Errorf("while it catches up: %s", trouble)
		}
		return nil
	}
	r.restart(20 * day)
	r.want(3, 2, "")
}

func TestLoweredEveryBringsTheFirstBackupForward(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.o.Every = time.Minute
	r.restart(time.Minute - time.Second)
	r.want(0, 0, "")
	r.pass(time.Second)
	r.want(1, 1, "")
}

func TestBackupThatIsAlwaysCutShortWaitsLongerAndIsTold(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.pass(settle)
	for range 3 * 24 {
		ctx, stop := context.WithCancel(t.Context())
		r.during = func(context.Context) error { stop(); return ctx.Err() }
		r.clock.Advance(time.Hour)
		r.Schedule = NewSchedule(r.o)
		r.turn(ctx)
		stop()
	}
	r.want(10, 1, "keeps stopping") // of 49 starts after it was due
}

func TestOldBackupsGoOnlyAfterAGoodOne(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	attach(t, r.o.Directory.Media, "hello")
	byHand, err := r.o.Directory.Add(t.Context(), r.clock.Now())
	must(t, err)
	r.pass(settle)
	r.pass(day)
	r.want(3, 3, "")

	r.o.Directory.Check = func(context.Context, *store.File) error { return errors.New("a table is missing") }
	r.restart(day)
	r.want(4, 3, "a table is missing")
	r.restart(settle - time.Second)
	r.want(4, 3, "is from 2027-03-02 02:10 UTC")
	r.pass(time.Second)
	r.want(5, 3, "a table is missing")

	remains := filepath.Join(r.o.Directory.Path(), "signalbox-20200101T000000Z") // of a crash
	attach(t, remains+suffixAttachments, "hello")
	must(t, r.mark.write(remains+".db"))
	r.o.Directory.Check = nil
	r.restart(2 * settle)
	r.want(6, 3, "")
	entries, _ := os.ReadDir(r.o.Directory.Path())
	if !exists(byHand.Path) || len(entries) != 3+4+4 {
		t.Errorf("left %v", entries)
	}
}

func TestNewDatabaseKeepsTheLastBackupOfTheFormer(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.pass(settle)
	last := r.look().Path
	r.o.Epoch = "second"
	for range 3 {
		r.restart(day)
	}
	if r.want(4, 3, ""); !exists(last) {
		t.Error("it is gone")
	}
}

func TestScheduleLeavesASmallDiskItsRoom(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.free.Store(2*claimed + minReserve - 1) // it would fit, but then no snapshot of an upgrade
	r.pass(settle)
	r.pass(settle)
	r.want(0, 0, "not enough disk space")

	r.free.Add(1)
	r.during = func(ctx context.Context) error { // another program fills the disk
		r.free.Store(minReserve - 1)
		<-ctx.Done()
		return ctx.Err()
	}
	r.pass(settle)
	r.want(1, 0, "aborted: less than 256 MiB")
	if left, _ := os.ReadDir(r.o.Directory.Path()); len(left) > 0 {
		t.Errorf("left %v", left)
	}

	r.during = nil
	r.free.Store(2*claimed + minReserve)
	r.pass(settle)
	r.want(2, 1, "")
}

func TestScheduleFollowsAClockThatIsSetBack(t *testing.T) {
	t.Parallel()
	const years = 50 * 365 * day
	r := newRig(t)
	r.pass(settle)
	for range 3 { // a machine that boots in 1977 and then asks for the time
		r.restart(-years)
		r.pass(time.Minute)
		r.pass(years)
	}
	r.want(1, 1, "")
	r.pass(-years)
	r.restart(settle)
	r.want(2, 2, "")
	r.pass(time.Hour)
	r.want(2, 2, "")
}

func TestSlowBackupRestsAndIsToldWhenTooOld(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.pass(settle)
	now := r.clock.Now()
	r.update(func(st *state) { st.Backup.end(now, now, 8*time.Hour, day, nil) })
	r.pass(2*day + time.Minute)
	r.want(1, 1, "")
	r.pass(catchUp)
	r.want(1, 1, "take too long")
	r.pass(day)
	r.want(2, 2, "")
}

func TestDrillIsMonthlyAndItsFailureIsTold(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	want := func(drills int, failed bool) {
		t.Helper()
		if got := r.DrillTrouble(); r.drills != drills || strings.Contains(got, "it does not start") != failed {
			t.Fatalf("%d drills, want %d; trouble %q", r.drills, drills, got)
		}
		if proven := r.Proven(); proven.IsZero() != (failed || drills == 0) || proven.After(r.Status().LastDrill) {
			t.Fatalf("after %d drills, backups are proven as of %v", drills, proven)
		}
	}
	want(0, false)
	r.pass(settle)
	want(1, false)
	r.restart(29 * day)
	want(1, false)
	r.problem = "it does not start"
	r.pass(day)
	want(2, true)
	r.restart(23 * time.Hour)
	want(2, true)
	r.pass(time.Hour) // with the next backup
	want(3, true)
	r.NoteDrill(Drilled{File: File{Path: "/elsewhere/good.db"}})
	want(3, true)
	r.NoteDrill(Drilled{File: File{Path: r.look().Path}})
	want(3, false)
}

func TestOnlyTheLastElementOfTheDirectoryIsMade(t *testing.T) {
	r, disk := newRig(t), filepath.Join(t.TempDir(), "disk")
	r.o.Directory.Dir = filepath.Join(disk, "backups")
	r.restart(0)
	r.pass(settle)
	_, err := r.o.Directory.Add(t.Context(), r.clock.Now())
	if want := "there is no directory " + disk + " "; !strings.Contains(r.Schedule.Trouble(), want) || err == nil || !strings.Contains(err.Error(), want) || exists(disk) {
		t.Fatalf("without the parent: %q; by hand: %v", r.Schedule.Trouble(), err)
	}
	must(t, os.Mkdir(disk, 0o700))
	r.pass(time.Hour)
	if r.want(0, 0, "no disk is mounted on it"); exists(r.o.Directory.Dir) {
		t.Fatal("it was made in an empty mount point")
	}
	must(t, os.Mkdir(filepath.Join(disk, "lost+found"), 0o700))
	r.pass(time.Hour)
	if files, err := r.o.Directory.List(); err != nil || len(files) != 1 || r.Schedule.Trouble() != "" {
		t.Errorf("with the parent: %v, %v, %q", files, err, r.Schedule.Trouble())
	}
}

func TestNoBackupGoesIntoTheMountPointOfADiskThatIsGone(t *testing.T) {
	needs.Linux(t)
	t.Parallel()
	if !isMounted("/proc") || isMounted(t.TempDir()) {
		t.Fatal("mounts are not told from directories")
	}
	r := newRig(t)
	r.pass(settle)
	r.update(func(st *state) { st.Mounted = true })
	dir := r.o.Directory.Path()
	must(t, errors.Join(os.Rename(dir, dir+"-disk"), os.Mkdir(dir, 0o700)))
	r.restart(day)
	r.want(1, 0, "mount it")
	must(t, errors.Join(os.Remove(dir), os.Rename(dir+"-disk", dir)))
	r.pass(settle)
	r.want(2, 2, "")
}

func TestBackupDatedInTheFutureIsNotTheNewest(t *testing.T) {
	t.Parallel()
	const years = 50 * 365 * day
	r := newRig(t)
	r.pass(years)
	future := r.look().Path
	r.pass(-years)
	r.pass(settle)
	last := r.look().Path
	found, err := r.o.Directory.Find(r.o.Directory.Path())
	if r.want(2, 2, ""); err != nil || found.Path != last || last == future {
		t.Fatalf("found %s, want %s: %v", found.Path, last, err)
	}
	r.o.Epoch = "second"
	for range 3 {
		r.restart(day)
	}
	if !exists(last) {
		t.Error("the last backup of the former database is gone")
	}
}

func TestAttachmentsThatAreCopiedCountAgainstTheRoom(t *testing.T) {
	t.Parallel()
	const size = 1 << 20
	r := newRig(t)
	d := &r.o.Directory
	attach(t, d.Media, strings.Repeat("x", size))
	fits := func(what string, copied int64, do func() error) {
		t.Helper()
		r.free.Store(claimed + minReserve + copied - 1)
		if err := do(); !fault.Is(err, fault.Conflict) {
			t.Fatalf("%s, with a byte too few: %v", what, err)
		}
		r.free.Add(1)
		must(t, do())
	}
	var made File
	add := func() (err error) { made, err = d.Add(t.Context(), r.clock.Now()); return err }
	d.link = func(from, to string) error {
		if strings.HasPrefix(from, d.Media) {
			return syscall.EXDEV
		}
		return os.Link(from, to)
	}
	fits("the first on another disk", size, add)
	fits("the second on another disk", 0, add)
	d.link = nil
	fits("on the same disk", 0, add)
	d.link = func(string, string) error { return syscall.EPERM }
	fits("without links", size, add)
	made.Size = claimed
	fits("a drill without links", size, func() error {
		return d.Stage(t.Context(), made.Need(), func(context.Context, string) error { return nil })
	})

	// The databases of two backups would be far from half of the room.
	r.free.Store(100 * claimed)
	r.restart(settle)
	first := r.look().Path
	r.during = func(context.Context) error { r.free.Store(minReserve + size); return nil }
	if r.pass(day); exists(first) || r.look().Path == first {
		t.Errorf("the older one stays; trouble: %q", r.Schedule.Trouble())
	}
}
