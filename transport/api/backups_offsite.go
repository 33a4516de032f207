package api

import (
	"cmp"

	"signalbox/appliance/kit/optional"
	"signalbox/appliance/ops/backup/offsite"
	"signalbox/transport/api/shape"
)

func (a *API) verifyOffsiteBackup(c *call) (shape.Drill, error) {
	return a.drill(c, a.Offsite.Verify)
}

func (a *API) takeOver(c *call) (shape.TakeOver, error) {
	from, err := a.TakeOver(c.Context(), func(from offsite.Owner) error {
		facts := map[string]any{"from_host": from.Host, "from_id": from.ID}
		return a.appendAudit(c.Context(), c, "backup.taken_over", "database", "signalbox", facts)
	})
	return shape.TakeOver{FromHost: from.Host}, err
}

func (a *API) useReplica(c *call, in shape.UseReplica) (shape.ReplicaUse, error) {
	return shape.ReplicaUse{Granted: a.UseReplica(c.Context(), in.Generation)}, nil
}

func offsiteStatusOf(s offsite.Status) *shape.OffsiteStatus {
	if s.Location == "" {
		return nil
	}
	return &shape.OffsiteStatus{LastAt: instant(s.Last), TestedAt: instant(s.Tested), Pending: s.Pending, Stopped: s.Stopped,
		Problem: optional.Of(s.Trouble)}
}

func offsiteBackupsOf(s offsite.Status) *shape.OffsiteBackups {
	if s.Location == "" {
		return nil
	}
	return &shape.OffsiteBackups{Location: s.Location, Status: *offsiteStatusOf(s), Items: each(s.Backups, func(b *offsite.Backup) shape.OffsiteBackup {
		return shape.OffsiteBackup{ID: b.ID, Name: cmp.Or(b.Name, b.ID), SizeBytes: b.Size, CreatedAt: instant(b.At), Scheduled: b.Epoch != "",
			Damaged: b.Problem != "", Foreign: b.Foreign, Abandoned: b.Abandoned}
	})}
}
