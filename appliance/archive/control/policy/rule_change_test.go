package policy

import (
	"testing"
	"time"
)

func TestWhichChangesMayRemoveMore(t *testing.T) {
	backup := Rule{Copies: 2, Refresh: true}
	limited := Rule{Copies: 2, Refresh: true, KeepVersions: 30 * day}
	evicting := Rule{Copies: 2, GiveUp: &GiveUp{Seeded: day}}
	for name, c := range map[string]struct {
		old    Rule
		change func(*Rule)
		want   bool
	}{
		"a backup gets more copies":      {backup, func(r *Rule) { r.Copies = 3 }, false},
		"versions get a limit":           {backup, func(r *Rule) { r.KeepVersions = 90 * day }, true},
		"versions are thinned out":       {backup, func(r *Rule) { r.Thinning = ThinAll }, true},
		"thinning replaces a limit":      {limited, func(r *Rule) { r.KeepVersions, r.Thinning = 0, ThinAll }, true},
		"a backup begins to evict":       {backup, func(r *Rule) { r.GiveUp = &GiveUp{} }, true},
		"versions stay longer":           {limited, func(r *Rule) { r.KeepVersions = 60 * day }, false},
		"versions stay shorter":          {limited, func(r *Rule) { r.KeepVersions = 29 * day }, true},
		"deleted files get a limit":      {limited, func(r *Rule) { r.KeepDeleted = 90 * day }, true},
		"a limited backup ignores more":  {limited, func(r *Rule) { r.Ignore = []string{"*.tmp"} }, false},
		"a limited backup gets a path":   {limited, func(r *Rule) { r.Selection.Paths = []string{"docs"} }, true},
		"an eviction is saved as it is":  {evicting, func(r *Rule) { r.On = []Place{} }, false},
		"an eviction gets another pace":  {evicting, func(r *Rule) { r.Every, r.KeepFree = time.Minute, 1 }, false},
		"an eviction comes sooner":       {evicting, func(r *Rule) { r.GiveUp = &GiveUp{} }, true},
		"an eviction needs fewer copies": {evicting, func(r *Rule) { r.Copies = 1 }, true},
		"an eviction ends":               {evicting, func(r *Rule) { r.GiveUp = nil }, false},
		"an upgrade is confirmed":        {Rule{GiveUp: &GiveUp{}, ReviewEvictions: true}, func(r *Rule) { r.ReviewEvictions = false }, true},
	} {
		rule := c.old
		c.change(&rule)
		if got := rule.mayRemoveMore(c.old); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
