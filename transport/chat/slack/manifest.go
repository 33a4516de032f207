package slack

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"signalbox/appliance/kit/truncate"
)

// reactionScope is optional, since an app that was made from an earlier manifest lacks it.
const reactionScope = "reactions:read"

var (
	botScopes = []string{"channels:history", "channels:join", "channels:read", "chat:write", "chat:write.customize", "files:read",
		"files:write", "groups:history", "groups:read", "metadata.message:read", "users:read"}
	// channelEvents end the bot's access to a channel.
	channelEvents = []string{"channel_archive", "channel_left", "group_archive", "group_left"}
	botEvents     = slices.Concat(channelEvents, []string{"file_deleted", "member_left_channel", "message.channels", "message.groups", "reaction_added"})

	notInBotName = regexp.MustCompile(`[^a-z0-9._-]+`)
)

// Manifest returns the JSON from which Slack creates the app.
func Manifest(name string) string {
	type object = map[string]any
	name = truncate.Runes(cmp.Or(strings.TrimSpace(name), "Signalbox"), 35)
	bot := strings.Trim(notInBotName.ReplaceAllString(strings.ToLower(name), "-"), "-")
	manifest, _ := json.MarshalIndent(object{ // strings and booleans always encode
		"display_information": object{"name": name, "description": "Bridges channels to Signalbox rooms"},
		"features":            object{"bot_user": object{"display_name": cmp.Or(bot, "signalbox"), "always_online": true}},
		"oauth_config":        object{"scopes": object{"bot": slices.Concat(botScopes, []string{reactionScope})}},
		"settings": object{
			"event_subscriptions":    object{"bot_events": botEvents},
			"socket_mode_enabled":    true,
			"token_rotation_enabled": false,
		},
	}, "", "  ")
	return string(manifest) + "\n"
}
