package job

import (
	"context"
	"encoding/json"
	"maps"
	"sync"

	"github.com/google/uuid"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Bounds of snapshots that are not complete: of one, and how many there are per daemon.
const (
	maxSnapshotBytes = 16 << 20
	maxSnapshots     = 4
)

// partials are snapshots of which parts are missing. They are worth nothing without their connection: a registration decides anew.
type partials struct {
	mu sync.Mutex
	m  map[uuid.UUID]*collected // by the request
}

// collected are the parts of one answer, joined. A broken one keeps nothing but that fact.
type collected struct {
	daemonNo int64
	id       uuid.UUID // snapshot_id
	next     uint32
	bytes    int
	broken   string
	joined   *pb.JobSnapshot
}

// add joins a part and returns the whole with the last one, else nil.
func (p *partials) add(daemonNo int64, m *pb.JobSnapshot) *collected {
	p.mu.Lock()
	defer p.mu.Unlock()
	request, id := idOf(m.GetCommandId()), idOf(m.GetSnapshotId())
	c := p.m[request]
	delete(p.m, request)
	if c == nil || c.id != id { // a second answer discards the first
		c = &collected{daemonNo: daemonNo, id: id}
	}
	others := 0
	for _, other := range p.m {
		if other.daemonNo == daemonNo {
			others++
		}
	}
	if others >= maxSnapshots {
		c.broken = "too many snapshots at once"
	}
	if c.join(m); m.GetLastPart() || c.broken != "" {
		return c
	}
	p.m[request] = c
	return nil
}

func (p *partials) drop(daemonNo int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.m, func(_ uuid.UUID, c *collected) bool { return c.daemonNo == daemonNo })
}

func (c *collected) join(m *pb.JobSnapshot) {
	c.bytes += proto.Size(m)
	switch {
	case m.GetPartIndex() != c.next:
		c.broken = "a part is missing"
	case c.bytes > maxSnapshotBytes:
		c.broken = "it is too large"
	case c.joined != nil && !proto.Equal(c.joined.GetCursor(), m.GetCursor()):
		c.broken = "its parts have different cursors"
	case c.joined != nil && c.joined.GetStateEpoch() != m.GetStateEpoch():
		c.broken = "its parts are of different databases"
	}
	c.next++
	if c.joined == nil {
		c.joined = proto.CloneOf(m)
		return
	}
	if c.broken == "" {
		c.joined.Events = append(c.joined.Events, m.GetEvents()...)
		c.joined.Commands = append(c.joined.Commands, m.GetCommands()...)
		c.joined.Evidence = append(c.joined.Evidence, m.GetEvidence()...)
		c.joined.LastPart = m.GetLastPart()
	}
	if m.GetError() != nil {
		c.joined.Error = m.GetError()
	}
}

// Snapshot takes one part of an answer to RequestJobSnapshot. With the last one, the whole is checked (archive 4.4),
// its events are applied and the job is decided again, in one transaction. A part of an answer that nobody waits for is
// dropped. Stale: the link no longer owns its daemon.
func (e *Engine) Snapshot(ctx context.Context, link archive.Link, m *pb.JobSnapshot) error {
	// Asked before the part is kept: what nobody waits for takes no memory.
	var wanted bool
	err := e.o.Store.View(ctx, func(tx store.Reader) (err error) {
		_, wanted, err = awaited(tx, link, m)
		return err
	})
	if err != nil || !wanted {
		return err
	}
	c := e.parts.add(link.Daemon.No, m)
	if c == nil {
		return nil
	}
	return e.update(ctx, "job_snapshot", func(tx *store.Tx) error {
		if err := e.o.Daemons.Fence(tx, link); err != nil {
			return err
		}
		row, wanted, err := awaited(tx, link, m)
		if err != nil || !wanted {
			return err
		}
		return e.ofCommand(tx, row, func(jt *jobTx) error { return jt.snapshot(link, row, c) })
	})
}

// awaited finds the request that the part answers, if the daemon was asked and the answer is still to come.
func awaited(tx store.Reader, link archive.Link, m *pb.JobSnapshot) (row command.Row, wanted bool, err error) {
	row, err = command.ByID(tx, idOf(m.GetCommandId()))
	if fault.Is(err, fault.NotFound) {
		return row, false, nil
	}
	return row, err == nil && row.Kind == archive.RequestJobSnapshot && row.Daemon.No == link.Daemon.No &&
		(row.State == command.Accepted || row.State.Unanswered()), err
}

// snapshot judges a whole answer.
func (jt *jobTx) snapshot(link archive.Link, request command.Row, c *collected) error {
	p := jt.at(link.Daemon.No)
	role := p.Role
	snap := decide.Snapshot{Epoch: idOf(c.joined.GetStateEpoch()), Complete: c.broken == "" && c.joined.GetLastPart(),
		Events: c.joined.GetEvents(), Commands: c.joined.GetCommands(), Evidence: c.joined.GetEvidence(),
		Failed: c.joined.GetError().GetCode()}
	k, err := cursorOf(c.joined.GetCursor())
	if err != nil {
		return err
	}
	if k != nil {
		snap.Cursor = *k
	}
	known, err := jt.known(link)
	if err != nil {
		return err
	}
	if err := jt.readRecord(); err != nil {
		return err
	}
	checked := decide.ValidateSnapshot(&jt.view, role, snap, known)
	if c.broken != "" {
		checked.Defect = c.broken
	}
	detail := map[string]any{"events": len(snap.Events), "new_events": len(checked.Events), "committed": checked.Committed}
	if checked.Defect != "" {
		detail["defect"] = checked.Defect
	}
	if j := c.joined.GetJournalSummary(); j != nil {
		raw, err := protojson.Marshal(j)
		if err != nil {
			return err
		}
		detail["journal"] = json.RawMessage(raw)
	}
	if err := jt.entry(EntrySnapshot, p.DaemonNo, request.No, detail); err != nil {
		return err
	}
	if checked.Defect != "" {
		in := decide.Input{Job: &jt.view, Role: role, K: k, Snapshot: request.ID}
		out := decide.SnapshotFailed(in, checked)
		return jt.apply(out, cause{what: "a snapshot is invalid: " + checked.Defect})
	}
	for _, ev := range checked.Events {
		if err := jt.happened(jt.part(role), ev); err != nil {
			return err
		}
		jt.tx.AfterCommit(func() { jt.e.o.Observer.Accepted(ev.GetKind()) })
	}
	if seen := checked.CommitSeen; seen != nil {
		if err := jt.advance(*seen, cause{what: "a snapshot shows the commit flag"}); err != nil {
			return err
		}
	}
	return jt.reconciled(decide.Input{Job: &jt.view, Role: role, K: k, Snapshot: request.ID}, "a snapshot was applied")
}

// known is what control holds of the job beside a snapshot.
func (jt *jobTx) known(link archive.Link) (decide.Known, error) {
	out := decide.Known{Epoch: link.Epoch, Evidence: map[pb.JobStep]*pb.StepEvidence{}}
	rows, err := selectEvents(jt.rtx, jt.row.No, 0)
	if err != nil {
		return out, err
	}
	for _, r := range rows {
		if p := jt.at(r.DaemonNo); p != nil {
			out.Events = append(out.Events, decide.Stored{Role: p.Role, Message: r.Message})
		}
	}
	proofs, err := jt.proofs()
	for step, p := range proofs {
		out.Evidence[step] = p.Message
	}
	return out, err
}
