package shape

// MessageSearchQuery searches messages.
type MessageSearchQuery struct {
	Q      string `json:"q" check:"required,min=1,max=200" doc:"Words that must all occur in the text or the file names, in any case"`
	Room   UUID   `json:"room" doc:"Only this room"`
	Cursor UUID   `json:"cursor" doc:"next_cursor of the previous page"`
	Limit  int64  `json:"limit" check:"min=1" doc:"Clamped to 200"`
}

// MessageHit is a message that matches a search.
type MessageHit struct {
	ID         string  `json:"id"`
	Room       Named   `json:"room"`
	Position   int64   `json:"position"`
	ThreadID   *string `json:"thread_id"`
	SenderName string  `json:"sender_name"`
	Excerpt    string  `json:"excerpt" doc:"Plain text around the first word; … marks a cut"`
	At         Time    `json:"at"`
}
