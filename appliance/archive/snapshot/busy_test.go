package snapshot

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
	_ "modernc.org/sqlite"

	"signalbox/appliance/appliancetest/testkit"
)

func openDatabase(t *testing.T, path, journal string) *sql.DB {
	db := testkit.Must(sql.Open("sqlite", "file:"+path+"?_pragma=journal_mode("+journal+")"))
	db.SetMaxOpenConns(1)
	t.Cleanup(func() { db.Close() })
	testkit.Must(db.Exec("CREATE TABLE IF NOT EXISTS rows (n)"))
	return db
}

func wantRows(t *testing.T, path string, want int) {
	t.Helper()
	db := openDatabase(t, path, "wal")
	defer db.Close()
	var rows int
	var check string
	testkit.NoError(t, db.QueryRow("SELECT count(*) FROM rows").Scan(&rows), db.QueryRow("PRAGMA integrity_check").Scan(&check))
	if rows != want || check != "ok" {
		t.Fatalf("the database has %d rows, want %d; its check says %q", rows, want, check)
	}
}

func TestEachRunHasTheCommittedRowsOfAnOpenDatabase(t *testing.T) {
	for _, journal := range []string{"wal", "delete", "persist"} {
		r := newRig(t)
		db := openDatabase(t, r.src+"/app.db", journal)
		for rows := 1; rows <= 3; rows++ {
			testkit.Must(db.Exec("INSERT INTO rows VALUES (1)"))
			wantRows(t, r.extract(r.runSafely())+"/app.db", rows)
		}
		if found := files(t, r.dst); len(found) != 1 || r.run().Recorded {
			t.Errorf("%s: the copy has %d files, or an idle database is recorded again", journal, len(found))
		}
	}
}

func TestARestoredDatabaseGetsNoLogOfItsFuture(t *testing.T) {
	r := newRig(t)
	live := t.TempDir()
	db := openDatabase(t, live+"/app.db", "wal")
	crash := func() { command(t, "cp", live+"/app.db", live+"/app.db-wal", r.src) }
	testkit.Must(db.Exec("INSERT INTO rows VALUES (1)"))
	crash()
	s := r.runSafely()
	testkit.Must(db.Exec("INSERT INTO rows VALUES (2)"))
	crash()
	wantProblems(t, r.restore("1", RestoreOptions{Tree: s.Tree, Paths: []string{"app.db"}}))
	wantRows(t, r.src+"/app.db", 1)
}

func TestAFileThatIsOpenForWritingIsNotReplaced(t *testing.T) {
	r := newRig(t)
	r.write("open", "old", "closed", "old")
	s := r.runSafely()
	r.write("open", "new", "closed", "new")
	defer testkit.Must(os.OpenFile(r.src+"/open", os.O_WRONLY, 0)).Close()
	wantProblems(t, r.restore("1", RestoreOptions{Tree: s.Tree, Attrs: s.Attrs}), "busy open")
	wantFiles(t, r.src, "open", "new", "closed", "old")
}

func TestFilesThatChangeBetweenScanAndTransfer(t *testing.T) {
	r := newRig(t)
	r.write("state", "0")
	r.runSafely()
	busyRun := func(n int) *Result {
		r.write("state", fmt.Sprint(n), "log", "first line", "temp", fmt.Sprint("temp", n), "twin-a", "twin", "twin-b", "twin")
		scan := r.scan(ScanOptions{})
		r.write("state", "x", "log", "first line, second line", "twin-a", "gone")
		r.remove("temp")
		return r.take(scan)
	}
	result := busyRun(1)
	wantProblems(t, result.Unread, "busy state", "busy temp", "busy twin-a")
	wantFiles(t, r.dst, "state", "0", "log", "first line", "twin-b", "twin")
	r.source.Capture("state", "temp", "twin-a")
	wantClean(t, busyRun(2))
	wantFiles(t, r.dst, "state", "2", "log", "first line", "temp", "temp2", "twin-a", "twin", "twin-b", "twin")
	r.rest()
	for range 3 {
		r.runSafely()
	}
	wantFiles(t, filepath.Join(r.source.state.Dir(), capturesDir))
}

func TestWritesThroughAMappingAreFound(t *testing.T) {
	r := newRig(t)
	r.write("mapped", "0")
	f := testkit.Must(os.OpenFile(r.src+"/mapped", os.O_RDWR, 0))
	memory := testkit.Must(unix.Mmap(int(f.Fd()), 0, 1, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED))
	testkit.NoError(t, f.Close())
	defer unix.Munmap(memory)
	for _, text := range []string{"1", "2"} {
		copy(memory, text)
		r.rest()
		r.runSafely()
		wantFiles(t, r.dst, "mapped", text)
	}
}

// closedThenCrashed backs up a database with one row, and leaves it with a second row in its log.
func closedThenCrashed(t *testing.T, r *rig, checkpoint bool) *Snapshot {
	live := t.TempDir()
	db := openDatabase(t, live+"/app.db", "wal")
	testkit.Must(db.Exec("INSERT INTO rows VALUES (1)"))
	testkit.NoError(t, db.Close())
	command(t, "cp", live+"/app.db", r.src)
	s := r.runSafely()
	db = openDatabase(t, live+"/app.db", "wal")
	if checkpoint {
		testkit.Must(db.Exec("CREATE TABLE more (n); PRAGMA wal_checkpoint(TRUNCATE)"))
		command(t, "cp", live+"/app.db", r.src)
	}
	testkit.Must(db.Exec("INSERT INTO rows VALUES (2)"))
	command(t, "cp", live+"/app.db-wal", r.src)
	return s
}

func TestARestoreDropsALaterLogOfAnUnchangedDatabase(t *testing.T) {
	r := newRig(t)
	s := closedThenCrashed(t, r, false)
	wantProblems(t, r.restore("1", RestoreOptions{Tree: s.Tree, Paths: []string{"app.db"}}))
	wantRows(t, r.src+"/app.db", 1)
}

func TestADatabaseThatIsNotRestoredKeepsItsLog(t *testing.T) {
	r := newRig(t)
	s := closedThenCrashed(t, r, true)
	testkit.NoError(t, os.Remove(r.dst+"/app.db"))
	wantProblems(t, r.restore("1", RestoreOptions{Tree: s.Tree, Paths: []string{"app.db"}}), "damaged app.db")
	wantRows(t, r.src+"/app.db", 2)
}

func TestARestoreLeavesAJournalThatIsNoDatabases(t *testing.T) {
	r := newRig(t)
	r.write("travel", "old", "travel-journal", "dear diary")
	s := r.runSafely()
	r.write("travel", "new")
	wantProblems(t, r.restore("1", RestoreOptions{Tree: s.Tree, Paths: []string{"travel"}}))
	wantFiles(t, r.src, "travel", "old", "travel-journal", "dear diary")
}
