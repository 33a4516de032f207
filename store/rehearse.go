package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"signalbox/appliance/kit/fault"
)

// suffixRehearsal marks the directory of a rehearsal's copy. Its name is fixed, so that killed ones do not add up.
const suffixRehearsal = ".rehearsal"

const stageCopy = "copy.db"

// Rehearsal is what migrating a copy has shown. With From == To there was nothing to migrate, and nothing was copied.
type Rehearsal struct {
	From, To      int // versions of the schema
	SnapshotTime  time.Duration
	MigrationTime time.Duration
	SnapshotBytes int64
	GrowthBytes   int64 // the most that database and log together grew
	FreeBytes     int64 // beside the database, without the copy
}

// NeededBytes is the room that the upgrade takes beside the database.
func (r Rehearsal) NeededBytes() int64 { return r.SnapshotBytes + r.GrowthBytes }

// Rehearse does to a copy what Open would do to the server's database at o.Path, which it only reads and which may be
// served meanwhile. The copy lies below dir, or beside the database for "", and is removed again.
func Rehearse(ctx context.Context, o Options, dir string) (r Rehearsal, err error) {
	o.defaults()
	processSettings()
	if o.Path, err = filepath.Abs(o.Path); err != nil {
		return r, fmt.Errorf("database path: %w", err)
	}
	scripts, err := loadMigrations(o.Migrations)
	if err != nil {
		return r, err
	}
	source, err := serverFormat.openVisit(ctx, o.Path)
	if err != nil {
		return r, err
	}
	defer func() { _ = source.close() }()
	removeAbandonedRehearsal(o.Path)
	r.From, r.To = source.version, scripts.version()
	if r.FreeBytes, err = freeBytes(filepath.Dir(o.Path), o.Hooks); err != nil {
		return r, err
	}
	switch {
	case r.From > r.To:
		return r, tooNew(o.Path, r.From, r.To)
	case r.From == r.To:
		return r, compareSchema(ctx, source.conn, o.Schema, o.Log)
	}
	if dir, err = filepath.Abs(cmp.Or(dir, filepath.Dir(o.Path))); err != nil {
		return r, fmt.Errorf("directory of the copy: %w", err)
	}
	stage, err := claimStage(filepath.Join(dir, filepath.Base(o.Path)+suffixRehearsal))
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, stage.remove()) }()
	o.Path = filepath.Join(stage.dir, stageCopy)
	err = r.run(ctx, source, o, scripts)
	return r, err
}

// run takes the snapshot as an upgrade does, and then migrates the snapshot itself, to need room for one copy only.
func (r *Rehearsal) run(ctx context.Context, source *visit, o Options, scripts scripts) error {
	size, err := checkRoomForCopy(source.conn, filepath.Dir(o.Path), o.Hooks)
	if err != nil {
		return err
	}
	// A transaction's log is largest at its COMMIT, and the file does not shrink before the next one.
	o.Hooks.AfterMigrationCommit = func(int) error {
		r.GrowthBytes = max(r.GrowthBytes, fileSize(o.Path)+fileSize(o.Path+"-wal")-r.SnapshotBytes)
		return nil
	}
	u := newUpgrade(nil, o, scripts)
	defer u.progress.begin(r.From, r.To)()
	u.progress.copying(o.Path+".tmp", size)
	began := o.Upkeep.Now()
	err = writeSnapshot(ctx, source.conn, o.Path)
	if err := cmp.Or(source.undisturbed(), err); err != nil {
		return fmt.Errorf("copy the database: %w", err)
	}
	r.SnapshotTime, r.SnapshotBytes = o.Upkeep.Now().Sub(began), fileSize(o.Path)

	began = o.Upkeep.Now()
	if u.conn, err = openConn(ctx, o.Path, roleWriter); err != nil {
		return err
	}
	defer func() { _ = u.conn.close() }()
	if err = u.runScripts(ctx, r.From); err == nil {
		err = compareSchema(ctx, u.conn, o.Schema, o.Log)
	}
	if err != nil {
		return fmt.Errorf("migrate the copy: %w", err)
	}
	r.MigrationTime = o.Upkeep.Now().Sub(began)
	// The last checkpoint makes the file grow while its log is still there.
	pages, _, err := readSpace(u.conn.read)
	r.GrowthBytes = max(r.GrowthBytes, pages+fileSize(o.Path+"-wal")-r.SnapshotBytes)
	return err
}

// fileSize is 0 for a file that is not there.
func fileSize(path string) int64 {
	if info, err := os.Stat(path); err == nil {
		return info.Size()
	}
	return 0
}

// stage is the directory of one rehearsal, held by a lock inside.
type stage struct {
	dir  string
	lock *fileLock
}

// claimStage makes the directory, or takes over that of a rehearsal that was killed.
func claimStage(dir string) (*stage, error) {
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, fault.Wrap(fault.Conflict, err, "there is no place for the copy: %v", err)
	}
	// In a shared directory such as /tmp the name may be somebody else's, who could then read the copy.
	var st unix.Stat_t
	if err := unix.Lstat(dir, &st); err != nil || st.Mode&unix.S_IFMT != unix.S_IFDIR || int(st.Uid) != os.Geteuid() {
		return nil, fault.New(fault.Conflict, "there is no place for the copy: %s is not a directory of this user", dir)
	}
	lock, err := lockFile(filepath.Join(dir, "lock"))
	if InUse(err) {
		return nil, fault.New(fault.Conflict, "another dry run is in progress in %s", dir)
	}
	if err != nil {
		return nil, err
	}
	removeCopy(filepath.Join(dir, stageCopy))
	removeCopy(filepath.Join(dir, stageCopy+".tmp"))
	return &stage{dir: dir, lock: lock}, nil
}

func (s *stage) remove() error {
	defer s.lock.release()
	return os.RemoveAll(s.dir)
}

// removeAbandonedRehearsal frees what a killed rehearsal left beside the database, as far as it can.
func removeAbandonedRehearsal(path string) {
	if _, err := os.Lstat(path + suffixRehearsal); err != nil {
		return
	}
	if s, err := claimStage(path + suffixRehearsal); err == nil {
		_ = s.remove()
	}
}
