package commands

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/transport/api/shape"
)

// warnOfWideKey reports access to private rooms, and flags of apikeys create that look like limits and were none.
func (o *options) warnOfWideKey(cmd *cobra.Command, k shape.MintedAPIKey, scopes []string, bound bool) {
	if k.Warning != "" {
		limit := "--rooms public"
		if slices.Contains(k.Scopes, "admin:*") {
			limit = "--scope SCOPE"
		}
		o.out.say("warning: %s; to limit it, run: signalbox apikeys narrow %s %s", oneLine(k.Warning), shortID(k.ID), limit)
	}
	if cmd.Flags().Changed("scope") && len(scopes) == 0 {
		o.out.say("warning: --scope is empty, so the key has all scopes of its role")
	}
	if cmd.Flags().Changed("project") && !bound {
		o.out.say("warning: the key works in all projects: --project limits it only with --bind")
	}
}

// notePrivateReaders writes to stderr, so that the table keeps the columns that scripts read.
func (o *options) notePrivateReaders(keys []record[shape.APIKey]) {
	var names []string
	for _, k := range keys {
		if k.V.ReadsPrivateRooms {
			names = append(names, k.V.Name)
		}
	}
	if len(names) > 0 {
		o.out.say("Keys that can read private rooms and direct chats: %s. Limit one with: signalbox apikeys narrow KEY --rooms public",
			oneLine(strings.Join(names, ", ")))
	}
}
