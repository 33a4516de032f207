package command

import (
	"slices"
	"sync"

	"signalbox/appliance/agent"
	"signalbox/store"
)

// parking holds the sessions that wait for a command. The zero value is ready. Safe for concurrent use.
type parking struct {
	mu     sync.Mutex
	agents map[int64][]*waiter // by number, the newest last
}

// waiter is one parked session.
type waiter struct {
	peer    agent.Peer
	request ClaimRequest
	settled chan struct{} // closed when the transaction that took it from the parking is over
	claimed []Claimed     // written before that
}

// Park lets Issue claim for a session that found nothing and now waits for its AgentKey: issue and claim then share one commit.
// The session calls leave, once, when its wait ends for whatever reason, and must deliver what that returns as it does
// the claims of ClaimPending. leave waits for a commit that is under way.
func (c *Commands) Park(p agent.Peer, r ClaimRequest) (leave func() []Claimed) {
	c.route(p, &r)
	s := &waiter{peer: p, request: r, settled: make(chan struct{})}
	c.parked.add(s)
	return func() []Claimed {
		if c.parked.take(p.AgentNo, func(other *waiter) bool { return other == s }) == nil {
			<-s.settled
		}
		return s.claimed
	}
}

func (p *parking) add(s *waiter) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.agents == nil {
		p.agents = map[int64][]*waiter{}
	}
	p.agents[s.peer.AgentNo] = append(p.agents[s.peer.AgentNo], s)
}

// take removes the agent's newest session that fits, which is the least likely to have lost its connection; nil when none does.
func (p *parking) take(agentNo int64, fits func(*waiter) bool) *waiter {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := p.agents[agentNo]
	for i, s := range slices.Backward(all) {
		if !fits(s) {
			continue
		}
		if p.agents[agentNo] = slices.Delete(all, i, i+1); len(all) == 1 {
			delete(p.agents, agentNo)
		}
		return s
	}
	return nil
}

// handOver is one Issue's claim for a parked session. Without one, or when it comes to nothing, the sessions are woken and
// claim for themselves.
type handOver struct {
	commands *Commands // nil: nothing may be claimed any more
	to       *waiter
}

// beginHandOver keeps Quiesce waiting until end, like any claim. It does not wait for Quiesce: commands are still issued then.
func (c *Commands) beginHandOver() handOver {
	if !c.flight.claims.TryRLock() {
		return handOver{}
	}
	if c.flight.quiet {
		c.flight.claims.RUnlock()
		return handOver{}
	}
	return handOver{commands: c}
}

// claim takes a command that the transaction has just stored, for an agent that it has found valid.
func (h *handOver) claim(tx *store.Tx, cmd Command) error {
	if h.commands == nil {
		return nil
	}
	h.to = h.commands.parked.take(cmd.AgentNo, func(s *waiter) bool {
		r := &s.request
		return r.Limit > 0 && !r.stopped() && r.takes(&cmd)
	})
	if h.to == nil {
		return nil
	}
	if behind, err := pendingBeside(tx, cmd.AgentNo, cmd.No); err != nil || behind { // it must not overtake
		return err
	}
	cl, ok, err := h.commands.claimAsRead(tx, h.to.peer, cmd)
	if ok {
		tx.AfterCommit(func() { h.to.claimed = []Claimed{cl} })
	}
	return err
}

// end follows the transaction, whatever became of it.
func (h *handOver) end() {
	if h.to != nil {
		close(h.to.settled)
	}
	if h.commands != nil {
		h.commands.flight.claims.RUnlock()
	}
}
