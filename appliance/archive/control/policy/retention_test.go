package policy

import "testing"

func TestWhichPoliciesThinOut(t *testing.T) {
	forEver, thins := Rule{Refresh: true}, Rule{Refresh: true, Thinning: ThinNew}
	for name, c := range map[string]struct {
		old, rule Rule
		want      Thinning
	}{
		"a new one":                    {Rule{}, Rule{Refresh: true}, ThinNew},
		"a new one without backups":    {Rule{}, Rule{}, ""},
		"a new one with a time":        {Rule{}, Rule{Refresh: true, KeepVersions: day}, ""},
		"one of 0.5.0 is saved":        {forEver, Rule{Refresh: true}, ""},
		"one of 0.5.0 loses its time":  {Rule{Refresh: true, KeepVersions: day}, Rule{Refresh: true}, ""},
		"one of 0.5.0 is told to":      {forEver, Rule{Refresh: true, Thinning: ThinAll}, ThinAll},
		"a client does not know of it": {thins, Rule{Refresh: true}, ThinNew},
		"it gets a time":               {thins, Rule{Refresh: true, Thinning: ThinNew, KeepVersions: day}, ""},
		"it is to keep all":            {thins, Rule{Refresh: true, Thinning: ThinNone}, ""},
		"deleted files get a limit":    {thins, Rule{Refresh: true, KeepDeleted: day}, ThinAll},
	} {
		if c.rule.completeThinning(&c.old); c.rule.Thinning != c.want {
			t.Errorf("%s: %q, want %q", name, c.rule.Thinning, c.want)
		}
	}
}
