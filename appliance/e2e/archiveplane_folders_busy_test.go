package e2e

import (
	"database/sql"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/transport/api/shape"
)

// openLibrary opens a database in WAL mode and adds a row.
func (r folderRig) openLibrary(name string) *sql.DB {
	db, err := sql.Open("sqlite", "file:"+name+"?_pragma=journal_mode(WAL)")
	must(r.t, err)
	r.t.Cleanup(func() { db.Close() })
	r.addRow(db)
	return db
}

func (r folderRig) addRow(db *sql.DB) {
	_, err := db.Exec(`CREATE TABLE IF NOT EXISTS t (b); INSERT INTO t VALUES (randomblob(5000))`)
	must(r.t, err)
}

// hasRows opens a copy of a folder, so that SQLite changes nothing in it.
func (r folderRig) hasRows(h *holder, want int) {
	r.t.Helper()
	dir := r.t.TempDir()
	must(r.t, os.CopyFS(dir, os.DirFS(h.at("app"))))
	db, err := sql.Open("sqlite", "file:"+dir+"/lib.db")
	must(r.t, err)
	defer db.Close()
	var rows int
	if err := db.QueryRow(`SELECT count(*) FROM t`).Scan(&rows); err != nil || rows != want {
		r.t.Fatalf("%d rows at %s (%v), want %d", rows, h.Name, err, want)
	}
}

// crashedLibrary leaves a database with its rows in the WAL.
func (r folderRig) crashedLibrary(rows int) {
	name := r.t.TempDir() + "/lib.db"
	db := r.openLibrary(name)
	for range rows - 1 {
		r.addRow(db)
	}
	for _, suffix := range []string{"", "-wal"} {
		data, err := os.ReadFile(name + suffix)
		must(r.t, err)
		r.from.Put("content", "app/lib.db"+suffix, data)
	}
}

func TestBusyWALTakesItsDatabaseOutOfAJob(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("app", 2)
	r.crashedLibrary(2)
	r.from.once("stage: intent", func() { _ = os.Truncate(r.from.at("app/lib.db-wal"), 1<<16) })
	r.to.once("commit: checked", func() { r.has(r.to, "app/lib.db", "") })
	r.keeps(refreshing)
	r.plans("app met")
	r.hasRows(r.to, 2)
	r.later(time.Hour)
	r.plans("app met")
	r.hasRows(r.to, 2)
	r.atOnce(func() { r.openLibrary(r.from.at("app/lib.db")) })
	r.plans("in use: 1 file")
	r.hasRows(r.to, 3)
	r.has(r.to, "app/lib.db-wal", "")
	r.quiet()
}

func TestBusyDatabaseIsNotEvicted(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("app", 2)
	r.openLibrary(r.from.at("app/lib.db"))
	r.keeps(func(rule *shape.PolicyRule) { rule.Copies, rule.Refresh, rule.GiveUp = 1, true, &shape.PolicyGiveUp{} })
	r.Eventually("the eviction of the rest", func() bool {
		_, plan := r.Admin("POST", keepPolicy+"/dry-run", nil)
		return strings.Contains(string(plan), "the source stays: its files are in use")
	})
	r.has(r.from, "app/00.jpg", "")
	r.hasRows(r.from, 1)
	r.quiet()
}

func TestBusyLogIsBehindAfterADayAndNamedByARestore(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("app", 2)
	log, err := os.Create(r.from.at("app/log"))
	must(t, err)
	defer log.Close()
	r.from.beforeFiles(func(_ string, _ beneath.Op, name string) error {
		if name == "app/log" {
			_, _ = log.WriteString("line\n")
		}
		return nil
	})
	behind := func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		_, status := r.Admin("GET", "/status", nil)
		return strings.Contains(string(status), "policy_behind")
	}
	r.keeps(refreshing)
	r.plans("not copied: 1 file (app/log")
	r.quiet()
	r.later(25 * time.Hour)
	r.Eventually("the policy to be behind", behind)
	r.Eventually("the capture", func() bool {
		r.from.Options.QuietWith.(*appliancetest.Jump).By(20 * time.Second)
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		captures, _ := os.ReadDir(r.from.at(".archive-control/captures"))
		return len(captures) > 0
	})
	r.plans("in use: 1 file (app/log as of ")
	r.Eventually("the policy to catch up", func() bool { return !behind() })

	must(t, os.RemoveAll(r.from.at("app")))
	var plan shape.SourceRestore
	r.Do("POST", keepPolicy+"/restore", map[string]any{}, 200, &plan)
	if !strings.Contains(fmt.Sprint(plan), "the copy at to has only a capture of 1 file (app/log as of ") {
		t.Errorf("%+v", plan)
	}
}
