package daemon

import (
	"context"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/frame"
	"signalbox/store"
)

// command decides about one command in one transaction and answers after its COMMIT (archive 2.6).
func (d *Daemon) command(ctx context.Context, s *session, f *frame.Frame) error {
	c := f.Envelope.GetCommand()
	job, _ := uuid.Parse(c.GetJobId()) // uuid.Nil for commands without a job, and for those the checks refused
	if err := d.at(Received, job); err != nil {
		return err
	}
	facts := Facts{Machine: d.machine, Refusal: f.Refusal, Partial: f.Partial, OpenQueries: s.openQueries()}
	facts.Machine.MaxJobs = min(facts.Machine.MaxJobs, int(s.limits.GetMaxActiveCursors()))
	facts.Route.Refusal = d.routeRefusal(c)
	payload, digest := frame.PayloadIdentity(c)
	facts.Digest = digest
	var out Outcome
	var ack *pb.CommandAck
	err := d.update(ctx, "daemon.command", func(tx *store.Tx) (err error) {
		if err = readFacts(tx, c, job, &facts); err != nil {
			return err
		}
		out = Decide(c, facts)
		if out.Store {
			if err = insertCommand(tx, StoredCommand{ID: uuid.MustParse(c.GetCommandId()), JobID: job, Payload: payload, Digest: digest,
				Unreadable: f.Partial, Status: out.Status, Error: out.Error, DecidedAt: tx.Now()}); err != nil {
				return err
			}
		}
		if err = apply(tx, out); err != nil {
			return err
		}
		if out.Scrub != nil && d.o.Scrubs != nil {
			if err = d.o.Scrubs.Order(tx, out.Scrub); err != nil {
				return err
			}
		}
		ack, err = answer(tx, c, job, facts, out)
		return err
	})
	if err != nil {
		return err
	}
	if err := d.at(Stored, job); err != nil {
		return err
	}
	if out.Interrupt {
		interrupt(d, d.runners, job)
	}
	d.watchQuiet(job, out)
	sent := s.send(ctx, &pb.Envelope{Payload: &pb.Envelope_CommandAck{CommandAck: ack}}, Urgent, f.Envelope.GetEnvelopeId())
	if err := d.at(Answered, job); err != nil {
		return err
	}
	d.effects(s, c, job, out)
	return sent
}

// readFacts reads what a decision about the command looks at.
func readFacts(tx store.Reader, c *pb.Command, job uuid.UUID, f *Facts) error {
	id, err := uuid.Parse(c.GetCommandId())
	if err != nil {
		return err
	}
	known, ok, err := selectCommand(tx, id)
	if err != nil {
		return err
	}
	if ok {
		f.Known = &known
	}
	lease, ok, err := selectLease(tx, id)
	if err != nil {
		return err
	}
	f.Retired = ok && lease.State == pb.LeaseState_LEASE_STATE_RETIRED
	if job != uuid.Nil {
		if f.Job, err = jobFacts(tx, job); err != nil {
			return err
		}
		if err := readNamed(tx, c, f); err != nil {
			return err
		}
	}
	active, err := activeJobs(tx)
	if err != nil {
		return err
	}
	f.ActiveJobs = len(active)
	return readRouteFacts(tx, c, active, f)
}

// readNamed finds the leases that a ReconcileJob names.
func readNamed(tx store.Reader, c *pb.Command, f *Facts) error {
	f.Named = map[uuid.UUID]Lease{}
	for _, text := range c.GetReconcileJob().GetRetireCommandIds() {
		id, err := uuid.Parse(text)
		if err != nil {
			continue
		}
		l, ok, err := selectLease(tx, id)
		if err != nil {
			return err
		}
		if ok {
			f.Named[id] = l
		}
	}
	return nil
}

func readRouteFacts(tx store.Reader, c *pb.Command, active []JobRow, f *Facts) error {
	text, side := routeOf(c)
	id, err := uuid.Parse(text)
	if err != nil {
		return nil
	}
	row, ok, err := selectRoute(tx, id, side)
	if err != nil {
		return err
	}
	if ok {
		f.Route.Row = &row
	}
	for _, j := range active {
		if j.Definition.GetRouteId() == text {
			f.Route.ActiveJobs++
		}
	}
	return nil
}

// apply writes what the decision changes.
func apply(tx *store.Tx, o Outcome) error {
	if o.NewJob != nil {
		if err := InsertJob(tx, *o.NewJob); err != nil {
			return err
		}
	}
	if o.Job != nil {
		if err := dropEvents(tx, o); err != nil {
			return err
		}
		if o.Job.Ended && o.Job.EndedAt.IsZero() {
			o.Job.EndedAt = tx.Now()
		}
		if err := updateJob(tx, *o.Job); err != nil {
			return err
		}
	}
	for _, l := range o.Leases {
		if err := putLease(tx, l); err != nil {
			return err
		}
	}
	if o.AckAll {
		if _, err := markAcked(tx, o.Job.ID, o.Job.Sequence); err != nil {
			return err
		}
	}
	if o.Route != nil {
		return addRouteUpdate(tx, o.Route, o.Route.State, nil, nil)
	}
	return nil
}

// dropEvents removes what a ReconcileJob gives up. Control may hold an event through its cursor whose confirmation was lost:
// none of the job may be missing in a later snapshot (archive 2.9), which begins above the highest one removed.
func dropEvents(tx *store.Tx, o Outcome) error {
	if o.DropAbove != nil {
		if err := dropEventsAbove(tx, o.Job.ID, *o.DropAbove); err != nil {
			return err
		}
	}
	if o.DropOutbox {
		highest, err := dropOutbox(tx, o.Job.ID)
		if err != nil {
			return err
		}
		o.Job.TrimmedThrough = max(o.Job.TrimmedThrough, highest)
	}
	return nil
}

// answer builds the acknowledgement. Its cursor is that after the decision.
func answer(tx store.Reader, c *pb.Command, job uuid.UUID, f Facts, o Outcome) (*pb.CommandAck, error) {
	ack := &pb.CommandAck{CommandId: c.GetCommandId(), Status: o.Status, StoredStatus: o.Stored, Error: o.Error,
		DecidedAt: timestamppb.New(tx.Now()), PayloadSha256: f.Digest}
	if f.Known != nil {
		ack.DecidedAt, ack.PayloadSha256 = timestamppb.New(f.Known.DecidedAt), f.Known.Digest
	}
	row, ok, err := selectJob(tx, job)
	if err != nil || !ok {
		return ack, err
	}
	ack.Cursor, err = cursorOf(tx, row)
	return ack, err
}

// effects does what an accepted command starts in this process.
func (d *Daemon) effects(s *session, c *pb.Command, job uuid.UUID, o Outcome) {
	switch o.Status {
	case pb.AckStatus_ACK_STATUS_CONFLICT:
		d.tell(Notice{What: WhatConflict, Job: job, Code: o.Error.GetCode()})
		return
	case pb.AckStatus_ACK_STATUS_REJECTED:
		d.tell(Notice{What: WhatCommand, Job: job, Code: o.Error.GetCode()})
		return
	case pb.AckStatus_ACK_STATUS_DUPLICATE:
		// An answer belongs to the connection that asked: one that was lost with another connection is given again.
		if o.Stored == pb.AckStatus_ACK_STATUS_ACCEPTED {
			s.answerQuery(c)
		}
		return
	}
	for _, l := range o.Leases {
		if l.State != pb.LeaseState_LEASE_STATE_OPEN {
			d.forget(l.CommandID)
		}
	}
	switch archive.KindOf(c) {
	case archive.ExecuteStep, archive.CancelJob:
		d.confirm(uuid.MustParse(c.GetCommandId()), s)
		s.allow(job)
	case archive.InventoryQuery, archive.RequestJobSnapshot:
		s.answerQuery(c)
	}
	if o.Work {
		d.kick(job)
	}
	if o.Route != nil {
		d.probe(o.Route.key())
		d.hub.Wake(o.Route.key())
		d.outboxChanged()
	}
}

// watchQuiet keeps a job quiet for a while after a stale refusal, so that control's next precondition can match (archive 2.6).
func (d *Daemon) watchQuiet(job uuid.UUID, o Outcome) {
	if job == uuid.Nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.quiet, job)
	switch code := o.Error.GetCode(); {
	case o.Status != pb.AckStatus_ACK_STATUS_REJECTED:
	case code == pb.ErrorCode_ERROR_CODE_STALE_REVISION, code == pb.ErrorCode_ERROR_CODE_STALE_SEQUENCE:
		d.quiet[job] = d.o.Clock.Elapsed() + archive.QuietAfterStale
	}
}

// confirm notes that control has confirmed the lease over the connection (archive 3.5).
func (d *Daemon) confirm(lease uuid.UUID, s *session) {
	d.mu.Lock()
	d.confirmed[lease] = s
	d.mu.Unlock()
	d.hub.Wake(confirmKey(lease))
}

// confirmKey is the hub's key of a lease's confirmation.
type confirmKey uuid.UUID
