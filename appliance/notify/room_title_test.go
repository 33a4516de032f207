package notify

import "testing"

func TestAnExceptionInATitleIsOneSpan(t *testing.T) {
	for title, want := range map[string]string{
		"runs (100%): Error('db:443 refused the connection'); more": "runs (100%): `Error('db:443 refused the connection')`; more",
		"Error('a (b) @room.') (and 2 more)":                        "`Error('a (b) @room.')` (and 2 more)",
		"Error('cut off he…":                                        "`Error('cut off he`…",
	} {
		if got := inert(title); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
