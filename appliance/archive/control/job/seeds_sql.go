package job

import (
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// selectCopySeeds reports whether the torrent of an eviction was started at its target, or was last listed as seeding at any daemon but
// its source. The target is not asked, because a restore must work without it.
func selectCopySeeds(tx store.Reader, sourceNo int64, def *pb.JobDefinition) (bool, error) {
	const seeding = pb.BackendState_BACKEND_STATE_SEEDING
	seeds := def.GetEviction().GetTargetCommit().GetActivationState() == seeding
	err := store.Each(tx, func(row *store.Row) error {
		var stored []byte
		if err := row.Scan(&stored); err != nil {
			return err
		}
		summary, err := parse(stored, &pb.ResourceSummary{})
		seeds = seeds || summary.GetBackendState() == seeding
		return err
	}, `SELECT r.summary FROM daemons d CROSS JOIN daemon_resources r ON r.daemon_no = d.daemon_no AND r.resource_id = ?
		WHERE d.daemon_no <> ? AND d.forgotten_at IS NULL AND r.absent = 0`, def.GetSource().GetResourceId(), sourceNo)
	return seeds, err
}
