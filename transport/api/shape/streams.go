package shape

// GapRecord announces that records of a stream are missing.
type GapRecord struct {
	Type   string `json:"type" limit:"enum=gap"`
	Cursor string `json:"cursor"`
	Reason string `json:"reason"`
}

// TransitionRecord is one change of a command, with the command as it is now.
type TransitionRecord struct {
	Type    string  `json:"type" limit:"enum=transition"`
	Cursor  string  `json:"cursor"`
	Seq     int64   `json:"seq"`
	At      Time    `json:"at"`
	Event   string  `json:"event"`
	Status  string  `json:"status" doc:"After the transition"`
	Detail  *string `json:"detail"`
	Command Command `json:"command" doc:"In its current state"`
}

// EventRecord is one event in the order it was stored.
type EventRecord struct {
	Type   string `json:"type" limit:"enum=event"`
	Cursor string `json:"cursor"`
	Event  Event  `json:"event"`
}
