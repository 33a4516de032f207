package store

import (
	"database/sql"
	"testing"
)

func TestScriptFunctions(t *testing.T) {
	db, err := sql.Open("sqlite", ":memory:")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	const message = `x'080712050a036162631a0164'` // 1: 7, 2: {1: "abc"}, 3: "d"
	for expression, want := range map[string]string{
		`hex(substr(sha256(x'610062'), 1, 4))`: "59B271AE",
		`protobuf_text(` + message + `, 2, 1)`: "abc",
		`protobuf_text(` + message + `, 3)`:    "d",
		`protobuf_text(` + message + `, 1)`:    "",
		`protobuf_text(` + message + `, 4, 1)`: "",
		`protobuf_text(x'120561', 2)`:          "",
		`protobuf_text(NULL, 2)`:               "",
	} {
		var got string
		if err := db.QueryRow("SELECT " + expression).Scan(&got); err != nil || got != want {
			t.Errorf("%s: %q, %v, want %q", expression, got, err, want)
		}
	}
}
