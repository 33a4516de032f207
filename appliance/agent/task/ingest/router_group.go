package ingest

import (
	"slices"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/rawjson"
)

// group is the frames of one transaction.
type group struct {
	peer       agent.Peer
	receivedAt time.Time // the transaction may run a commit delay later
	frames     []preparedFrame
	standing   PeerStanding
}

func (g *group) revoked() bool { return g.standing.Revoked || g.standing.Archived }

func (g *group) revocation() agent.Outcome {
	return agent.Outcome{Verdict: agent.Revoked, Archived: g.standing.Archived && !g.standing.Revoked}
}

func (g *group) isRefusedForNow() bool {
	return slices.ContainsFunc(g.frames, func(pf preparedFrame) bool { return pf.out.Verdict == agent.Transient })
}

func (g *group) writes() bool {
	return slices.ContainsFunc(g.frames, func(pf preparedFrame) bool { return pf.do != doNothing })
}

// isOnlySignsOfLife reports whether the group may take the lazy lane, where all news is stored at once except a status sample. The
// response to an upload confirms its samples, so there they must repeat the last one.
func (g *group) isOnlySignsOfLife() bool {
	return !slices.ContainsFunc(g.frames, func(pf preparedFrame) bool {
		if pf.do == doStatus {
			return g.peer.Transport != agent.WebSocket && !pf.repeatsStatus
		}
		return pf.do != doHeartbeat && pf.do != doNothing
	})
}

// mustPersist reports whether the group holds what its sender never sends again.
func (g *group) mustPersist() bool {
	return g.peer.Transport == agent.WebSocket &&
		slices.ContainsFunc(g.frames, func(pf preparedFrame) bool { return pf.do == doAck || pf.do == doResult })
}

// work is what a frame asks the transaction to do.
type work uint8

const (
	doNothing work = iota // confirmed and ignored, for the log only, or refused already
	doEvents
	doHeartbeat
	doStatus
	doAck
	doResult
)

// preparedFrame is one frame, read and redacted before the transaction begins.
type preparedFrame struct {
	frame          *agent.Frame
	do             work
	out            agent.Outcome
	events         []ingestEvent
	heartbeat      Heartbeat
	status         string
	statusIdentity statusIdentity
	repeatsStatus  bool
	result         rawjson.Value
	loss           *TelemetryLoss
}

// fail settles the outcome of a frame that was not stored.
func (pf *preparedFrame) fail(err error) {
	if pf.do == doNothing {
		return // nothing of it was to be stored: the trouble of the others is not its own
	}
	pf.out.Accepted = 0
	pf.out.Message = pf.frame.Type + ": " + fault.Message(err)
	pf.out.Verdict = agent.Drop
	if isTransient(err) {
		pf.out.Verdict = agent.Transient
	}
}

// prepare reads a frame: everything that needs no database.
func (r *Router) prepare(dec *eventDecoder, p agent.Peer, f *agent.Frame) preparedFrame {
	pf := preparedFrame{frame: f, out: agent.Outcome{Verdict: agent.Durable}}
	switch f.Type {
	case task.FrameEventBatch:
		r.prepareEvents(dec, &pf)
	case task.FrameHeartbeat:
		pf.do = doHeartbeat
		pf.heartbeat = readHeartbeat(f.Payload)
		pf.heartbeat.frame = f
	case task.FrameAgentStatus:
		var ok bool
		if !r.status.allow(p, dec.now) {
			r.opts.Observer.StatusDropped(p)
		} else if pf.status, pf.loss, ok = readAgentStatus(f.Payload, r.redact); ok {
			pf.do = doStatus
			pf.statusIdentity = identifyStatus(p, f.Payload)
			pf.repeatsStatus = r.status.repeats(p, pf.statusIdentity)
		} else {
			r.opts.Observer.StatusDropped(p)
		}
	case task.FrameCommandAck:
		pf.do = doAck
	case task.FrameCommandResult:
		pf.do = doResult
		pf.result = r.maskResult(f.Payload)
	case task.FrameRegistryDelta, task.FrameError:
		r.logFrame(p, *f)
	}
	return pf
}

// logFrame hands a frame over for the log, without its secrets.
func (r *Router) logFrame(p agent.Peer, f agent.Frame) {
	f.Payload = reparse([]byte(r.redact.JSON(f.Payload)))
	r.opts.Observer.FrameLogged(p, f)
}

// maskResult masks the payload of a command_result, which may quote a task's exception or a broker's URL.
func (r *Router) maskResult(payload rawjson.Value) rawjson.Value {
	masked, _ := rawjson.AppendEdited(nil, payload, func(_ []byte, member rawjson.Value) (string, bool) {
		return r.redact.Envelope(member), true
	})
	return reparse(masked)
}

// reparse reads masked JSON. It is absent if there was none to mask.
func reparse(masked []byte) rawjson.Value {
	doc, err := rawjson.Parse(masked)
	if err != nil {
		return rawjson.Value{}
	}
	return doc.Root()
}

// prepareEvents reads the events of an event_batch (agents D.3). A missing list is an empty one and is
// acknowledged, as the sender waits for that; anything else than a list is refused for good.
func (r *Router) prepareEvents(dec *eventDecoder, pf *preparedFrame) {
	list := pf.frame.Payload.Get("events")
	pf.do = doEvents
	if list.IsAbsent() {
		return
	}
	if list.Kind() != rawjson.Array {
		pf.do = doNothing
		pf.out.Verdict = agent.Drop
		pf.out.Message = "event_batch: events is not a list"
		r.opts.Observer.FrameDropped(dec.peer, pf.frame.Type, fault.Field("events", "must be a list"))
		return
	}
	pf.out.Received = list.Len()
	if dec.clockOffset = 0; !pf.frame.At.IsZero() {
		dec.clockOffset = dec.now.Sub(pf.frame.At)
		if pf.frame.At.UnixMicro() < dec.newest { // its clock was set back
			dec.newest = 0
		}
	}
	pf.events = make([]ingestEvent, 0, min(list.Len(), maxEventBatch))
	for i, v := range list.Each() {
		if i >= maxEventBatch {
			break
		}
		if ev, ok := dec.decode(v); ok {
			pf.events = append(pf.events, ev)
		}
	}
}
