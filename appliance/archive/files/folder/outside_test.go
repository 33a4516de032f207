package folder

import (
	"fmt"
	"testing"
)

func TestWhichSideHasChanged(t *testing.T) {
	type step struct {
		source, copied string
		byJob          bool
	}
	for name, c := range map[string]struct {
		steps []step
		want  string
	}{
		"the copy":               {[]step{{"a=1 b=2", "a=x b.locked=y", false}}, "1 overwritten, 1 removed, 0 at the source"},
		"the source":             {[]step{{"a=x", "a=1 b=2 Thumbs.db=1", false}}, "0 overwritten, 0 removed, 2 at the source"},
		"one file on each side":  {[]step{{"a=1 b=3 new=1", "a=x b=2", false}}, "1 overwritten, 0 removed, 1 at the source"},
		"a job":                  {[]step{{"a=1 b=2", "a=0", true}}, "0 overwritten, 0 removed, 1 at the source"},
		"the copy, then a job":   {[]step{{"a=1 b=2", "a=x", false}, {"a=1 b=2", "a=x b=2", true}}, "1 overwritten, 0 removed, 0 at the source"},
		"the copy, then both":    {[]step{{"a=1 b=2", "a=x b=2", false}, {"a=y b=2", "a=x b=2", false}}, "1 overwritten, 0 removed, 1 at the source"},
		"repaired, then an edit": {[]step{{"a=1 b=2", "a=x b=2", false}, {"a=3 b=2", "a=1 b=2", true}}, "0 overwritten, 0 removed, 1 at the source"},
		"an edit taken back":     {[]step{{"a=3 b=2", "a=1 b=2", false}, {"a=1 b=2", "a=3 b=2", false}}, "0 overwritten, 0 removed, 1 at the source"},
	} {
		var h History
		d := Compare(listing("a=1 b=2"), listing("a=1 b=2"), Terms{Ignore: Litter()}, &h)
		for _, s := range c.steps {
			h.ChangedWithoutJob = !s.byJob
			d = Compare(listing(s.source), listing(s.copied), Terms{Ignore: Litter()}, &h)
		}
		got := fmt.Sprintf("%d overwritten, %d removed, %d at the source", d.Outside.Overwritten.Count, d.Outside.Removed.Count, d.SourceChanges())
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestWhatHasChangedOnBothSides(t *testing.T) {
	type step struct {
		source, copied string
		byJob          bool
	}
	for name, c := range map[string]struct {
		steps []step
		want  int
	}{
		"renamed at once":         {[]step{{"a.enc=x b.enc=y", "a.enc=v b.enc=w", false}}, 2},
		"overwritten at once":     {[]step{{"a=x b=y", "a=v b=w", false}}, 2},
		"the source first":        {[]step{{"a=x b=y", "a=1 b=2", false}, {"a=x b=y c=z", "a=1 b=2", false}, {"a=x b=y c=z", "a=v b=w", false}}, 2},
		"then the source is back": {[]step{{"a=x b=y", "a=v b=w", false}, {"a=1 b=2", "a=v b=w", false}}, 2},
		"then both are back":      {[]step{{"a=x b=y", "a=v b=w", false}, {"a=1 b=2", "a=1 b=2", true}}, 0},
		"only the copy":           {[]step{{"a=1 b=2", "a=x", false}}, 0},
		"edits and a stray file":  {[]step{{"a=x b=y", "a=1 b=2 stray=1", false}}, 0},
		"a job during more edits": {[]step{{"a=3", "a=1 b=2", false}, {"a=4", "a=3", true}}, 0},
	} {
		var h History
		d := Compare(listing("a=1 b=2"), listing("a=1 b=2"), Terms{}, &h)
		for _, s := range c.steps {
			last := d
			h.Last, h.ChangedWithoutJob, h.MayBeRefreshing = &last, true, s.byJob
			d = Compare(listing(s.source), listing(s.copied), Terms{}, &h)
		}
		if d.Outside.AtBoth != c.want {
			t.Errorf("%s: %d files, want %d", name, d.Outside.AtBoth, c.want)
		}
	}
}
