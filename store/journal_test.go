package store

import (
	"bytes"
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// leaveHotJournal leaves the files at path as a power cut does in the middle of a transaction with a rollback journal.
func leaveHotJournal(t *testing.T, path, before string) {
	t.Helper()
	db, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	_, err = db.Exec(before + "PRAGMA cache_size = 1; BEGIN; CREATE TABLE unfinished AS SELECT zeroblob(1000000)")
	content, contentErr := os.ReadFile(path)
	journal, journalErr := os.ReadFile(path + "-journal")
	err = errors.Join(err, contentErr, journalErr, db.Close(), os.WriteFile(path, content, 0o600), os.WriteFile(path+"-journal", journal, 0o600))
	if err != nil {
		t.Fatal(err)
	}
}

func TestAFirstStartThatWasCutIsRolledBack(t *testing.T) {
	for name, before := range map[string]string{"empty": "", "first page written": "PRAGMA auto_vacuum = INCREMENTAL;"} {
		t.Run(name, func(t *testing.T) {
			o := tempOptions(t)
			o.Path = filepath.Join(t.TempDir(), "new.db")
			leaveHotJournal(t, o.Path, before)
			mustUpdate(t, openWith(t, o), insert("first"))
		})
	}
}

func TestACutAfterARestoreIsRolledBack(t *testing.T) {
	original := openTest(t, nil)
	mustUpdate(t, original, insert("restored"))
	o := tempOptions(t)
	o.Path = original.path + ".restored"
	if err := original.Backup(t.Context(), o.Path); err != nil {
		t.Fatal(err)
	}
	leaveHotJournal(t, o.Path, "")
	f, err := OpenFile(t.Context(), o.Path)
	if err != nil {
		t.Fatal(err)
	}
	f.Close()
	leaveHotJournal(t, o.Path, "")
	if got := itemNames(t, openWith(t, o)); len(got) != 1 {
		t.Errorf("items: %q", got)
	}
}

func TestAForeignJournalIsLeftAlone(t *testing.T) {
	o := tempOptions(t)
	o.Path = filepath.Join(t.TempDir(), "foreign.db")
	leaveHotJournal(t, o.Path, "CREATE TABLE theirs (x);")
	want, _ := os.ReadFile(o.Path)
	_, err := Open(t.Context(), o)
	got, _ := os.ReadFile(o.Path)
	if err == nil || !bytes.Equal(got, want) || fileSize(o.Path+"-journal") == 0 {
		t.Errorf("the files were changed: %v", err)
	}
}
