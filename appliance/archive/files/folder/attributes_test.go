package folder

import "testing"

func TestRoundedTimesAreNoChange(t *testing.T) {
	const even = 1_700_000_000e6
	for name, c := range map[string]struct {
		source, target     int64
		keepsModes, differ bool
	}{
		"rounded down to two seconds": {even + 1_567_000, even, true, false},
		"rounded down to a second":    {even + 1_567_000, even + 1e6, true, false},
		"rounded down to 10 ms":       {even + 1_567_000, even + 1_560_000, true, false},
		"before FAT's first day":      {1e6, 315_532_800e6, false, false},
		"two seconds later":           {even + 2e6, even, true, true},
		"a second after an odd one":   {even + 2e6, even + 1e6, true, true},
		"a millisecond later":         {even + 1_568_000, even + 1_567_000, true, true},
		"another day of the 1970s":    {1e6, 200_000_000e6, true, true},
	} {
		if got := TimesDiffer(c.source, c.target, c.keepsModes); got != c.differ {
			t.Errorf("%s: differ is %v", name, got)
		}
	}
}
