package shape

// UnreadRooms is what the caller has not read in the rooms that they are in.
type UnreadRooms struct {
	Rooms []UnreadRoom `json:"rooms"`
	Mark  string       `json:"mark" doc:"Changes with any room's head or read marker"`
}

// UnreadRoom counts up to 100 of the newest messages of others.
type UnreadRoom struct {
	RoomID      string `json:"room_id"`
	Name        string `json:"name"`
	Head        int64  `json:"head"`
	Read        int64  `json:"read"`
	Unread      int    `json:"unread"`
	Mentions    int    `json:"mentions"`
	LastMention *Item  `json:"last_mention"`
}
