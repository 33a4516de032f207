package store

import (
	"database/sql"
	"os"
	"path/filepath"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
)

func TestURIsNameTheFile(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for _, path := range []string{"a.db", "backups/a.db", "./b.db", "localhost/a.db", "c:/ä ?#%41.db", dir + "/c.db", "/" + dir + "/d.db"} {
		testkit.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600))
		db := testkit.Must(sql.Open("sqlite", dsnPlain(path)))
		if _, err := db.Exec("CREATE TABLE t (a)"); err != nil || fileSize(path) == 0 {
			t.Errorf("%s was not written: %v", path, err)
		}
		testkit.NoError(t, db.Close())
	}
}
