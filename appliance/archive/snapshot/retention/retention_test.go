package retention

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

const day = 24 * time.Hour

var thin = Rule{Thin: true}

func TestWhichSnapshotsAreKept(t *testing.T) {
	at := func(text string) time.Time { return testkit.Must(time.Parse("2006-01-02 15 -07", "2027-"+text)) }
	span := func(from, to string) Span { return Span{From: at(from), To: at(to), Ended: at(to)} }
	old, now := span("02-10 09 +00", "02-10 10 +00"), at("08-20 12 +00")
	with := func(change func(*Span)) Span {
		s := old
		change(&s)
		return s
	}
	for name, c := range map[string]struct {
		rule Rule
		span Span
		want bool
	}{
		"for ever":                         {Rule{}, old, true},
		"within a time":                    {Rule{Versions: 200 * day}, old, true},
		"beyond a time":                    {Rule{Versions: 30 * day}, span("01-31 09 +00", "02-01 10 +00"), false},
		"replaced two days ago":            {thin, span("08-18 11 +00", "08-18 12 +00"), true},
		"replaced before that":             {thin, span("08-18 10 +00", "08-18 11 +00"), false},
		"the last of a recent day":         {thin, span("05-20 23 +00", "05-21 00 +00"), true},
		"the last of an earlier day":       {thin, span("05-19 23 +00", "05-20 00 +00"), false},
		"the last of a month":              {thin, span("01-12 09 +00", "02-01 00 +00"), true},
		"the last of a month in Honolulu":  {thin, span("01-31 20 -10", "02-28 09 -10"), true},
		"not the last of a month in Tokyo": {thin, span("02-01 03 +09", "02-28 09 +09"), false},
		"the first":                        {thin, with(func(s *Span) { s.IsFirst = true }), true},
		"the first, beyond a time":         {Rule{Versions: day}, with(func(s *Span) { s.IsFirst = true }), false},
		"pinned until lately":              {thin, with(func(s *Span) { s.Unpinned = now.Add(-80 * day) }), true},
		"pinned long ago":                  {thin, with(func(s *Span) { s.Unpinned = now.Add(-100 * day) }), false},
		"replicated just now":              {thin, with(func(s *Span) { s.Ended = now }), true},
		"thinned, and within a time":       {thin.Or(Rule{Versions: 200 * day}), old, true},
		"thinned, and for ever":            {thin.Or(Rule{}), old, true},
	} {
		if got := c.rule.KeepsSnapshot(c.span, now); got != c.want {
			t.Errorf("%s: kept %v", name, got)
		}
	}
}

func TestARuleInDoubtKeepsEverything(t *testing.T) {
	dir, limited := t.TempDir(), Rule{Thin: true, Versions: day, Deleted: 36500 * day}
	root := beneathtest.Open(t, dir)
	if testkit.NoError(t, limited.Write(root, "backup")); Read(root, "backup") != limited {
		t.Fatalf("it reads as %+v", Read(root, "backup"))
	}
	full := beneathtest.Open(t, dir, beneathtest.Always(beneath.OpCreate, "backup/"+fileName, syscall.ENOSPC))
	if err := (Rule{Versions: 90 * day}).Write(full, "backup"); err == nil || Read(root, "backup") != (Rule{}) {
		t.Errorf("a full disk leaves %+v: %v", Read(root, "backup"), err)
	}
	for _, text := range []string{`{"thin":tr`, `{"thin":true,"keep_weekly":9}`, `{"keep_versions_seconds":-1}`} {
		if testkit.NoError(t, os.WriteFile(filepath.Join(dir, "backup", fileName), []byte(text), 0o600)); Read(root, "backup") != (Rule{}) {
			t.Errorf("%s reads as %+v", text, Read(root, "backup"))
		}
	}
}
