package timeline

import (
	"maps"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/redact"
	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/room"
)

const maxFailureDetail = 20 << 10

// Failure is why a run had no reply.
type Failure struct {
	At        time.Time
	MessageID uuid.UUID
	OrderID   uuid.UUID
	Reason    room.RunFailure
	Detail    string
}

// runFailures has the last failure of each agent in each room. They stay in memory, because a program's errors may hold secrets
// that no pattern finds.
type runFailures struct {
	mu     sync.Mutex
	byRoom map[int64]map[uuid.UUID]Failure
}

func maskDetail(detail string) string {
	var redactor redact.Redactor
	return redactor.Text(truncate.FitBytes(detail, maxFailureDetail))
}

func (f *runFailures) put(o *order, failure Failure) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byRoom[o.RoomNo] == nil {
		f.byRoom[o.RoomNo] = map[uuid.UUID]Failure{}
	}
	f.byRoom[o.RoomNo][o.AgentID] = failure
}

// forget drops the failures that may quote an item which was edited or deleted.
func (f *runFailures) forget(it room.Item) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.byRoom[it.RoomNo], func(_ uuid.UUID, failure Failure) bool { return it.At.Sub(failure.At) <= maxAhead })
}

// LastFailure returns the agent's last failed run in a room since the server started. The caller checks permissions.
func (t *Timeline) LastFailure(agentID uuid.UUID, roomNo int64) (Failure, bool) {
	t.failures.mu.Lock()
	defer t.failures.mu.Unlock()
	failure, ok := t.failures.byRoom[roomNo][agentID]
	return failure, ok
}

func (t *Timeline) failureDetail(cast *room.Cast, by room.Actor, o *room.Order) string {
	failure, _ := t.LastFailure(o.AgentID, o.RoomNo)
	m := cast.Member(o.AgentNo)
	if failure.OrderID != o.ID || m == nil || by.PublicOnly || !by.Admin && m.Agent.OwnerNo != by.No {
		return ""
	}
	return failure.Detail
}
