package daemon

import (
	"cmp"
	"slices"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/store"
)

// snapshotEvents bounds the events of a snapshot that are in memory; an outbox never comes near it (keptProgress).
const snapshotEvents = 50_000

// answerSnapshot sends the snapshot of a job in parts (archive 2.9).
func (s *session) answerSnapshot(c *pb.Command) error {
	job, err := uuid.Parse(c.GetJobId())
	if err != nil {
		return err
	}
	var whole *pb.JobSnapshot
	err = s.d.update(s.ctx, "daemon.snapshot", func(tx *store.Tx) (err error) {
		whole, err = s.d.takeSnapshot(tx, job, c.GetRequestJobSnapshot())
		return err
	})
	if err != nil {
		return err
	}
	whole.CommandId, whole.SnapshotId = c.GetCommandId(), uuid.NewString()
	parts, err := split(whole, s.limits)
	for i := 0; i < len(parts) && err == nil; i++ {
		err = s.send(s.ctx, &pb.Envelope{Payload: &pb.Envelope_JobSnapshot{JobSnapshot: parts[i]}}, Bulk, "")
	}
	return err
}

// takeSnapshot reads all that a snapshot tells. Its events are marked as sent: control may keep them.
func (d *Daemon) takeSnapshot(tx *store.Tx, job uuid.UUID, q *pb.RequestJobSnapshot) (*pb.JobSnapshot, error) {
	row, ok, err := selectJob(tx, job)
	if err != nil || !ok || row.Ended {
		return &pb.JobSnapshot{Error: valid.Detail(pb.ErrorCode_ERROR_CODE_NOT_FOUND, "the job is unknown here or has ended")}, err
	}
	m := &pb.JobSnapshot{StateEpoch: d.id.Epoch.String()}
	if m.Cursor, err = cursorOf(tx, row); err != nil {
		return nil, err
	}
	if m.Commands, err = commandRecords(tx, job); err != nil {
		return nil, err
	}
	if m.JournalSummary, err = journalSummary(tx, job); err != nil {
		return nil, err
	}
	if q.GetIncludeEvidence() {
		for _, p := range append(slices.Clone(archive.Plan(row.Definition.GetOperation())), archive.Planned{Step: pb.JobStep_JOB_STEP_RESTORE}) {
			e, err := stepEvidence(tx, job, p.Step)
			if err != nil {
				return nil, err
			}
			if e != nil {
				m.Evidence = append(m.Evidence, e)
			}
		}
	}
	events, err := selectEvents(tx, job, max(q.GetFromSequence(), row.TrimmedThrough+1), snapshotEvents)
	if err != nil {
		return nil, err
	}
	for _, e := range events {
		m.Events = append(m.Events, e.Event)
	}
	return m, markSent(tx, job, events)
}

// split cuts a snapshot into parts that stay within the limits (archive 5.2).
func split(whole *pb.JobSnapshot, limits *pb.Limits) (parts []*pb.JobSnapshot, err error) {
	var p *pb.JobSnapshot
	size, count := 0, 0
	begin := func() {
		p = &pb.JobSnapshot{CommandId: whole.CommandId, SnapshotId: whole.SnapshotId, PartIndex: uint32(len(parts)), Cursor: whole.Cursor,
			StateEpoch: whole.StateEpoch}
		parts = append(parts, p)
		size, count = 0, 0
	}
	begin()
	p.JournalSummary, p.Error = whole.JournalSummary, whole.Error
	head, err := jsonSize(p)
	fit := func(m proto.Message) {
		n, bad := jsonSize(m)
		if count > 0 && (head+size+n > room(limits) || count >= int(limits.GetMaxChunkEntries())) {
			begin()
		}
		size, count, err = size+n, count+1, cmp.Or(err, bad)
	}
	for _, c := range whole.Commands {
		fit(c)
		p.Commands = append(p.Commands, c)
	}
	for _, e := range whole.Evidence {
		fit(e)
		p.Evidence = append(p.Evidence, e)
	}
	for _, e := range whole.Events {
		fit(e)
		p.Events = append(p.Events, e)
	}
	p.LastPart = true
	return parts, err
}
