package archive

import "github.com/spf13/cobra"

// addRescan adds --rescan, and --refresh as which it was released.
func addRescan(cmd *cobra.Command, into *bool, usage string) {
	cmd.Flags().BoolVar(into, "rescan", false, usage)
	cmd.Flags().BoolVar(into, "refresh", false, "same as --rescan")
	_ = cmd.Flags().MarkHidden("refresh") // it exists
}
