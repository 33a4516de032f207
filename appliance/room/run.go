package room

import (
	"time"

	"github.com/google/uuid"
)

// HeaderRun makes a post the reply of the run that it names.
const HeaderRun = "X-Signalbox-Run-Id"

// HeaderNeedsMention, with the value "true", is RunReport.NeedsMention for a reply.
const HeaderNeedsMention = "X-Signalbox-Needs-Mention"

// CodeRunEnded refuses a second outcome of a run.
const CodeRunEnded = "run_ended"

// RunScope is where the holder of a run token acts.
type RunScope struct {
	Room     Ref
	ThreadID uuid.UUID
}

// RunPoll is a runner's request for work. It also renews the leases of the runs that it lists.
type RunPoll struct {
	Starting bool        `json:"starting"` // the runner is new, so the agent's open runs were cut off
	Running  []uuid.UUID `json:"running"`
	// TokenHash asks for a run, and is the SHA-256 of its token. It is also the idempotency key: a runner offers the same one
	// until it is used, so a lost response loses no run.
	TokenHash     string `json:"token_sha256"`
	MaxTurns      int    `json:"max_turns"`
	MaxAgeSeconds int64  `json:"max_age_seconds"`
	// NeedsMention, with Starting, says before any run that the program takes no follow-ups.
	NeedsMention bool `json:"needs_mention,omitempty"`
}

// RunPolled is the response to a RunPoll.
type RunPolled struct {
	Ended     []uuid.UUID `json:"ended"` // of those listed as running; not those that a restore has lost
	TokenUsed bool        `json:"token_used"`
	Run       *RunInput   `json:"run"`
}

// RunInput is what a command is given.
type RunInput struct {
	ID           uuid.UUID    `json:"run_id"`
	Agent        string       `json:"agent"`
	RoomID       uuid.UUID    `json:"room_id"`
	RoomName     string       `json:"room_name"`
	Instructions string       `json:"instructions"`
	ThreadID     uuid.UUID    `json:"thread_id"`
	Thread       []RunMessage `json:"thread"`    // without Message, oldest first; in a direct chat, of all its threads
	Truncated    bool         `json:"truncated"` // older messages are missing from Thread
	Message      RunMessage   `json:"message"`   // the last of MessageIDs, with the texts and files of them all

	MessageIDs       []uuid.UUID  `json:"message_ids"`
	ConversationID   uuid.UUID    `json:"conversation_id"` // of the agent in this thread or direct chat, until a reset
	Earlier          []RunMessage `json:"earlier"`         // what the room said before the thread began
	EarlierTruncated bool         `json:"earlier_truncated"`
	Withheld         int          `json:"withheld"` // requests in other threads that the agent's policy refuses
	MaxReplyBytes    int          `json:"max_reply_bytes"`
	MaxFileBytes     int64        `json:"max_file_bytes"`
}

// RunMessage is a message of a RunInput.
type RunMessage struct {
	ID          uuid.UUID `json:"id"`
	Sender      string    `json:"sender"`
	SenderID    string    `json:"sender_id"`
	SenderKind  ActorKind `json:"sender_kind"`
	Body        string    `json:"body"`
	At          time.Time `json:"at"`
	Attachments []RunFile `json:"attachments"`
	Untrusted   bool      `json:"untrusted"` // from the server, or from a sender who may not address the agent
}

// RunFile is an attachment of a RunMessage.
type RunFile struct {
	Attachment
	Path string `json:"path,omitempty"` // set by the runner once it has the file
}

// RunFailure is why a runner has no reply. The server words the notice, so a command's errors never reach the room.
type RunFailure string

// The failures.
const (
	RunFailed      RunFailure = "failed"
	RunTimedOut    RunFailure = "timed_out"
	RunInterrupted RunFailure = "interrupted"
	RunNoOutput    RunFailure = "no_output"
	RunTooLong     RunFailure = "too_long"
	RunRefused     RunFailure = "refused"
)

// FailingAfter is how many failed runs in a row show that an agent is broken. A single failure may be the question's fault, and
// whoever asked has seen it.
const FailingAfter = 3

// RunReport ends a run without a reply.
type RunReport struct {
	ID     uuid.UUID  `json:"run_id"`
	Reason RunFailure `json:"reason"`
	Detail string     `json:"detail,omitempty"` // for the agent's owner
	// ProcessesGone says that the runner has evidence that no process of the run is left.
	ProcessesGone bool `json:"processes_gone,omitempty"`
	// NeedsMention says that the program takes no follow-ups, as when it has not read its input.
	NeedsMention bool `json:"needs_mention,omitempty"`
}
