package policy

import (
	"context"
	"maps"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/copies"
)

// verifyAgain is how long a destination has to read a copy back before it is asked again.
const verifyAgain = 6 * time.Hour

// isUnverified reports a copy that no job has made and nothing has read back, such as one by rsync or from an earlier server.
func isUnverified(x *copies.Copy) bool {
	return x != nil && x.ReadAt.IsZero() && x.Sound()
}

// verifyAdopted has the destination of a backup read such copies back, since the backup is not safe before that.
func (s *Service) verifyAdopted(ctx context.Context, w *world, p *Policy, plan Plan) error {
	if p.Rule.Backup == nil {
		return nil
	}
	j := w.judge(p, plan)
	if !j.target.Online || j.target.Away.Disk {
		return nil
	}
	maps.DeleteFunc(s.verifying, func(_ spot, askedAt time.Time) bool { return w.now.Sub(askedAt).Abs() > verifyAgain })
	var ids []string
	for _, c := range j.copied() {
		x := c.At(j.target.No)
		if isUnverified(x) && s.verifying[spotOf(x)].IsZero() && !j.isBeingFilled(j.target.No) {
			s.verifying[spotOf(x)] = w.now
			ids = append(ids, x.ResourceID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return s.o.Copies.Verify(ctx, archive.DaemonRef{No: j.target.No, ID: j.target.ID}, ids)
}
