package jobsql_test

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

var bareNumber = regexp.MustCompile(`\b(state|kept_state|operation|wait_reason)\s*([<>=!]+|(NOT )?(IN|BETWEEN)|IS( NOT)?|WHEN)\s*\(?[1-9]\d*` +
	`|(coalesce|ifnull)\((\w+\.)?state, [1-9]\d*`)

// TestSQLStandsInSQLFiles ensures that files named *_sql.go hold all queries.
func TestSQLHasNoBareJobStates(t *testing.T) {
	for _, sql := range []string{"j.state < 90", "state<>60", "state NOT IN (10, 11)", "CASE operation WHEN 1", "coalesce(j.state, 90)"} {
		if !bareNumber.MatchString(sql) {
			t.Errorf("the pattern misses %s", sql)
		}
	}
	appliance := os.DirFS("../..")
	checked := 0
	err := fs.WalkDir(appliance, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, "_sql.go") {
			return err
		}
		source, err := fs.ReadFile(appliance, name)
		for _, found := range bareNumber.FindAll(source, -1) {
			t.Errorf("appliance/%s has %q; use a predicate of package jobsql", name, found)
		}
		checked++
		return err
	})
	if err != nil || checked == 0 {
		t.Fatalf("checked %d files: %v", checked, err)
	}
}
