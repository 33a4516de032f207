package job

import (
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// Seeders are the names, by number, of the daemons that last listed a torrent as running in their client or as handed to a watch
// directory. A daemon with neither lists it as seeding too, once it was started there.
func Seeders(tx store.Reader, resourceID string) (map[int64]string, error) {
	seeders := map[int64]string{}
	return seeders, store.Each(tx, func(row *store.Row) error {
		var (
			no      int64
			name    string
			summary *pb.ResourceSummary
		)
		err := row.Scan(&no, &name, archive.Column(&summary))
		if archive.Runs(summary.GetBackendState()) {
			seeders[no] = name
		}
		return err
	}, `SELECT d.daemon_no, d.name, r.summary FROM daemons d CROSS JOIN daemon_resources r ON r.daemon_no = d.daemon_no AND r.resource_id = ?
		WHERE d.forgotten_at IS NULL AND r.absent = 0
		AND EXISTS (SELECT 1 FROM daemon_capabilities c WHERE c.daemon_no = d.daemon_no AND c.name IN (?, ?))`,
		resourceID, archive.CapAddVerified, archive.CapStartsWhole)
}
