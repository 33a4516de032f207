package ingest

import (
	"bytes"
	"crypto/sha256"
	"maps"
	"sync"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/redact"
)

const (
	// maxStatusPerMinute is how many agent_status frames of one connection are kept per minute (agents D.3).
	maxStatusPerMinute = 12
	statusWindow       = time.Minute
	// maxStatusBytes is the largest agent_status kept, in bytes; a real one has a few hundred.
	maxStatusBytes = 16 << 10
	// maxStatusConnections bounds the connections whose rate is remembered.
	maxStatusConnections = 1 << 16
)

// statusIdentity is equal for the samples of one process that differ only in their ages.
type statusIdentity struct {
	agentNo int64
	worker  string
	content [sha256.Size]byte
}

func identifyStatus(p agent.Peer, payload rawjson.Value) statusIdentity {
	ageless, hasAges := rawjson.AppendEdited(nil, payload, func(key []byte, _ rawjson.Value) (string, bool) {
		return "null", bytes.HasSuffix(key, []byte("_age_seconds"))
	})
	if !hasAges {
		ageless = payload.Raw()
	}
	return statusIdentity{p.AgentNo, p.Worker, sha256.Sum256(ageless)}
}

// statusLimiter counts agent_status frames per connection in fixed windows of a minute. Safe for concurrent use.
type statusLimiter struct {
	mu   sync.Mutex
	seen map[statusKey]statusCount
}

type statusKey struct {
	agentNo   int64
	transport agent.Transport
	session   string
	worker    string
}

type statusCount struct {
	since time.Time
	n     int
	last  statusIdentity
}

// allow counts one frame and reports whether it is to be kept.
func (l *statusLimiter) allow(p agent.Peer, now time.Time) bool {
	key := statusKey{p.AgentNo, p.Transport, p.Session, p.Worker}
	l.mu.Lock()
	defer l.mu.Unlock()
	c, ok := l.seen[key]
	if !ok || now.Sub(c.since) >= statusWindow || now.Before(c.since) {
		if !ok && len(l.seen) >= maxStatusConnections {
			l.sweep(now)
		}
		c.since, c.n = now, 0
	}
	c.n++
	l.seen[key] = c
	return c.n <= maxStatusPerMinute
}

// repeats notes an allowed sample, and reports whether it equals the connection's previous one.
func (l *statusLimiter) repeats(p agent.Peer, sample statusIdentity) bool {
	key := statusKey{p.AgentNo, p.Transport, p.Session, p.Worker}
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.seen[key]
	isSame := c.last == sample
	c.last = sample
	l.seen[key] = c
	return isSame
}

// sweep forgets ended windows, and everything when all are running: the limit then starts anew for everybody, which
// costs a few rows.
func (l *statusLimiter) sweep(now time.Time) {
	maps.DeleteFunc(l.seen, func(_ statusKey, c statusCount) bool { return now.Sub(c.since) >= statusWindow })
	if len(l.seen) >= maxStatusConnections {
		clear(l.seen)
	}
}

// readAgentStatus reads an agent_status payload. ok is false when nothing of it can be kept.
func readAgentStatus(p rawjson.Value, r *redact.Redactor) (payload string, loss *TelemetryLoss, ok bool) {
	if p.Kind() != rawjson.Object || len(p.Raw()) > maxStatusBytes {
		return "", nil, false
	}
	return r.JSON(p), readTelemetryLoss(p.Get("telemetry_loss")), true
}
