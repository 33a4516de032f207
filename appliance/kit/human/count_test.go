package human

import "testing"

func TestCounts(t *testing.T) {
	for n, want := range map[int][2]string{0: {"0 tasks", "0 copies"}, 1: {"1 task", "1 copy"}, 1001: {"1001 tasks", "1001 copies"}} {
		if got := [2]string{Count(n, "task"), Plural(n, "copy", "copies")}; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
