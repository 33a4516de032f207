package backups

import (
	"cmp"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/archive/snapshot/history"
	"signalbox/appliance/archive/snapshot/retention"
	"signalbox/appliance/kit/date"
)

func (c *call) recorded() retention.Rule { return retention.Read(c.root, snapshot.Dir(c.q.GetName())) }

// recordRetention lets the destination alone expire. Without a rule, only a backup that has no snapshot yet begins to thin out.
func (c *call) recordRetention(wanted *pb.Retention) error {
	keep := retention.Of(wanted)
	if wanted == nil {
		if names, err := snapshot.NewReader(c.root, c.q.GetName()).Names(); err != nil || len(names) > 0 {
			return err
		}
		keep.Thin = true
	}
	if err := keep.Write(c.root, snapshot.Dir(c.q.GetName())); beneath.CodeOf(err) != beneath.NoSpace {
		return err
	}
	return nil
}

func (c *call) expire(q *pb.ExpireSnapshots) (*pb.BackupResponse, error) {
	done := &snapshot.Expired{Held: "the clock of its machine is in doubt"}
	r, err := c.write(func(b *snapshot.Backup) (_ *pb.BackupReport, err error) {
		if date.Doubted(c.o.Clock) {
			return nil, nil
		}
		now := date.Cutoff(c.o.Clock, 0) // records may have been dated by an estimate
		b.Now = func() time.Time { return now }
		keep := cmp.Or(q.GetRetention(), new(c.recorded()).Message())
		done, err = b.Expire(c.ctx, snapshot.ExpireOptions{Keep: retention.Of(keep), DryRun: q.GetDryRun()})
		return nil, err
	})
	if err == nil {
		r.Kept.Expired = history.ExpiryReport(done)
	}
	return r, err
}

func (c *call) describeHistory() *pb.HistoryReport {
	return &pb.HistoryReport{Bytes: history.Size(c.root, c.q.GetName()), Retention: new(c.recorded()).Message()}
}
