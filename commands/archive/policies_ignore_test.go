package archive

import (
	"slices"
	"strings"
	"testing"

	"signalbox/commands/cli"
)

func TestLeftoversInAnIgnoreFile(t *testing.T) {
	for line, warned := range map[string]bool{"*.tmp # scratch": true, "  cache/": true, `"My Files"`: true, "*.tmp ": false, "Icon[\r]": false, "~$*": false} {
		var stderr strings.Builder
		got := ignorePatterns(cli.NewOptions(cli.Stdio{Err: &stderr}, cli.Assets{}), "first\n\ufeff"+line+"\n")
		if !slices.Equal(got, []string{"first", line}) || warned != (stderr.Len() > 0) {
			t.Errorf("%q: got %q and %q", line, got, stderr.String())
		}
	}
}
