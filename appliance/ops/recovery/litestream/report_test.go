package litestream

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
)

func TestReplicaIsComparedWithTheLocalTransaction(t *testing.T) {
	t.Chdir(t.TempDir())
	const local = ".db-litestream/ltx/0"
	testkit.NoError(t, os.MkdirAll(local, 0o700), os.WriteFile("ltx", []byte(`echo "$LISTING"`), 0o600))
	for _, name := range []string{"09-09.ltx", "0a-0a.ltx", "0b-0b.ltx.tmp"} {
		testkit.NoError(t, os.WriteFile(filepath.Join(local, name), nil, 0o600))
	}
	upTo := func(id string) string { return `[{"max_txid":"` + id + `","timestamp":"2027-01-02T03:04:05Z"}]` }
	for _, c := range []struct{ database, listing, want string }{
		{"db", upTo("0a"), "<nil>"},
		{"db", upTo("0c"), "another server has written"},
		{"db", upTo("09"), "behind, and was last written on 2027-01-02 03:04"},
		{"db", "[]", "still empty"},
		{"db", "denied", "litestream ltx"},
		{"other", upTo("0a"), "has not been read"},
	} {
		r := Replica{program: "/bin/sh", env: []string{"LISTING=" + c.listing}} // runs the script ltx
		if got := fmt.Sprint(r.has(t.Context(), c.database, 1, lastLocal(c.database))); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
