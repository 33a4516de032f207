package backups

import (
	"errors"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/archive/snapshot"
)

// partOf keeps to the daemon's own rate too.
func (c *call) partOf(q *pb.ScrubPart) snapshot.Part {
	limit := copyfile.All(c.o.ReadLimit, copyfile.NewBucket(c.o.Clock, int64(q.GetBytesPerSecond())))
	return snapshot.Part{From: uint16(q.GetFrom()), To: uint16(q.GetTo()), Wait: limit.Wait}
}

func (c *call) scrub(q *pb.ScrubBackup) (*pb.BackupResponse, error) {
	part := c.partOf(q.GetPart())
	report := func(d *snapshot.Damage, err error) (*pb.BackupReport, error) {
		if d != nil && part.From > 0 && errors.Is(err, snapshot.ErrDamaged) { // the first part has counted the records
			err = nil
		}
		return damageReport(d, err)
	}
	if q.GetRepair() {
		return c.write(func(b *snapshot.Backup) (*pb.BackupReport, error) {
			part.Wait = nil // runs wait for a repair
			var origins []snapshot.Origin
			for _, o := range q.GetOrigins() {
				if from, _, err := c.dial(o); err == nil { // the others may have all that is lost
					defer from.Close()
					origins = append(origins, from)
				}
			}
			return report(b.Scrub(c.ctx, part, origins...))
		})
	}
	r := snapshot.NewReader(c.root, c.q.GetName())
	defer r.Close()
	records, unreadable := r.Records()
	if unreadable != nil && !errors.Is(unreadable, snapshot.ErrDamaged) {
		return nil, unreadable
	}
	damage, err := r.Verify(c.ctx, part, records)
	if err != nil {
		return nil, err
	}
	found, err := report(damage, unreadable)
	return &pb.BackupResponse{Report: found}, err
}
