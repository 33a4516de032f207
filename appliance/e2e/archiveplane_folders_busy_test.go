package e2e

import (
	"database/sql"
	"os"
	"testing"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/transport/api/shape"
)

func TestAPolicyCopiesWhatIsBesideAFileThatKeepsChanging(t *testing.T) {
	r := startFolderRig(t, false)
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
	r.keeps(func(*shape.PolicyRule) {})
	r.plans("not copied: 1 file (app/log")
	_, err = os.Stat(r.to.at("app/01.jpg"))
	must(t, err)
}

func TestAnOpenDatabaseIsNeitherCopiedNorEvicted(t *testing.T) {
	r := startFolderRig(t, false)
	r.from.fill("app", 2)
	db, err := sql.Open("sqlite", "file:"+r.from.at("app/lib.db")+"?_pragma=journal_mode(WAL)")
	must(t, err)
	defer db.Close()
	_, err = db.Exec("CREATE TABLE t (b); INSERT INTO t VALUES (1)")
	must(t, err)
	r.keeps(func(rule *shape.PolicyRule) { rule.Copies, rule.GiveUp = 1, &shape.PolicyGiveUp{} })
	r.Eventually("the eviction of the rest", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return len(trash(t, r.from.machine)) == 2
	})
	for _, name := range []string{"app/lib.db", "app/lib.db-wal"} {
		_, err := os.Stat(r.from.at(name))
		must(t, err)
		if _, err := os.Stat(r.to.at(name)); err == nil {
			t.Errorf("%s was copied", name)
		}
	}
}
