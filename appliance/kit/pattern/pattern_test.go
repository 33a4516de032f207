package pattern

import "testing"

func TestOnlyStarAndQuestionMarkAreSpecial(t *testing.T) {
	for _, c := range []struct {
		pattern, name string
		want          bool
	}{
		{"", "any", true}, {"mail.*", "mail.send", true}, {"mail.*", "email.send", false}, {"*", "a/b", true}, {"a?b", "a/b", true},
		{"a/*", "a/b/c", true}, {"gr??e", "grüße", true}, {"job[1]", "job[1]", true}, {"job[1]", "job1", false}, {"[", "[", true},
		{`App\*`, `App\Mail`, true}, {"{a,b}", "a", false}, {"*??", "€", false},
	} {
		if got := Matches(c.pattern, c.name); got != c.want {
			t.Errorf("%q and %q: %v", c.pattern, c.name, got)
		}
	}
}
