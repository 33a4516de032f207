package services

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/appliancetest/testkit"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
	"signalbox/store/storetest"
)

func TestUpgradeMarksFoldersOfBusyFiles(t *testing.T) {
	t.Parallel()
	isBusy := map[string]bool{"busy: it keeps changing": true, "it has only special files, such as busy: x": false, "": false}
	old := storetest.Open(t, storetest.AtSchema7(t))
	testkit.NoError(t, old.Update(t.Context(), "fill", func(tx *store.Tx) error {
		_, err := tx.Exec(`INSERT INTO daemons (id, name, role, software, major, minor, negotiated_minor, limits, generation, generation_used,
			instance_id, state_epoch, epoch_since, first_epoch, online, registered_at, last_seen_at, created_at)
			VALUES (?1, 'desk', 3, '', 2, 0, 0, x'', 1, 1, ?1, ?1, 1, ?1, 0, 1, 1, 1)`, make([]byte, 16))
		for problem := range isBusy {
			summary := testkit.Must(proto.Marshal(&pb.ResourceSummary{Problem: problem, Category: "\x00", UncarriedCount: 200}))
			if err == nil {
				_, err = tx.Exec(`INSERT INTO daemon_resources (daemon_no, resource_id, name, summary, revision, first_query, seen_at)
					VALUES (1, ?, 'logs', ?, 1, 1, 1)`, problem, summary)
			}
		}
		return err
	}))
	testkit.NoError(t, storetest.Reopen(t, old).View(t.Context(), func(tx store.Reader) error {
		for problem, want := range isBusy {
			var stored []byte
			if err := tx.QueryRow(`SELECT summary FROM daemon_resources WHERE resource_id = ?`, problem).Scan(&stored); err != nil {
				return err
			}
			var got pb.ResourceSummary
			if err := proto.Unmarshal(stored, &got); err != nil || got.AllBusy != want || got.Problem != problem || got.UncarriedCount != 200 {
				t.Errorf("%q: %v, %v", problem, &got, err)
			}
		}
		return nil
	}))
}
