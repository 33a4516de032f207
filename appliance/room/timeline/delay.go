package timeline

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/room"
	"signalbox/store"
)

const expiredNotice = "did not get to this message in time. Mention it again to retry."

// Delay is what happened to a bridged text before it reached the room. It is zero for a text that was written here.
type Delay struct {
	WrittenAt time.Time // by the server's clock
	Stops     []*Stop   // typed after it, in its thread or outside any thread

	// FollowsDeletion says that its sender has just deleted a message that the room never got, which may have been an order.
	FollowsDeletion bool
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

// ParseStop returns nil unless the text is such a command, or says "stop" in plain words, which may include the given names of agents.
func ParseStop(text string, names ...string) *Stop {
	name, args, typed := room.ParseTyped(text)
	if mentions, isStop := room.ReadStop(text, names...); !typed && isStop {
		return &Stop{Command: room.CommandInterrupt, args: strings.Join(mentions, " ")}
	}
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
	for i := range s.cast.Members {
		m := &s.cast.Members[i]
		no := m.Agent.No
		if !addressed[no] {
			continue
		}
		runner, err := hasRunner(tx, no)
		if err != nil {
			return nil, err
		}
		aborted, err := hasAbortedRunSince(tx, s, no, d.WrittenAt)
		if err != nil {
			return nil, err
		}
		at := slices.IndexFunc(d.Stops, func(stop *Stop) bool {
			return stop.covers(s.cast, s.actor, m, roles[no]) && mayStop(s.cast, stop.By, no)
		})
		switch {
		case at >= 0:
			d.Stops[at].Applied = true
			s.stopped = append(s.stopped, no)
			body := fmt.Sprintf("%s was stopped by %s before it began. Mention it again to continue.", m.Agent.Name, d.Stops[at].By.Name)
			notices = append(notices, reply{body: body, short: "were stopped"})
			delete(addressed, no)
		case aborted:
			body := fmt.Sprintf("%s did not start on this message, because it was written before the last run failed or was stopped. "+
				"Send what you still want done again with `@%[1]s`.", m.Agent.Name)
			notices = append(notices, reply{body: body, short: "did not start on it"})
			delete(addressed, no)
		case !runner && t.expired(tx, d): // a runner applies its own limit when it takes the run
			notices = append(notices, reply{body: m.Agent.Name + " " + expiredNotice, short: "did not get to it in time"})
			delete(addressed, no)
		}
	}
	return notices, nil
}

// recordStopped records a message as an order to those of the agents that have a runner, which was stopped before it arrived.
func recordStopped(tx *store.Tx, it room.Item, agents []int64) error {
	if len(agents) == 0 {
		return nil
	}
	if err := insertRuns(tx, it, agents); err != nil {
		return err
	}
	var err error
	for i := 0; i < len(agents) && err == nil; i++ {
		err = stopRun(tx, Run{itemNo: it.No, agentNo: agents[i]}, longAgo)
	}
	return err
}
