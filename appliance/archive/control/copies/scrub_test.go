package copies

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

func TestSourcesAreScrubbedBeforeTheirProofExpires(t *testing.T) {
	r := newRig(t)
	ack, err := r.Reports(t.Context(), r.links[0], &pb.CopyReports{Sequence: 1})
	if err != nil || ack.GetScrubAge().AsDuration() != 81*day {
		t.Errorf("daemons are told %v: %v", ack, err)
	}
	const policy, disabled = 1, 2
	cases := []struct {
		name           string
		sent, scrubbed int // days ago; 0: never
		keptBy         int
		single, coming bool
		edited         bool
		want           bool
	}{
		{name: "carried long ago", sent: 82, want: true},
		{name: "carried lately", sent: 80, keptBy: policy},
		{name: "its daemon scrubs it by itself", sent: 200, scrubbed: 30},
		{name: "its daemon has lost the record", sent: 200, scrubbed: 83, want: true},
		{name: "edited since its daemon scrubbed it", scrubbed: 30, edited: true, keptBy: policy},
		{name: "edited, and its daemon has lost the record", scrubbed: 83, edited: true, keptBy: policy, want: true},
		{name: "counted by a policy", keptBy: policy, want: true},
		{name: "about to be copied", keptBy: policy, single: true},
		{name: "still downloading", keptBy: policy, coming: true},
		{name: "its policy is disabled", keptBy: disabled},
		{name: "nobody relies on it"},
	}
	r.hold(len(cases))
	r.secondGoesOffline()
	ago := func(days int) time.Time { return time.Now().Add(-time.Duration(days) * day) }
	run := func(query string, args ...any) {
		t.Helper()
		r.write(func(tx *store.Tx) error { return tx.Do(query, args...) })
	}
	for _, no := range []int{policy, disabled} {
		run(`INSERT INTO archive_batches (batch_no, id, operation, title, state, hours, wish, created_by, created_at)
			VALUES (?, randomblob(16), 'policy', '', 'started', '', '{}', '', 1)`, no)
		run(`INSERT INTO archive_policies (batch_no, name, rule, revision, enabled, updated_at) VALUES (?1, ?1, '{}', 1, ?2, 1)`, no, no == policy)
	}
	for n, c := range cases {
		ref := r.ref(0, n)
		if c.sent > 0 {
			r.write(func(tx *store.Tx) error {
				return putSent(tx, place{1, ref.ResourceId}, reading{key: KeyOf(ref.Identity), at: ago(c.sent), bytes: 100})
			})
		}
		if c.scrubbed > 0 {
			at := timestamppb.New(ago(c.scrubbed))
			r.report(&pb.CopyReport{Resource: ref, ReadAt: at, EndedAt: at})
		}
		if c.edited {
			r.write(func(tx *store.Tx) error { return endReadings(tx, place{1, ref.ResourceId}, time.Now()) })
		}
		if c.keptBy > 0 {
			run(`INSERT INTO archive_policy_content (batch_no, content, resource_id, dropped) VALUES (?, ?, ?, 0)`, c.keptBy, KeyOf(ref.Identity), ref.ResourceId)
		}
		if c.single {
			run(`UPDATE daemon_resources SET absent = 1 WHERE daemon_no = 2 AND resource_id = ?`, ref.ResourceId)
		}
		if c.coming {
			b, _ := archive.Stored(&pb.ResourceSummary{Resource: ref, SelectedBytes: 100, CompletedSelectedBytes: 50, ContentRootId: "r"})
			run(`UPDATE daemon_resources SET summary = ? WHERE daemon_no = 1 AND resource_id = ?`, b, ref.ResourceId)
		}
	}
	for _, want := range []int{4, 0} {
		if n, err := r.OrderOverdue(t.Context()); n != want || err != nil {
			t.Errorf("ordered %d, want %d: %v", n, want, err)
		}
	}
	r.write(func(tx *store.Tx) error {
		for n, c := range cases {
			ordered, err := store.Column[int](tx, `SELECT 1 FROM archive_copies WHERE resource_id = ? AND ordered_at IS NOT NULL`, r.ref(0, n).ResourceId)
			if err != nil || len(ordered) == 1 != c.want {
				t.Errorf("%s: ordered %v, %v", c.name, ordered, err)
			}
		}
		return nil
	})
}
