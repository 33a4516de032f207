package batch

import (
	"fmt"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/kit/hours"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/term"
)

// Machine is a daemon as the queue sees it.
type Machine struct {
	No       int64
	ID       uuid.UUID
	Name     string
	Remote   string // the address from which it last connected
	Online   bool   // and its disk is mounted
	Away     copies.Away
	Barred   bool // two databases answer to its id
	Limit    int
	Working  int // jobs that count against the limit, whoever started them
	Filling  int // jobs that wait for space here, and count only against further jobs that write here
	Open     int // all jobs that have not ended
	Most     int // open jobs that it can have; 0: not known
	JoinedAt time.Time
	Mismatch string // as in archive.Link
}

// MachineOf never returns nil: a daemon that is forgotten has the number 0.
func MachineOf(all map[int64]*Machine, id uuid.UUID) *Machine {
	for _, m := range all {
		if m.ID == id {
			return m
		}
	}
	return &Machine{ID: id, Name: "a forgotten daemon"}
}

// board is all that decides whether an item may start, at one moment.
type board struct {
	now      time.Time
	paused   bool
	machines map[int64]*Machine
	routes   []route.View
}

// lane is what items of a batch have in common that wait for the same things.
type lane struct {
	sourceNo, targetNo int64
	operation          pb.JobOperation
}

func (it *Item) lane() lane { return lane{it.SourceNo, it.TargetNo, it.Request.Operation} }

// atWork reports whether a job counts against the limits. One that waits for a person, for days or for another machine does
// not, or it would stop everything behind it. One that is tried again by itself does, or a broken line would start them all.
func atWork(state pb.JobState, wait pb.WaitReason) bool {
	if state != pb.JobState_JOB_STATE_WAITING {
		return state != pb.JobState_JOB_STATE_MANUAL && state != pb.JobState_JOB_STATE_PENDING
	}
	switch wait {
	case pb.WaitReason_WAIT_REASON_OPERATOR_HOLD, pb.WaitReason_WAIT_REASON_COMMAND_UNACKED, pb.WaitReason_WAIT_REASON_RETENTION,
		pb.WaitReason_WAIT_REASON_RESOURCE_RESERVED, pb.WaitReason_WAIT_REASON_CLIENT_OFFLINE, pb.WaitReason_WAIT_REASON_ROUTE_NOT_READY:
		return false
	}
	return true
}

func (b *board) diskAway(daemonNo int64) bool {
	return b.machines[daemonNo] != nil && b.machines[daemonNo].Away.Disk
}

// count notes a job of the two daemons.
func (b *board) count(sourceNo, targetNo int64, working bool) {
	for no := range map[int64]bool{sourceNo: true, targetNo: true} {
		if m := b.machines[no]; m != nil {
			m.Open++
			if working {
				m.Working++
			}
		}
	}
}

// closed says why nothing of the batch starts, and when time alone ends that; "" when its items may.
func (b *board) closed(batch *Batch) (why string, until time.Time) {
	switch {
	case batch.State != Started:
		return "the batch is not started", until
	case b.paused:
		return "the queue is paused", until
	case batch.Paused:
		return "the batch is paused", until
	}
	if h, err := hours.Parse(batch.Hours); err != nil {
		return "its hours cannot be read: " + err.Error(), until
	} else if !h.Open(b.now) {
		until = h.NextOpen(b.now)
		return fmt.Sprintf("it starts only in the hours %s, next %s", batch.Hours, archive.TimeText(until, b.now)), until
	}
	return "", until
}

// blocked says why the machines cannot take a job of the lane; "" when they can. A daemon that is forgotten, or a route that is
// removed, holds nothing back: the item's preview fails for it.
func (b *board) blocked(batch *Batch, l lane, named uuid.UUID) string {
	source, target := b.machines[l.sourceNo], b.machines[l.targetNo]
	if source == nil || target == nil {
		return ""
	}
	both := []*Machine{source, target}
	for _, m := range both {
		switch {
		case m.Away.Disk:
			return fmt.Sprintf("the disk of daemon %s is away", m.Name)
		case !m.Online:
			return fmt.Sprintf("daemon %s is offline", m.Name)
		case m.Barred:
			return fmt.Sprintf("daemon %s gets no jobs while two databases use its id", m.Name)
		}
	}
	if l.operation == transferJob {
		if _, why := b.route(l, named); why != "" {
			return why
		}
	}
	for _, m := range both {
		switch {
		case m.Limit == 0:
			return m.stoppedText()
		case m.Working >= m.Limit, m == target && l.operation == transferJob && m.Working+m.Filling >= m.Limit:
			return fmt.Sprintf("daemon %s is at its limit of %s", m.Name, human.Count(m.Limit, "job"))
		case (l.operation == evictJob || batch.Operation == Move) && m.isTrashFull():
			return m.trashFullText()
		}
	}
	return ""
}

// roomForTrash is how many open jobs evictions may bring a daemon to. They stay open for days, so some room is left for others.
func (m *Machine) roomForTrash() int { return m.Most - m.Most/8 }

// route is the one that was named, or else the oldest one that is ready.
func (b *board) route(l lane, named uuid.UUID) (id uuid.UUID, why string) {
	for i := range b.routes {
		r := &b.routes[i]
		switch {
		case named != uuid.Nil && r.ID != named, r.Source.Ref.No != l.sourceNo, r.Target.Ref.No != l.targetNo:
		case r.Verdict.Ready:
			return r.ID, ""
		case why == "":
			id, why = r.ID, fmt.Sprintf("route %s is not ready", r.Name)
		}
	}
	if source, target := b.machines[l.sourceNo], b.machines[l.targetNo]; why == "" && named == uuid.Nil && source != nil && target != nil {
		return uuid.Nil, fmt.Sprintf("there is no route from %s to %s", source.Name, target.Name)
	}
	if why == "" {
		id = named
	}
	return id, why
}

// waits says why a queued item does not start. The text is empty when nothing holds it back.
func (b *board) waits(batch *Batch, it *Item) term.Sentence {
	if why, _ := b.closed(batch); why != "" {
		return term.Plain(why)
	}
	switch {
	case !it.RetryAt.After(b.now):
		return term.Plain(b.blocked(batch, it.lane(), it.Request.Route))
	case it.Holder != uuid.Nil:
		return term.Plain(it.Detail)
	}
	return term.Say("%s%s", it.Detail, term.Aside("; it is tried again "+archive.TimeText(it.RetryAt, b.now)))
}
