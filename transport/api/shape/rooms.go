package shape

import (
	"encoding/json"
)

// Person is a person without its password.
type Person struct {
	ID          string `json:"id"`
	Name        string `json:"name"`
	Email       string `json:"email"`
	Kind        string `json:"kind" doc:"person, operator or bootstrap"`
	Role        string `json:"role" doc:"The role in rooms: guest, user or admin"`
	HasPassword bool   `json:"has_password"`
	DisabledAt  *Time  `json:"disabled_at"`
	CreatedAt   Time   `json:"created_at"`
	UpdatedAt   Time   `json:"updated_at"`

	ByRoomInvitation bool `json:"by_room_invitation" doc:"The account was created by an invitation to a room"`
	HasSSO           bool `json:"has_sso,omitempty" doc:"The account is linked to single sign-on, or reserved for it"`

	SSOConfirmedAt  *Time   `json:"sso_confirmed_at,omitempty" doc:"The last single sign-on that was admitted"`
	Suspension      string  `json:"suspension,omitempty" doc:"not_allowed or unconfirmed: disabled until the next admitted single sign-on"`
	UnverifiedEmail *string `json:"unverified_email,omitempty" doc:"The address that the provider sent, possibly empty. If present, email is a placeholder"`

	Warnings []string `json:"warnings,omitempty" doc:"Only in the response to disabling: chat channels in which the user may go on reading"`
}

// ShownEmail is the address by which admins recognise the user in a list.
func (p Person) ShownEmail() string {
	if p.UnverifiedEmail == nil || *p.UnverifiedEmail == "" {
		return p.Email
	}
	return "(unverified) " + *p.UnverifiedEmail
}

// HasSignIn reports whether the user has a password or single sign-on.
func (p Person) HasSignIn() bool { return p.HasPassword || p.HasSSO }

// ItemExplanation says what became of an item for an agent.
type ItemExplanation struct {
	Item           Item           `json:"item"`
	Agent          Named          `json:"agent,omitzero"`
	Code           string         `json:"code"`
	Summary        string         `json:"summary"`
	Sentences      []string       `json:"sentences"`
	Queued         *Queued        `json:"queued"`
	DroppedThrough int64          `json:"dropped_through"`
	Addressed      *Addressed     `json:"addressed"`
	Deliveries     []RoomDelivery `json:"deliveries"`
	Connections    []DeliveryPath `json:"connections"`
}

// Queued is the place of an item in an agent's feed.
type Queued struct {
	Sequence int64  `json:"sequence"`
	Kind     string `json:"kind"`
	Flag     bool   `json:"flag"`
	At       Time   `json:"at"`
}

// Addressed says whether an item is for an agent, and by which rule.
type Addressed struct {
	Value bool   `json:"value"`
	Rule  string `json:"rule"`
	Text  string `json:"text"`
}

// RoomDelivery is one hand-over of an item to a connection.
type RoomDelivery struct {
	ConnectionID string `json:"connection_id"`
	Generation   int64  `json:"generation"`
	Transport    string `json:"transport"`
	Outcome      string `json:"outcome"`
	At           Time   `json:"at"`
}

// DeliveryPath is how an item stands with one connection.
type DeliveryPath struct {
	ConnectionID string `json:"connection_id"`
	State        string `json:"state"`
	Text         string `json:"text"`
}

// AddressedAgent is an agent that a message is for.
type AddressedAgent struct {
	AgentID  string `json:"agent_id"`
	Name     string `json:"name"`
	Status   string `json:"status"`
	Covering int    `json:"covering" doc:"Number of attached connections that cover the room"`
}

// Posted is a stored message, whom it is for, and the automatic answers to it.
type Posted struct {
	Item     Item             `json:"item"`
	Repeated bool             `json:"repeated"`
	Statuses []AddressedAgent `json:"statuses" doc:"Of the agents that the message addresses"`
	Answers  []Item           `json:"answers" doc:"Automatic replies"`
	Orders   []Order          `json:"orders,omitempty" doc:"The orders that the message has made or changed"`
}

// ItemRecord is one item of a stream.
type ItemRecord struct {
	Type   string `json:"type" limit:"enum=item"`
	Cursor string `json:"cursor"`
	Item   Item   `json:"item"`
}

// ItemPage is a part of a room's log.
type ItemPage struct {
	Items   []Item   `json:"items"`
	Head    int64    `json:"head"`
	More    bool     `json:"more"`
	Threads []Thread `json:"threads" doc:"The threads that the items start or belong to"`
	Waiting []Thread `json:"waiting,omitempty" doc:"With folded: the threads of the room's pending proposals and of the caller's newest 100 or more unread messages"`
	Epoch   string   `json:"epoch" doc:"Identifies the database; positions are valid within one epoch"`

	Revision int64  `json:"revision" doc:"Counts the room's edits, deletions and changes of orders; pass it as revised_after"`
	Revised  []Item `json:"revised,omitempty" doc:"Messages that have changed after revised_after, up to revision"`
}

// Thread is a message that has replies.
type Thread struct {
	ID         string `json:"id"`
	Position   int64  `json:"position"`
	SenderName string `json:"sender_name"`
	Excerpt    string `json:"excerpt"`
	Replies    int    `json:"replies"`

	LastSenderName string `json:"last_sender_name" doc:"Of the newest reply"`
	LastExcerpt    string `json:"last_excerpt"`
	Read           int64  `json:"read" doc:"The position up to which the caller has read the replies"`
	Unread         int    `json:"unread" doc:"Replies that the caller has not read, counted up to 100"`
	Proposals      int    `json:"pending_proposals" doc:"Includes pending questions"`

	Answer *ThreadAnswer `json:"first_answer" doc:"The first message of an agent among the first five replies"`
}

// ThreadAnswer is a reply that a folded thread shows.
type ThreadAnswer struct {
	Position   int64  `json:"position"`
	SenderName string `json:"sender_name"`
	Body       string `json:"body" doc:"At most its first 2,000 characters"`
	Whole      bool   `json:"whole" doc:"The body is complete, and the message has no files"`
}

// Uploads are files that wait for a message.
type Uploads struct {
	IDs []string `json:"upload_ids"`
}

// Standing is what the caller is to a room. A key needs its scope besides.
type Standing struct {
	PersonID  string `json:"person_id"`
	Name      string `json:"name"`
	Member    bool   `json:"member"`
	MayChange bool   `json:"may_change" doc:"May edit and archive the room, and change its roles"`
	MayInvite bool   `json:"may_invite" doc:"May join, and add users and agents"`
	Manages   bool   `json:"manages" doc:"May remove users and make managers"`
	MayDelete bool   `json:"may_delete"`
}

// MediaLimits bound the files of one message.
type MediaLimits struct {
	Files     int   `json:"files"`
	FileBytes int64 `json:"file_bytes"`
}

// Room is a room.
type Room struct {
	ID              string `json:"id"`
	Name            string `json:"name"`
	Description     string `json:"description"`
	Instructions    string `json:"instructions"`
	ChannelType     string `json:"channel_type"`
	Chat            bool   `json:"chat"`
	Owner           *Named `json:"owner"`
	Group           *Named `json:"group"`
	ReadVisibility  string `json:"read_visibility"`
	WriteVisibility string `json:"write_visibility"`
	InternalOnly    bool   `json:"internal_only"`
	TurnLimit       int    `json:"turn_limit" doc:"How often agents may address each other before a person must post; 0 for no limit"`
	Head            int64  `json:"head" doc:"Position of the newest item"`
	ArchivedAt      *Time  `json:"archived_at"`
	CreatedAt       Time   `json:"created_at"`
	UpdatedAt       Time   `json:"updated_at"`

	Bridge *RoomBridge `json:"bridge,omitempty" doc:"Absent unless the room is paired with a chat channel"`
}

// RoomDetail is a room with all that belongs to it.
type RoomDetail struct {
	Room
	Members []Member       `json:"members"`
	People  []PersonMember `json:"people"`
	Roles   []Role         `json:"roles"`
	Links   []Link         `json:"links"`
	You     Standing       `json:"you"`
	Limits  MediaLimits    `json:"limits"`
}

// DeafReason is one reason why an agent would not hear a message.
type DeafReason struct {
	Code string `json:"code"`
	Text string `json:"text"`
}

// Hearing says whom an agent listens to, by its policy and as things stand.
type Hearing struct {
	OrderMode      string       `json:"order_mode,omitzero" limit:"enum=script|conversation|mcp" doc:"How it takes orders; absent for other clients"`
	Addressable    string       `json:"addressable" doc:"everybody, owner or some"`
	ExceptGuests   bool         `json:"except_guests,omitzero" doc:"Although addressable is everybody, a guest needs a rule of their own"`
	OwnerOnly      bool         `json:"owner_only"`
	OpenCommand    *string      `json:"open_command" doc:"The command that opens an owner-only agent to everybody"`
	ReactsTo       string       `json:"reacts_to" doc:"The value of addressable, or nobody"`
	Deaf           []DeafReason `json:"deaf" doc:"Reasons why the agent would not respond"`
	PolicyWarnings []string     `json:"policy_warnings,omitempty" doc:"Rules that allow more than they seem to"`
}

// Member is an agent in a room.
type Member struct {
	AgentID   string  `json:"agent_id"`
	Name      string  `json:"name"`
	Alias     *string `json:"alias"`
	Listening bool    `json:"listening"`
	Role      *string `json:"role" doc:"The role that the agent currently holds in this room"`
	Status    string  `json:"status"`
	Hearing
	JoinedPosition int64 `json:"joined_position"`
	JoinedAt       Time  `json:"joined_at"`
}

// PersonMember is a person in a room.
type PersonMember struct {
	PersonID string `json:"person_id"`
	Name     string `json:"name"`
	Email    string `json:"email" doc:"Empty if a guest asks about somebody else"`
	Manager  bool   `json:"manager"`
	Guest    bool   `json:"guest"`
	JoinedAt Time   `json:"joined_at"`
}

// Role is a role of a room, and who holds it.
type Role struct {
	Name         string  `json:"name"`
	Exclusive    bool    `json:"exclusive"`
	Instructions string  `json:"instructions"`
	HeldBy       []Named `json:"held_by"`
	CreatedAt    Time    `json:"created_at"`
	UpdatedAt    Time    `json:"updated_at"`
}

// Link leads from one room to another.
type Link struct {
	TargetRoomID   string `json:"target_room_id"`
	TargetRoomName string `json:"target_room_name"`
	Label          string `json:"label"`
	CreatedAt      Time   `json:"created_at"`
}

// Item is one entry of a room's log.
type Item struct {
	ID          string          `json:"id"`
	RoomID      string          `json:"room_id"`
	Position    int64           `json:"position"`
	Kind        string          `json:"kind" doc:"message, command or room_join"`
	Sender      Sender          `json:"sender"`
	OnBehalfOf  *string         `json:"on_behalf_of"`
	Body        string          `json:"body"`
	ThreadID    *string         `json:"thread_id"`
	Attachments json.RawMessage `json:"attachments" limit:"type=array"`
	Automatic   bool            `json:"automatic"`
	RequestID   string          `json:"request_id,omitempty" doc:"Only in a page, and only for the caller's own messages"`
	Proposal    *Proposal       `json:"proposal,omitempty" doc:"Only in a page, on the card of a proposal"`
	Orders      []Order         `json:"orders,omitempty" doc:"Each agent's latest order for the message; not in streams, searches and exports"`
	Question    *Question       `json:"question,omitempty" doc:"Only in a page, on the card of a question"`
	At          Time            `json:"at"`
	EditedAt    *Time           `json:"edited_at,omitempty"`
	DeletedAt   *Time           `json:"deleted_at,omitempty"`
	Erasing     bool            `json:"erasing,omitempty" doc:"True until what an edit or the deletion replaced is erased from the server's disk"`
}

// Sender is who wrote an item.
type Sender struct {
	Kind string `json:"kind"`
	ID   string `json:"id"`
	Name string `json:"name"`
}
