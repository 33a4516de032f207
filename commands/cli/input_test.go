package cli

import (
	"testing"

	"github.com/spf13/cobra"
)

func TestANumberSignInATypedFileNameIsNoComment(t *testing.T) {
	t.Parallel()
	for path, taken := range map[string]bool{"backup # 2.db": true, "~/backup # 2.db": false, "backup # 2.db\r": false} {
		if err := checkValue("FILE", path, true); (err == nil) != taken {
			t.Errorf("%q: %v", path, err)
		}
	}
}

func TestAResourceIsNamedRawOrSpelled(t *testing.T) {
	t.Parallel()
	for typed, want := range map[string]string{
		"Bücher/": "Bücher", "B\xfccher/": `B\xfccher`, `B\xfccher`: `B\xfccher`, "Icon\r": `Icon\x0d`, `a\b`: `a\x5cb`, "tree:84": "tree:84",
	} {
		args := []string{"nas", typed}
		if err := CheckTyped(&cobra.Command{Use: "evict SOURCE [RESOURCE]"}, args); err != nil || args[1] != want {
			t.Errorf("%q: got %q, %v; want %q", typed, args[1], err, want)
		}
	}
}
