package commands

import "github.com/spf13/cobra"

// warnOfWideKey reports flags of apikeys create that look like limits and were none.
func (o *options) warnOfWideKey(cmd *cobra.Command, scopes []string, bound bool) {
	if cmd.Flags().Changed("scope") && len(scopes) == 0 {
		o.out.say("warning: --scope is empty, so the key has all scopes of its role")
	}
	if cmd.Flags().Changed("project") && !bound {
		o.out.say("warning: the key works in all projects: --project limits it only with --bind")
	}
}
