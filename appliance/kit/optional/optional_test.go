package optional

import "testing"

func TestOnlyTheZeroValueIsNil(t *testing.T) {
	for _, s := range []string{"", " ", "a"} {
		if p := Of(s); (p == nil) != (s == "") || Value(p) != s {
			t.Errorf("%q became %v, then %q", s, p, Value(p))
		}
	}
}
