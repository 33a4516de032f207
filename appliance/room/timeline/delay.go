package timeline

import (
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/room"
	"signalbox/store"
)

const expiredNotice = "did not get to this message in time. Mention it again to retry."

// Delay is what happened to a bridged text before it reached the room. It is zero for a text that was written here.
type Delay struct {
	WrittenAt time.Time // by the server's clock
	Stops     []*Stop   // typed after it, in its thread or outside any thread

}

// Stop is a command that ends agents' work, and that is still on its way to the room.
type Stop struct {
	Command  string
	By       room.Actor
	InThread bool
	Applied  bool // set once it has withheld a message from an agent

	everyAgent bool
	args       string
}

// ParseStop returns nil unless the text is such a command.
func ParseStop(text string) *Stop {
	name, args, _ := room.ParseTyped(text)
	command, everyAgent, _ := room.AgentCommand(name)
	if command != room.CommandInterrupt && command != room.CommandReset {
		return nil
	}
	return &Stop{Command: command, everyAgent: everyAgent, args: args}
}

func (s *Stop) covers(cast *room.Cast, sender room.Actor, m *room.Member, role string) bool {
	target := cast.TargetIn(s.args)
	switch {
	case s.everyAgent:
		return true
	case !target.Nobody():
		return target.Is(m, role)
	}
	// Nobody could ask the sender which of their messages they meant, so it means all of them.
	return s.InThread || s.Command == room.CommandInterrupt && s.By.No == sender.No
}

// expired reports whether a client that had been offline since the text was written would have lost its event.
func (t *Timeline) expired(tx *store.Tx, d Delay) bool {
	return !d.WrittenAt.IsZero() && tx.Now().Sub(d.WrittenAt) > t.feed.RetainedAge()
}

// withhold removes the agents that a delayed text must no longer address, and returns a notice for each.
func (t *Timeline) withhold(tx *store.Tx, s *scene, d Delay, addressed map[int64]bool, roles map[int64]string) (notices []reply, err error) {
	if d.WrittenAt.IsZero() {
		return nil, nil
	}
	s.stopped = map[int64]string{}
	for i := range s.cast.Members {
		m := &s.cast.Members[i]
		no := m.Agent.No
		if !addressed[no] {
			continue
		}
		stoppedBy, err := selectStopSince(tx, s, no, d.WrittenAt)
		if err != nil {
			return nil, err
		}
		at := slices.IndexFunc(d.Stops, func(stop *Stop) bool {
			return stop.covers(s.cast, s.actor, m, roles[no]) && mayStop(s.cast, stop.By, no)
		})
		if at >= 0 {
			d.Stops[at].Applied, stoppedBy = true, d.Stops[at].By.Name
		}
		switch {
		case stoppedBy != "":
			s.stopped[no] = stoppedBy
			body := fmt.Sprintf("%s was stopped by %s before it began.", m.Agent.Name, stoppedBy)
			notices = append(notices, reply{body: body, short: "were stopped"})
			delete(addressed, no)
		case !m.Agent.Mode.HasRunner() && t.expired(tx, d): // a runner applies its own limit when it takes the order
			notices = append(notices, reply{body: m.Agent.Name + " " + expiredNotice, short: "did not get to it in time"})
			delete(addressed, no)
		}
	}
	return notices, nil
}
