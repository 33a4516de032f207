package task

import (
	"crypto/sha1"
	"strconv"
	"time"

	"github.com/google/uuid"
)

// Event is one stored event (agents D.4, D.5).
type Event struct {
	No         int64 // position in the log of events
	ID         uuid.UUID
	ProjectID  uuid.UUID
	AgentID    uuid.UUID
	Engine     string
	TaskID     string
	Kind       string
	OccurredAt time.Time
	Payload    []byte // JSON object, redacted
}

// KindUnknown is how a kind outside the table is stored.
const KindUnknown = "unknown"

// The kinds that the projection looks at.
const (
	KindSent      = "task.sent"
	KindReceived  = "task.received"
	KindStarted   = "task.started"
	KindSucceeded = "task.succeeded"
	KindFailed    = "task.failed"
	KindRetried   = "task.retried"
	KindRevoked   = "task.revoked"
	KindRejected  = "task.rejected"
	KindCancelled = "task.cancelled"

	// KindVanished is the end of a task whose outcome its agent could not find out. It is stored as KindUnknown.
	KindVanished = "task.vanished"

	KindWorkerOffline = "worker.offline"
)

const (
	// MaxEventLead is how far an event may be dated ahead (agents D.5).
	MaxEventLead = 60 * time.Second
	// MaxRowNameChars bounds the names of workers and queues that events may create rows for: longer ones are data, not
	// names, and would make the rows unusable.
	MaxRowNameChars = 255
	// MaxFailureChars and MaxTracebackChars are where exception and traceback are cut (agents D.6).
	MaxFailureChars   = 8192
	MaxTracebackChars = 65536
	// MaxTaskNameChars is where a task name is cut: a name is a label, not a place for data.
	MaxTaskNameChars = 500
)

// EventNamespace is the namespace of event identities (agents D.5).
var EventNamespace = uuid.MustParse("c4d2c84e-2f0a-4b6c-9c5b-1d6f9a1e7c2a")

// EventID is the identity of an event of a task.
func EventID(project, taskID, kind string, second int64) uuid.UUID {
	b := make([]byte, 0, 256)
	for _, part := range [...]string{project, taskID, kind} {
		b = append(append(b, part...), ':')
	}
	return NameUUID(strconv.AppendInt(b, second, 10))
}

// NameUUID is UUIDv5(EventNamespace, name), without the allocations of the general form.
func NameUUID(name []byte) (id uuid.UUID) {
	var stack [512]byte
	b := append(stack[:0], EventNamespace[:]...)
	b = append(b, name...)
	sum := sha1.Sum(b)
	copy(id[:], sum[:])
	id[6] = id[6]&0x0f | 0x50
	id[8] = id[8]&0x3f | 0x80
	return id
}

// The types of frames that agents send (agents D.1).
const (
	FrameHello         = "hello"
	FrameEventBatch    = "event_batch"
	FrameEventBatchAck = "event_batch_ack"
	FrameHeartbeat     = "heartbeat"
	FrameAgentStatus   = "agent_status"
	FrameCommand       = "command"
	FrameCommandAck    = "command_ack"
	FrameCommandResult = "command_result"
	FrameRegistryDelta = "registry_delta"
	FrameError         = "error"
)
