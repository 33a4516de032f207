package shape

import "strings"

// Bridge is one account at a chat service. It never includes tokens.
type Bridge struct {
	ID           string       `json:"id"`
	Name         string       `json:"name"`
	Kind         string       `json:"kind" doc:"matrix or slack"`
	URL          string       `json:"url" doc:"Only for admins; empty for the service's default"`
	Account      ChatAccount  `json:"account"`
	Enabled      bool         `json:"is_enabled"`
	Status       string       `json:"status" doc:"connected, connecting, failing, idle, disabled or stopped"`
	Error        string       `json:"error" doc:"Why it cannot receive; only for admins"`
	FailingSince *Time        `json:"failing_since"`
	Pairs        []BridgePair `json:"pairs"`
	Agents       []Named      `json:"allowed_agents" doc:"Agents that unlinked people may address"`
	Warnings     []string     `json:"warnings,omitempty"`
	CreatedAt    Time         `json:"created_at"`
}

// Waiting is the backlog of all its pairs.
func (b Bridge) Waiting() (n int) {
	for _, p := range b.Pairs {
		n += p.Waiting
	}
	return n
}

// PairingWarnings are those of a response to pairing.
func (b Bridge) PairingWarnings() (warnings []string) {
	for _, p := range b.Pairs {
		if p.Warning != "" {
			warnings = append(warnings, p.Warning)
		}
	}
	return warnings
}

// ChatAccount is an account at a chat service.
type ChatAccount struct {
	ID   string `json:"id"`
	Name string `json:"name" doc:"Chosen by its owner, so it proves nothing"`
}

// BridgePair is one room and one channel.
type BridgePair struct {
	Room         Named  `json:"room"`
	ChannelID    string `json:"channel_id"`
	Channel      string `json:"channel" doc:"Its name when it was paired"`
	Waiting      int    `json:"waiting" doc:"Messages, files and changes not yet sent"`
	Rejected     int    `json:"rejected" doc:"Those that the service refused"`
	Error        string `json:"error" doc:"Only for admins"`
	Warning      string `json:"warning,omitempty" doc:"Only in the response to pairing: that the bridge cannot delete messages in the channel"`
	Broken       bool   `json:"broken" doc:"Nothing is retried until the room is paired again"`
	FailingSince *Time  `json:"failing_since"`
	CreatedAt    Time   `json:"created_at"`
}

// RoomBridge says where a room's messages also go.
type RoomBridge struct {
	ID      string `json:"id"`
	Kind    string `json:"kind"`
	Channel string `json:"channel"`
}

// service spells the kind as the service's name.
func (b *RoomBridge) service() string {
	if b.Kind == "" {
		return "a chat service"
	}
	return strings.ToUpper(b.Kind[:1]) + b.Kind[1:]
}

// RemovalWarnings are for whoever removes a user from the room. There are none without a bridge.
func (b *RoomBridge) RemovalWarnings() []string {
	if b == nil {
		return nil
	}
	return []string{"Members of " + b.Channel + " on " + b.service() + " can still read this room there. Remove the user from that channel too."}
}

// BridgePreview is what an admin should know before pairing a room.
type BridgePreview struct {
	Room      Named    `json:"room"`
	Sentences []string `json:"sentences" doc:"What the channel's members could learn"`
	Warnings  []string `json:"warnings,omitempty"`
}

// BridgeLink ties a chat account to a user.
type BridgeLink struct {
	ID       string      `json:"id"`
	Bridge   Named       `json:"bridge"`
	Account  ChatAccount `json:"account"`
	User     Named       `json:"person"`
	LinkedAt *Time       `json:"linked_at" doc:"Null until the user confirms it in the console"`
}

// BridgeCredentials sign a bridge in.
type BridgeCredentials struct {
	Token    string `json:"token,omitzero" check:"max=4096" doc:"Matrix access token or Slack bot token"`
	AppToken string `json:"app_token,omitzero" check:"max=4096" doc:"Slack app-level token"`
	User     string `json:"user,omitzero" check:"max=255" doc:"Matrix: with password, instead of token"`
	Password string `json:"password,omitzero" check:"max=1024" doc:"Exchanged for a token and not stored"`
}

// NewBridge creates a bridge and its first pair.
type NewBridge struct {
	Name    string `json:"name" check:"required,max=64"`
	Kind    string `json:"kind" check:"required,enum=matrix|slack"`
	URL     string `json:"url,omitzero" check:"max=2048" doc:"The Matrix homeserver; optional for Slack"`
	RoomID  UUID   `json:"room_id" check:"required"`
	Channel string `json:"channel" check:"required,max=1024" doc:"Name, id or link"`
	BridgeCredentials
}

// BridgePatch leaves alone what is absent.
type BridgePatch struct {
	Name    *string `json:"name,omitzero" check:"max=64"`
	Enabled *bool   `json:"is_enabled,omitzero"`
	BridgeCredentials
}

// NewBridgePair names the channel for a room.
type NewBridgePair struct {
	Channel string `json:"channel" check:"required,max=1024" doc:"Name, id or link"`
}
