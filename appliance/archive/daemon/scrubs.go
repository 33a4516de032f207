package daemon

import (
	"context"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// Scrubs reads copies back between jobs (archive 11).
type Scrubs interface {
	// Run scrubs until ctx ends.
	Run(ctx context.Context)
	// Order takes an accepted command, in its transaction.
	Order(tx *store.Tx, c *pb.ScrubCopies) error
	// GiveWay stops scrubs until done is called.
	GiveWay() (done func())
	// Leave keeps scrubs off one resource until done is called: whoever hashes it would wait for their slow reading.
	Leave(resourceID string) (done func())
	// Report tells of every copy, and then of each change, until ctx ends or tell fails. tell returns when control has stored
	// the reports.
	Report(ctx context.Context, client string, tell func(*pb.CopyReports) (*pb.CopyReportsAck, error)) error
}

// giveWay has scrubs rest while a step is at work. A purge reads nothing, and may wait for days.
func (d *Daemon) giveWay(step pb.JobStep) (done func()) {
	if d.o.Scrubs == nil || step == pb.JobStep_JOB_STEP_PURGE {
		return func() {}
	}
	return d.o.Scrubs.GiveWay()
}

// Refreshing returns the resources in which a job may have exchanged files that it may still put back.
func Refreshing(tx store.Reader) (ids []string, err error) {
	jobs, err := activeJobs(tx)
	for _, j := range jobs {
		if r := j.Definition.GetTree().GetRefresh(); r != nil && j.Role == pb.ParticipantRole_PARTICIPANT_ROLE_TARGET && j.CommitEvidenceSHA256 == "" {
			ids = append(ids, r.GetResourceId())
		}
	}
	return ids, err
}

// reportCopies sends one message of reports at a time, and again until it is acknowledged.
func (s *session) reportCopies() error {
	var sequence uint64
	return s.d.o.Scrubs.Report(s.ctx, s.d.machine.ClientID, func(m *pb.CopyReports) (*pb.CopyReportsAck, error) {
		sequence++
		m.Sequence = sequence
		for {
			if err := s.send(s.ctx, &pb.Envelope{Payload: &pb.Envelope_CopyReports{CopyReports: m}}, Bulk, ""); err != nil {
				return nil, err
			}
			if ack, err := s.awaitReportsAck(sequence, s.retry); ack != nil || err != nil {
				return ack, err
			}
		}
	})
}

func (s *session) awaitReportsAck(sequence uint64, patience time.Duration) (*pb.CopyReportsAck, error) {
	timer := s.d.o.Clock.NewTimer(patience)
	defer timer.Stop()
	for {
		select {
		case ack := <-s.reportsAcks:
			if ack.GetSequence() == sequence {
				return ack, nil
			}
		case <-timer.C():
			return nil, nil
		case <-s.ctx.Done():
			return nil, context.Cause(s.ctx)
		}
	}
}

// reportsAck passes an acknowledgement on. One that finds no room is made up for by the repetition of its reports.
func (s *session) reportsAck(ack *pb.CopyReportsAck) {
	select {
	case s.reportsAcks <- ack:
	default:
	}
}
