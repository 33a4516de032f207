package feed

import (
	"slices"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

// Audience says who gets an event of an item, and what is decided for each.
type Audience struct {
	// Only limits the receivers to these members; nil means all members.
	Only []int64
	// FlagAll and Flagged say for whom a message is addressed. Of a join the flag is the membership's listening.
	FlagAll bool
	Flagged map[int64]bool
	// Commands are the receivers of a command, and what each is told.
	Commands map[int64]room.Command
}

// Queue numbers one event of the item for every member of its room but the one that made it, or for those that the
// audience names. It runs inside the caller's transaction, with the item stored and complete; after COMMIT the events are
// given to the readers that are attached, and these are woken. cast is the item's room as the transaction sees it.
//
// Every item must be queued before the next is stored, even one for nobody: the open runs of its room would take it in.
func (f *Feed) Queue(tx *store.Tx, cast *room.Cast, it room.Item, a Audience) error {
	if cast.Room.No != it.RoomNo {
		return fault.New(fault.Internal, "an item of room %d is queued in room %d", it.RoomNo, cast.Room.No)
	}
	body, err := encode(cast.Room.ID, cast.Room.Bridge.ID, cast.Room.Bridge.ChannelType(cast.Room.Channel), &it)
	if err != nil {
		return err
	}
	placed, err := f.place(tx, cast, &it, &a)
	if err != nil || len(placed) == 0 {
		return err
	}
	for _, p := range placed {
		if err := f.trim(tx, p); err != nil {
			return err
		}
	}
	d := delivery{feed: f, commands: a.Commands, placed: placed, event: Event{Kind: kindOf(it.Kind), Room: cast.Room.Ref(),
		ItemNo: it.No, queuedAt: tx.Now(), body: body}}
	tx.AfterCommit(d.run)
	tx.InDoubt(d.unsure)
	return nil
}

// Decide says whether a member gets an event of the item, and with which flag.
func (a *Audience) Decide(m *room.Member, it *room.Item) (gets, flag bool) {
	no := m.Agent.No
	switch {
	case it.SenderKind == room.KindAgent && it.SenderNo == no, a.Only != nil && !slices.Contains(a.Only, no):
		return false, false
	case it.Kind == room.ItemCommand:
		_, gets = a.Commands[no]
		return gets, false
	case it.Kind == room.ItemJoin:
		return true, m.Listening
	}
	return true, a.FlagAll || a.Flagged[no]
}

// place numbers the events and writes the rows that change. A run is opened only by its second event: an agent that hears
// its rooms in turns would otherwise cost two writes for each.
func (f *Feed) place(tx *store.Tx, cast *room.Cast, it *room.Item, a *Audience) ([]Placed, error) {
	if err := f.ends.begin(tx, it); err != nil {
		return nil, err
	}
	placed := make([]Placed, 0, len(cast.Members))
	var begun []Placed
	kind := kindOf(it.Kind)
	for i := range cast.Members {
		no := cast.Members[i].Agent.No
		e, err := f.ends.before(tx, no, it)
		if err != nil {
			return nil, err
		}
		gets, flag := a.Decide(&cast.Members[i], it)
		goesOn := gets && e.takes(it, kind, flag)
		if e.open != goesOn && (gets || e.roomNo == it.RoomNo) {
			if err := setOpen(tx, no, &e.run, goesOn); err != nil {
				return nil, err
			}
		}
		if !gets {
			continue
		}
		e.head++
		p := Placed{AgentNo: no, Sequence: e.head, Flag: flag}
		placed = append(placed, p)
		if goesOn {
			e.last = e.head
			continue
		}
		e.run = run{first: e.head, last: e.head, roomNo: it.RoomNo, position: it.Position, kind: kind, flag: flag}
		if kind != room.EventCommand {
			begun = append(begun, p)
		} else if err := insertCommand(tx, it, a.Commands[no], p); err != nil {
			return nil, err
		}
	}
	return placed, insertRuns(tx, it, nil, begun)
}

// delivery hands the events of one item to those who read.
type delivery struct {
	feed     *Feed
	event    Event // what all have in common
	commands map[int64]room.Command
	placed   []Placed
}

// unsure stands in for run when nobody knows whether the events are stored: those who read look for themselves.
func (d *delivery) unsure() {
	for _, p := range d.placed {
		d.feed.resetTail(p.AgentNo)
	}
}

// run is called after COMMIT, on the writer's goroutine.
func (d *delivery) run() {
	d.feed.observer.Queued(d.event.Kind, len(d.placed))
	d.feed.bodies.put(d.event.body)
	for _, p := range d.placed {
		t := d.feed.tails.get(p.AgentNo)
		if t == nil {
			continue
		}
		e := d.event
		e.Sequence, e.Flag = p.Sequence, p.Flag
		if c, ok := d.commands[p.AgentNo]; ok {
			e.command = &c
		}
		wakeAll(t.push(e))
	}
}

func wakeAll(readers []*Reader) {
	for _, r := range readers {
		if r.wake != nil {
			r.wake()
		}
	}
}

// Forget removes the agent's events of a room that it leaves, and the record of those dropped: leaving causes no gap
// (rooms C.7, E.5). Its numbering goes on. Call it in the transaction that removes the membership.
func (f *Feed) Forget(tx *store.Tx, agentNo, roomNo int64) error {
	st, _, err := f.retain(tx, agentNo)
	if err != nil {
		return err
	}
	n, err := deleteRoom(tx, agentNo, roomNo)
	if err != nil || n == 0 {
		return err
	}
	if err := f.renumber(tx, agentNo, st, n); err != nil {
		return err
	}
	f.resetAfter(tx, agentNo)
	return nil
}

// ForgetRoom does Forget for every member of a room that is deleted. Call it before their memberships are removed.
func (f *Feed) ForgetRoom(tx *store.Tx, roomNo int64) error {
	agents, err := roomAgents(tx, roomNo)
	if err != nil {
		return err
	}
	for _, agentNo := range agents {
		if err := f.Forget(tx, agentNo, roomNo); err != nil {
			return err
		}
	}
	return nil
}

// ForgetAgent removes everything that waits for an agent that is deleted, in the transaction that deletes it.
func (f *Feed) ForgetAgent(tx *store.Tx, agentNo int64) error {
	if err := retireNumbers(tx, agentNo); err != nil {
		return err
	}
	if err := deleteAgent(tx, agentNo); err != nil {
		return err
	}
	f.resetAfter(tx, agentNo)
	return nil
}

// resetAfter has the writer and the agent's readers read the database again.
func (f *Feed) resetAfter(tx *store.Tx, agentNo int64) {
	f.ends.forget(agentNo)
	tx.Hint(func() { f.resetTail(agentNo) })
}

// resetTail has the agent's readers, if there are any, read the database again.
func (f *Feed) resetTail(agentNo int64) {
	if t := f.tails.get(agentNo); t != nil {
		wakeAll(t.reset())
	}
}
