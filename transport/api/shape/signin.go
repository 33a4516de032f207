package shape

// SignIn is the session of a browser or a gateway client.
type SignIn struct {
	ID         string  `json:"id"`
	Kind       string  `json:"kind" doc:"person, api_key or local"`
	OwnerID    *string `json:"owner_id" doc:"Of the person or key"`
	Name       string  `json:"name"`
	Email      *string `json:"email"`
	SourceIP   string  `json:"source_ip"`
	UserAgent  string  `json:"user_agent"`
	CreatedAt  Time    `json:"created_at"`
	LastSeenAt Time    `json:"last_seen_at"`
	ExpiresAt  Time    `json:"expires_at"`
}

// OneTimeLink is shown once, when it is made.
type OneTimeLink struct {
	URL       string `json:"url"`
	ExpiresAt Time   `json:"expires_at"`
}

// Invitation is an invitation that nobody has accepted yet.
type Invitation struct {
	ID            string  `json:"id"`
	Email         string  `json:"email"`
	Role          *string `json:"role" doc:"null: rooms only"`
	ProjectID     *string `json:"project_id" doc:"null: all projects"`
	ProjectSlug   *string `json:"project_slug"`
	Room          *Named  `json:"room" doc:"null also when the caller may not read it"`
	RoomRole      string  `json:"room_role" doc:"Of an account that it creates: guest or user"`
	CreatedBy     string  `json:"created_by"`
	CreatedByName string  `json:"created_by_name"`
	CreatedAt     Time    `json:"created_at"`
	ExpiresAt     Time    `json:"expires_at"`
	URL           string  `json:"url,omitempty" doc:"Only when it is created"`
}

// GuestNote tells the maker of a new invitation that it creates a guest, and why; "" if it does not.
func (i Invitation) GuestNote() string {
	switch {
	case i.RoomRole != "guest":
		return ""
	case i.Room == nil:
		return "A newcomer becomes a guest in rooms, because you are one."
	}
	return "A newcomer becomes a guest, who reads and posts in this room only."
}
