package e2e

import (
	"database/sql"
	"os"
	"testing"

	"signalbox/appliance/archive/jobsql"
)

func TestAnOpenDatabaseAtTheTopIsOneFile(t *testing.T) {
	r, s := backedUp(t, `echo a > a.txt`)
	library := folderRig{&safeRig{clientRig: &clientRig{archiveRig: r.archiveRig}}}
	library.addRow(library.openLibrary(s.path + "/notes.db"))
	r.awaitFile(r.to.path + "/desk/docs/notes.db")
	r.are(verified)
	if f := r.onlyFolder(); f.Reason != "copied and verified" || r.Count(`SELECT count(*) FROM archive_jobs WHERE `+jobsql.Failed) > 0 {
		t.Errorf("a job has failed, or the backup is %+v", f)
	}

	data, err := os.ReadFile(r.to.path + "/desk/docs/notes.db")
	must(t, err)
	name := t.TempDir() + "/notes.db"
	must(t, os.WriteFile(name, data, 0o600))
	db, err := sql.Open("sqlite", "file:"+name)
	must(t, err)
	defer db.Close()
	var rows int
	if err := db.QueryRow(`SELECT count(*) FROM t`).Scan(&rows); err != nil || rows != 2 {
		t.Errorf("the copy has %d rows (%v)", rows, err)
	}
}

func TestAFolderThatIsMovedIntoAnotherBackupIsNotCalledTheLastCopy(t *testing.T) {
	r, both := twoDirectories(t)
	both[1].Put("content", "inbox/a", []byte("a letter"))
	both[1].Put("content", "inbox/b", []byte("a bill"))
	r.awaitFile(r.to.path + "/desk/pics/inbox/b")
	r.are(verified, verified)
	must(t, os.Rename(both[1].path+"/inbox", both[0].path+"/2025/inbox"))
	r.awaitFile(r.to.path + "/desk/docs/2025/inbox/b")
	r.tells(r.catchAll(), "inbox (2 files) was deleted at desk:/pics, or moved away; its backup is kept")
}
