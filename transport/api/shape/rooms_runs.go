package shape

// RoomRun is an agent's runner at work on one message.
type RoomRun struct {
	ID        string `json:"id"`
	Agent     Named  `json:"agent"`
	MessageID string `json:"message_id"`
	ThreadID  string `json:"thread_id"`
	StartedAt Time   `json:"started_at"`
	MayStop   bool   `json:"may_stop" doc:"The caller may address the agent, owns it or is an admin"`
}
