package commands

import (
	"testing"

	"github.com/spf13/cobra"
)

func TestAResourceIsNamedRawOrSpelled(t *testing.T) {
	t.Parallel()
	for typed, want := range map[string]string{
		"Bücher/": "Bücher", "B\xfccher/": `B\xfccher`, `B\xfccher`: `B\xfccher`, "Icon\r": `Icon\x0d`, `a\b`: `a\x5cb`, "tree:84": "tree:84",
	} {
		args := []string{"nas", typed}
		if err := checkTyped(&cobra.Command{Use: "evict SOURCE [RESOURCE]"}, args); err != nil || args[1] != want {
			t.Errorf("%q: got %q, %v; want %q", typed, args[1], err, want)
		}
	}
}
