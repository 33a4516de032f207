package backup

import (
	"slices"
	"strings"
	"testing"
	"time"
)

const hour = "2006-01-02T15"

// dated makes a backup of one byte for each day or hour.
func dated(t *testing.T, times string) (files []File) {
	t.Helper()
	for text := range strings.FieldsSeq(times) {
		at, err := time.Parse(hour[:len(text)], text)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, File{Path: text, At: at, Size: 1})
	}
	return files
}

func paths(files []File) string {
	var out []string
	for _, f := range files {
		out = append(out, f.Path)
	}
	return strings.Join(out, " ")
}

func TestThin(t *testing.T) {
	t.Parallel()
	const plenty, week = 1000, "2027-03-09 2027-03-08 2027-03-07 2027-03-06 2027-03-05" // the 8th is a Monday
	for _, c := range []struct {
		name               string
		keep               Keep
		spare              int64
		made, others, drop string
	}{
		{"the first", Keep{7, 4, 6}, plenty, "2027-03-10", "", ""},
		{"days", Keep{3, 0, 0}, plenty, "2027-03-10", week, "2027-03-07 2027-03-06 2027-03-05"},
		{"the last of a day", Keep{3, 0, 0}, plenty, "2027-03-10", "2027-03-08T20 2027-03-08T10 2027-03-07", "2027-03-08T10"},
		{"weeks end on Sunday", Keep{0, 2, 0}, plenty, "2027-03-10", week, "2027-03-09 2027-03-08 2027-03-06 2027-03-05"},
		{"a week across New Year", Keep{0, 2, 0}, plenty, "2027-01-02", "2026-12-30 2026-12-27", "2026-12-30"},
		{"months", Keep{0, 0, 3}, plenty, "2027-03-10", "2027-03-01 2027-02-28 2027-02-01 2026-02-15 2026-01-31", "2027-03-01 2027-02-01 2026-01-31"},
		{"keep nothing", Keep{}, plenty, "2027-03-10", "2027-03-09", "2027-03-09"},
		{"the last 24 hours", Keep{1, 0, 0}, plenty, "2027-03-10T06", "2027-03-10T01 2027-03-09T07 2027-03-09T06", "2027-03-09T06"},
		{"the clock jumps ahead", Keep{5, 0, 0}, plenty, "2091-01-01", week, "2027-03-05"},
		{"the clock jumps back", Keep{1, 0, 0}, plenty, "1970-01-02", week, ""},
		{"the future takes no places", Keep{3, 0, 0}, plenty, "2027-03-08", "2091-01-02 2091-01-01 2027-03-07 2027-03-06 2027-03-05", "2027-03-05"},
		{"half of the room", Keep{7, 4, 6}, 2, "2027-03-10", week, "2027-03-05 2027-03-06"},
		{"what age frees counts as room", Keep{3, 0, 0}, 0, "2027-03-10", week, "2027-03-07 2027-03-06 2027-03-05"},
		{"no room at all", Keep{7, 4, 6}, -plenty, "2027-03-10", "2027-03-09 2027-03-08", "2027-03-08 2027-03-09"},
	} {
		made, others := dated(t, c.made)[0], dated(t, c.others)
		drop, early := c.keep.Thin(made, others, c.spare)
		if got := paths(drop); got != c.drop {
			t.Errorf("%s: dropped %q, want %q", c.name, got, c.drop)
		}
		if byAge, _ := c.keep.Thin(made, others, plenty); early != len(drop)-len(byAge) {
			t.Errorf("%s: %d of %d went early, but %d go by age", c.name, early, len(drop), len(byAge))
		}
	}
}

func TestThinningDayByDayLeavesDaysWeeksAndMonths(t *testing.T) {
	t.Parallel()
	var kept []File
	for at := time.Date(2026, 1, 1, 2, 0, 0, 0, time.UTC); at.Before(time.Date(2027, 3, 18, 0, 0, 0, 0, time.UTC)); at = at.AddDate(0, 0, 1) {
		made := File{Path: at.Format("01-02"), At: at, Size: 1}
		drop, _ := Keep{7, 4, 6}.Thin(made, kept, 1000)
		kept = slices.Insert(slices.DeleteFunc(kept, func(f File) bool { return slices.Contains(drop, f) }), 0, made)
	}
	if got, want := paths(kept), "03-17 03-16 03-15 03-14 03-13 03-12 03-11 03-07 02-28 01-31 12-31 11-30 10-31"; got != want {
		t.Errorf("kept %s, want %s", got, want)
	}
}

func TestOnlyTheSchedulesOwnAreThinned(t *testing.T) {
	t.Parallel()
	now, old, theirs := Mark{"now", "we"}, Mark{"old", "we"}, Mark{"now", "they"}
	files := []File{{Path: "a", Mark: now}, {Path: "by hand"}, {Path: "last before the restore", Mark: old}, {Path: "b", Mark: old},
		{Path: "by hand too"}, {Path: "x", Mark: theirs}, {Path: "y", Mark: theirs}, {Path: "c", Mark: Mark{Epoch: "now"}},
		{Path: "anybody's", Mark: Mark{Epoch: "old"}}}
	if got := paths(thinnable(files, now)); got != "a b c" {
		t.Errorf("thinnable: %s", got)
	}
}

func TestAbandonedBackupsDisplaceNoOthers(t *testing.T) {
	t.Parallel()
	made := dated(t, "2027-03-12")[0]
	made.Mark = Mark{Epoch: "restored", Owner: "me"}
	files := dated(t, "2027-03-09 2027-03-08 2027-03-07T09 2027-03-07T02 2027-03-06 2027-03-05")
	for i := range files {
		files[i].Mark, files[i].Abandoned = Mark{Epoch: "former", Owner: "me"}, i < 3
	}
	for spare, want := range map[int64]string{1000: "2027-03-07T09 2027-03-05", 0: "2027-03-07T09 2027-03-05 2027-03-08"} {
		drop, _ := Keep{Daily: 2}.Thin(made, thinnable(files, made.Mark), spare)
		if paths(drop) != want {
			t.Errorf("with %d bytes spare: dropped %s, want %s", spare, paths(drop), want)
		}
	}
}
