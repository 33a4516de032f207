package agentconn

import (
	"encoding/json"
	"slices"
	"sync"

	"github.com/google/uuid"

	"signalbox/appliance/agent/command"
	"signalbox/transport/agentwire"
)

// A scheduler adapter reports nothing until it is activated, and each process of an agent has its own (agents G.7). The
// activation belongs to the connection, like the hello_ack: it is not stored as a command, which would go to one session only,
// and its result is ignored.

// featureSnapshots is the capability of an adapter that can report all its schedules.
const featureSnapshots = "external_schedule_stable_snapshot_v1"

// epochs numbers the activations. An agent takes a new one only if its number is higher than the last.
type epochs struct {
	mu   sync.Mutex
	last int64
}

// next goes by the clock, so that the numbers rise across restarts.
func (e *epochs) next(now int64) int64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.last = max(e.last+1, now)
	return e.last
}

// RefreshSchedules asks every connected process of an agent to report its schedules.
func (w *WebSocket) RefreshSchedules(agentID uuid.UUID) {
	for _, c := range w.slots.newestFirst(agentID) {
		if c.proven.Load() {
			c.askForSchedules()
		}
	}
}

// askForSchedules activates the connection's scheduler adapters. They answer each activation with a snapshot, also a repeated one.
func (c *wsConn) askForSchedules() {
	for _, scheduler := range c.adapters.Schedulers {
		if !slices.Contains(c.adapters.Capabilities[scheduler], featureSnapshots) {
			continue
		}
		stream := uuid.NewSHA1(c.peer.ProjectID, []byte(scheduler))                                                         // an agent refuses one stream for two adapters
		parameters, _ := json.Marshal(map[string]any{"scheduler": scheduler, "owner": scheduler, "source_scope": scheduler, // cannot fail
			"stream_id": stream, "epoch_uuid": c.peer.Session, "epoch_number": c.epoch, "adapter_instance_id": c.peer.Session,
			"stable_source": true})
		payload, err := command.WirePayload(command.Command{Action: "schedule.external.activate", TargetType: "scheduler", Payload: parameters}, 60)
		if err == nil {
			_ = c.send(agentwire.TypeCommand, uuid.NewString(), payload) // the next connection is asked again
		}
	}
}
