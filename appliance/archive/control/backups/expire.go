package backups

import (
	"cmp"
	"context"
	"fmt"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/snapshot/retention"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// History is what a destination has said about the files that it keeps beside the plain copy.
type History struct {
	Bytes     uint64 `json:"bytes"`
	Retention string `json:"retention"`
	KeepsAll  bool   `json:"keeps_all,omitempty"`
}

func historyOf(r *pb.HistoryReport) *History {
	keep := retention.Of(r.GetRetention())
	return &History{Bytes: r.GetBytes(), Retention: keep.String(), KeepsAll: keep.KeepsAllVersions()}
}

// retention keeps what any policy that writes the backup keeps. It is nil if all of them leave that to the destination.
func (b *Backup) retention(all []*Backup) *retention.Rule {
	keep := b.Policy.Retention
	orThin := func(r *retention.Rule) retention.Rule { return *cmp.Or(r, &retention.Rule{Thin: true}) }
	for _, other := range all {
		if theirs := other.Policy.Retention; other.writesWith(b) && (keep != nil || theirs != nil) {
			keep = new(orThin(keep).Or(orThin(theirs)))
		}
	}
	return keep
}

// expire runs once a day.
func (r *run) expire(ctx context.Context) error {
	keep := r.retention(r.all)
	keepsAll := keep != nil && keep.KeepsAllVersions() || keep == nil && r.History != nil && r.History.KeepsAll
	if keepsAll || r.after(r.ExpiredAt, day).After(r.o.Clock.Now()) || !r.o.MayExpire() {
		return nil
	}
	q := &pb.ExpireSnapshots{Retention: keep.Message()} // a full destination may have been unable to record it
	_, err := r.write(ctx, &pb.BackupRequest{Operation: &pb.BackupRequest_Expire{Expire: q}}, func(p *Progress, _ *pb.BackupReport) {
		p.ExpiredAt = r.o.Clock.Now()
	})
	if detailOf(err).GetCode() == pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE { // a scrub repairs the history, or names what is lost
		return r.update(ctx, r.Backup, func(_ *store.Tx, p *Progress) error {
			p.ExpiredAt, p.ScrubWanted = r.o.Clock.Now(), p.Findings[versionLost].Count == 0
			return nil
		})
	}
	return err
}

// historyToFree ends the message about a full destination. It names the largest history there, which may be another backup's.
func (j *judge) historyToFree() string {
	var largest *Backup
	var size uint64
	for _, b := range j.all {
		if b.Destination() == j.Destination() && b.History != nil && b.History.Bytes > size {
			largest, size = b, b.History.Bytes
		}
	}
	if largest == nil {
		return ""
	}
	command := "signalbox snapshots prune " + human.ShellWord(largest.Source()) + " --from " + human.ShellWord(largest.Holder())
	if largest.Replicates { // its source is a root of backups, and no directory that prune knows
		command = largest.policyCommand("update")
	}
	return fmt.Sprintf("; the history of %s takes %s there, and `%s --keep-versions 7d --keep-deleted 7d` offers to free what is older than a week",
		largest.Source(), human.Size(size), command)
}
