package commands

import (
	"fmt"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
)

// TestPublicSurface guards the promise that commands and flags go on working, with their other names and their defaults.
func TestPublicSurface(t *testing.T) {
	t.Parallel()
	appliancetest.Surface(t, "flags", surfaceOf(newRootCommand(cli.NewOptions(cli.Stdio{}, cli.Assets{}))))
}

func surfaceOf(cmd *cobra.Command) []string {
	path := cmd.CommandPath()
	lines := []string{path}
	for _, name := range cmd.Aliases {
		lines = append(lines, path+" alias "+name)
	}
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		lines = append(lines, fmt.Sprintf("%s --%s=%s", path, f.Name, f.DefValue))
		if f.Shorthand != "" {
			lines = append(lines, fmt.Sprintf("%s --%s -%s", path, f.Name, f.Shorthand))
		}
	})
	for _, sub := range cmd.Commands() {
		lines = append(lines, surfaceOf(sub)...)
	}
	return lines
}
