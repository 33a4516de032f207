package room

import (
	"time"

	"github.com/google/uuid"
)

// HeaderRun makes a post the reply of the run that it names.
const HeaderRun = "X-Signalbox-Run-Id"

// RunnerArtifact is what a runner declares as its client, so that its socket does not count as a Switch client.
const RunnerArtifact = "signalbox-runner"

// CodeRunEnded refuses a second outcome of a run.
const CodeRunEnded = "run_ended"

// RunScope is where the holder of a run token acts.
type RunScope struct {
	Room     Ref
	ThreadID uuid.UUID
	OrderID  uuid.UUID
}

// RunPoll is a runner's request for work. It also renews the leases of the runs that it lists.
type RunPoll struct {
	Starting bool        `json:"starting"` // the runner is new, so the agent's open runs were cut off
	Running  []uuid.UUID `json:"running"`
	// TokenHash asks for a run, and is the SHA-256 of its token. It is also the idempotency key: a runner offers the same one
	// until it is used, so a lost response loses no run.
	TokenHash     string               `json:"token_sha256"`
	MaxTurns      int                  `json:"max_turns"`
	MaxAgeSeconds int64                `json:"max_age_seconds"`
	Conversation  bool                 `json:"conversation,omitempty"` // the program reads its thread; otherwise it is a script
	Verbs         []string             `json:"verbs,omitempty"`        // the usages of a script
	Progress      map[uuid.UUID]string `json:"progress,omitempty"`     // by run
}

// RunPolled is the response to a RunPoll.
type RunPolled struct {
	Ended     []uuid.UUID `json:"ended"`             // or are to stop, of those listed as running; not those that a restore has lost
	Waiting   []uuid.UUID `json:"waiting,omitempty"` // for the answer to a question, which does not count towards a timeout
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

	Requester  RunRequester `json:"requester"`
	Verb       string       `json:"verb"`        // as the script has declared it; "" if it has no verbs
	Args       string       `json:"args"`        // the rest of the text that addresses a script
	QuestionID string       `json:"question_id"` // of the approval that the run was started again for; "" if none

	MessageIDs       []uuid.UUID  `json:"message_ids"`
	ConversationID   uuid.UUID    `json:"conversation_id"` // of the agent in this thread or direct chat, until a reset
	Earlier          []RunMessage `json:"earlier"`         // what the room said before the thread began
	EarlierTruncated bool         `json:"earlier_truncated"`
	Withheld         int          `json:"withheld"` // requests in other threads that the agent's policy refuses
	MaxReplyBytes    int          `json:"max_reply_bytes"`
	MaxFileBytes     int64        `json:"max_file_bytes"`
}

// RunRequester is who began the chain of a run's order.
type RunRequester struct {
	Name string    `json:"name"`
	ID   string    `json:"id"`
	Kind ActorKind `json:"kind"`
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
	Cancelled   bool      `json:"cancelled"` // it was an order to the agent, and is not to be carried out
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
	ExitStatus    int  `json:"exit_status,omitempty"`
}
