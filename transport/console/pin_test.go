package console

import (
	"strings"
	"testing"
)

func TestPinnedRowsKeepTheirOrder(t *testing.T) {
	type row struct{ ID string }
	var marks string
	for _, step := range []struct{ what, read, want string }{
		{"empty", "", ""},
		{"fills", "abc", "abc"},
		{"new on top and between", "xaybc", "abc"},
		{"places change", "cxab", "abc"},
		{"one leaves, one comes below", "xacd", "acd"},
		{"that one moves up", "dxac", "acd"},
		{"all have left", "xy", "xy"},
	} {
		var rows []row
		for id := range strings.SplitSeq(step.read, "") {
			rows = append(rows, row{id})
		}
		rows, marks = arrange(rows, marks)
		got := ""
		for _, r := range rows {
			got += r.ID
		}
		if got != step.want {
			t.Errorf("%s: %q, want %q", step.what, got, step.want)
		}
	}
}
