package shape

import "signalbox/transport/api/bind"

// ResolveNameQuery looks up a room, agent, user, registration key or connection.
type ResolveNameQuery struct {
	Kind string `json:"kind" check:"required,enum=room|room_agent|person|registration_key|connection"`
	Text string `json:"text" check:"required,min=1,max=500" doc:"A full name, email or id, or an id prefix of at least 4 hex digits"`
}

// RoomsQuery filters the list of rooms.
type RoomsQuery struct {
	IncludeArchived bool   `json:"include_archived"`
	Group           string `json:"group" check:"min=1,max=200" doc:"Id or name of a room group"`
	Person          UUID   `json:"person" doc:"Only the rooms that this user is in"`
}

// NewRoom creates a room.
type NewRoom struct {
	Name            string `json:"name" check:"required" limit:"min=1,max=200"`
	Description     string `json:"description,omitzero" limit:"max=4096"`
	Instructions    string `json:"instructions,omitzero" limit:"max=65536" doc:"Sent to agents when they connect to the room"`
	ChannelType     string `json:"channel_type,omitzero" limit:"enum=channel_public|channel_private" doc:"With channel_private, both visibilities default to private"`
	ReadVisibility  string `json:"read_visibility,omitzero" limit:"enum=public|private"`
	WriteVisibility string `json:"write_visibility,omitzero" limit:"enum=public|private" doc:"Who may join, invite and attach. Must be private if read_visibility is"`
	Group           string `json:"group,omitzero" limit:"max=200" doc:"Id or name of an existing room group"`
	RequestID       string `json:"request_id,omitzero" limit:"bytes=200" doc:"Idempotency key"`
	Listening       bool   `json:"listening,omitzero" doc:"Notify the agents when somebody joins"`
	Chat            bool   `json:"chat,omitzero" doc:"Create a chat: private by default, without channel_type. With one agent, every message addresses it"`
	AgentIDs        []UUID `json:"agent_ids,omitzero" check:"max=5000"`
	PersonIDs       []UUID `json:"person_ids,omitzero" check:"max=5000"`
}

// RoomPatch changes the fields of a room that it has.
type RoomPatch struct {
	Name            *string `json:"name,omitzero" limit:"min=1,max=200"`
	Description     *string `json:"description,omitzero" limit:"max=4096"`
	Instructions    *string `json:"instructions,omitzero" limit:"max=65536"`
	Group           *string `json:"group,omitzero" limit:"max=200" doc:"Id or name of an existing room group; empty for none"`
	ReadVisibility  *string `json:"read_visibility,omitzero" limit:"enum=public|private"`
	WriteVisibility *string `json:"write_visibility,omitzero" limit:"enum=public|private" doc:"Who may join, invite and attach. Must be private if read_visibility is"`
	TurnLimit       *int    `json:"turn_limit,omitzero" limit:"min=0,max=10000" doc:"How often agents may address each other before a person must post; 0 for no limit"`
}

// AddRoomAgents adds agents to a room.
type AddRoomAgents struct {
	AgentIDs  []UUID  `json:"agent_ids" check:"max=5000" limit:"required,min=1,max=200"`
	Alias     *string `json:"alias,omitzero" limit:"max=200" doc:"Only with a single agent. Letters, digits and ._-"`
	Listening *bool   `json:"listening,omitzero" doc:"Notify the agents when somebody joins"`
}

// RoomMemberPatch changes an agent's settings in one room.
type RoomMemberPatch struct {
	Alias     bind.Nullable[string] `json:"alias,omitzero" limit:"max=200" doc:"Letters, digits and ._-; null removes it"`
	Listening *bool                 `json:"listening,omitzero" doc:"Notify the agent when somebody joins"`
}

// AddRoomUsers adds users to a room.
type AddRoomUsers struct {
	PersonIDs []UUID `json:"person_ids" check:"max=5000" limit:"required,min=1,max=200"`
	Manager   bool   `json:"manager,omitzero" doc:"Let them manage the room and its members"`
}

// NewRoomRole defines a role that agents can take.
type NewRoomRole struct {
	Exclusive    bool   `json:"exclusive,omitzero" doc:"Only one agent at a time can hold it"`
	Name         string `json:"name" check:"required" limit:"min=1,max=200" doc:"Without white space"`
	Instructions string `json:"instructions,omitzero" limit:"max=65536"`
}

// RoomRolePatch changes the fields of a role that it has.
type RoomRolePatch struct {
	Name         *string `json:"name,omitzero" limit:"min=1,max=200" doc:"Without white space"`
	Instructions *string `json:"instructions,omitzero" limit:"max=65536"`
	Exclusive    *bool   `json:"exclusive,omitzero"`
}

// NewRoomLink links a room to another.
type NewRoomLink struct {
	TargetRoomID UUID   `json:"target_room_id" limit:"required"`
	Label        string `json:"label,omitzero" limit:"max=200"`
}

// MessagesQuery selects a page of a room's messages.
type MessagesQuery struct {
	Thread UUID   `json:"thread" doc:"Only the thread of this message"`
	Folded bool   `json:"folded" doc:"Without thread: leave out replies"`
	After  *int64 `json:"after" check:"min=0" doc:"A position"`
	Before *int64 `json:"before" check:"min=1" doc:"A position; excludes after"`
	Limit  int64  `json:"limit" check:"min=1" doc:"Clamped to 200"`
	Wait   int64  `json:"wait" check:"min=0" limit:"max=120" doc:"Seconds to wait for a new message; needs after"`

	RevisedAfter *int64 `json:"revised_after" check:"min=0" doc:"The revision of an earlier page; also return, and wait for, later edits and deletions"`
}

// MessageStreamQuery says where the stream of a room's messages starts.
type MessageStreamQuery struct {
	StreamQuery
	Last int64 `json:"last" check:"min=1" doc:"Without a cursor, start with this many of the newest messages"`
}

// NewMessage posts in a room.
type NewMessage struct {
	UploadIDs []string `json:"upload_ids,omitzero" check:"max=16" doc:"Files to attach; body may then be empty"`
	Body      string   `json:"body" check:"required" limit:"bytes=262144" doc:"The size limit is the default of room.message_size"`
	ThreadID  string   `json:"thread_id,omitzero" doc:"Id of any message in the thread"`
	RequestID string   `json:"request_id" check:"required" limit:"bytes=200" doc:"Idempotency key"`
	As        string   `json:"as,omitzero" limit:"max=254" doc:"Email, name or id of the user to post as; needs a non-personal admin key"`
}

// MediaUpload describes the parts of an upload.
type MediaUpload struct {
	Files [][]byte `json:"files" limit:"required,min=1,max=16" doc:"Each at most room.media_size"`
}

// MediaQuery names a file.
type MediaQuery struct {
	MXC string `json:"mxc" limit:"required,min=1" doc:"The mxc of an attachment"`
}

// UnreadQuery waits for the unread counts to change.
type UnreadQuery struct {
	Mark string `json:"mark" check:"min=1,max=16" doc:"The mark of the previous response; wait ends when it changes"`
	WaitQuery
}

// ReadMarker is how far the caller has read a room.
type ReadMarker struct {
	Position int64 `json:"position" check:"required,min=0"`
	Thread   UUID  `json:"thread,omitzero" doc:"Mark only the thread of this message"`
	Folded   bool  `json:"folded,omitzero" doc:"Without thread: leave replies unread"`
}

// ExplainMessageQuery names the agent that a message's delivery is explained for.
type ExplainMessageQuery struct {
	Agent UUID `json:"agent,omitzero" doc:"Required unless the room is bridged"`
}
