package shape

import "encoding/json"

// MentionChannel is where a user's mentions go.
type MentionChannel struct {
	Channel *Channel      `json:"channel" doc:"Null if the user has none"`
	Last    *Notification `json:"last" doc:"The channel's newest notification, if any"`
}

// SetMentionChannel creates or replaces a user's channel.
type SetMentionChannel struct {
	Kind     string          `json:"kind" check:"required,enum=webhook|email|service"`
	Settings json.RawMessage `json:"settings,omitzero" limit:"required,type=object,bytes=81920" doc:"As for a project's channel"`
}
