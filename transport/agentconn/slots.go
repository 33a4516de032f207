package agentconn

import (
	"slices"
	"sync"

	"github.com/google/uuid"
)

// slots is the table of live WebSocket sessions, keyed by agent and worker slot (agents B.5). C is the
// connection. Safe for concurrent use.
type slots[C comparable] struct {
	perAgent int               // most slots of one agent; 0: no cap
	replace  func(old, next C) // when not nil, runs under the lock when next takes the slot of old

	mu     sync.Mutex
	agents map[uuid.UUID][]slot[C] // oldest first
	total  int
}

type slot[C comparable] struct {
	worker string
	conn   C
}

func newSlots[C comparable](perAgent int) *slots[C] {
	return &slots[C]{perAgent: perAgent, agents: map[uuid.UUID][]slot[C]{}}
}

// register puts the connection into its slot and returns the one it replaces, if any. ok is false when the agent has
// all its slots taken by others; replacing never counts against the cap.
func (s *slots[C]) register(agent uuid.UUID, worker string, conn C) (replaced C, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := s.agents[agent]
	switch i := slices.IndexFunc(taken, func(e slot[C]) bool { return e.worker == worker }); {
	case i >= 0:
		replaced = taken[i].conn
		if s.replace != nil {
			s.replace(replaced, conn)
		}
		taken = slices.Delete(taken, i, i+1)
	case s.perAgent > 0 && len(taken) >= s.perAgent:
		return replaced, false
	default:
		s.total++
	}
	s.agents[agent] = append(taken, slot[C]{worker, conn})
	return replaced, true
}

// unregister takes the connection out of its slot. mine is false when a newer connection holds the slot by now: the
// entry stays. last tells that the agent has no session any more.
func (s *slots[C]) unregister(agent uuid.UUID, worker string, conn C) (mine, last bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.agents[agent], slot[C]{worker, conn})
	if i < 0 {
		return false, false
	}
	s.agents[agent] = slices.Delete(s.agents[agent], i, i+1)
	s.total--
	if last = len(s.agents[agent]) == 0; last {
		delete(s.agents, agent)
	}
	return true, last
}

// newestFirst returns the agent's connections, the most recently registered one first.
func (s *slots[C]) newestFirst(agent uuid.UUID) []C {
	s.mu.Lock()
	defer s.mu.Unlock()
	conns := make([]C, 0, len(s.agents[agent]))
	for _, e := range slices.Backward(s.agents[agent]) {
		conns = append(conns, e.conn)
	}
	return conns
}

// count returns the number of slots taken, over all agents.
func (s *slots[C]) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.total
}
