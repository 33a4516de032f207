package console

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"signalbox/transport/api/shape"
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

func TestRowsPushedOffThePageAreFound(t *testing.T) {
	type row struct{ ID string }
	span := func(from, to int) (rows []row) {
		for i := from; i < to; i++ {
			rows = append(rows, row{strconv.Itoa(i)})
		}
		return rows
	}
	old, older := span(0, 100), span(100, 300)
	_, marks := arrange(old, "")
	for _, c := range []struct {
		what       string
		list, want []row
		next       string // the first row of the next page
	}{
		{"nothing new", slices.Concat(old, older), old, "100"},
		{"a few new", slices.Concat(span(1000, 1003), old, older), old, "100"},
		{"pages of new", slices.Concat(span(1000, 1250), old, older), old, "100"},
		{"one moves above them", slices.Concat(old[99:], span(1000, 1250), old[:99], older), old, "100"},
		{"one has left", slices.Concat(old[1:], older), span(1, 101), "101"},
		{"too many new", slices.Concat(span(1000, 3000), old), span(1000, 1100), "1100"},
	} {
		read := func(cursor string, limit int) (p shape.Page[row], _ error) {
			from := max(0, slices.Index(c.list, row{cursor}))
			to := min(from+limit, len(c.list))
			if p.Items = c.list[from:to]; to < len(c.list) {
				p.NextCursor = &c.list[to].ID
			}
			return p, nil
		}
		first, _ := read("", pageRows)
		p, err := readDownTo(marks, first, read)
		if shown, _ := arrange(p.Items, marks); err != nil || !slices.Equal(shown, c.want) || plain(p.NextCursor) != c.next {
			t.Errorf("%s: %v, then %s (%v)", c.what, shown, plain(p.NextCursor), err)
		}
	}
}
