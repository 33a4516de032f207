package copies

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// list has the first daemon list its first resource, in answer to a request of that time.
func (r *rig) list(asked time.Time, m *pb.ResourceSummary) {
	m.Resource, m.LogicalBytes, m.SelectedBytes, m.CompletedSelectedBytes, m.FileCount, m.ContentRootId = r.ref(0, 0), 100, 100, 100, 2, "r"
	r.write(func(tx *store.Tx) error {
		b, _ := archive.Stored(m)
		if err := tx.Do(`UPDATE daemon_resources SET summary = ?, seen_at = ? WHERE daemon_no = 1`, b, asked); err != nil {
			return err
		}
		return r.OnListed(tx, r.links[0].Daemon, asked, []*pb.ResourceSummary{m})
	})
}

func (r *rig) orders() (n int) {
	r.write(func(tx *store.Tx) error { return tx.QueryRow(`SELECT count(*) FROM daemon_commands`).Scan(&n) })
	return n
}

func TestWhatEndsAReading(t *testing.T) {
	read := time.Now().Add(-day)
	before, after := read.Add(-time.Second), read.Add(time.Second)
	for name, c := range map[string]struct {
		asked   time.Time
		summary *pb.ResourceSummary
		verdict Verdict
		since   Change
		orders  int
	}{
		"no read state":               {after, &pb.ResourceSummary{}, Safe, "", 0},
		"no record, written before":   {after, &pb.ResourceSummary{NewestMtime: timestamppb.New(before)}, Safe, "", 0},
		"no record, written after":    {after, &pb.ResourceSummary{NewestMtime: timestamppb.New(after)}, Unread, Changed, 1},
		"as read, by a clock ahead":   {after, &pb.ResourceSummary{ReadState: stateAsRead, NewestMtime: timestamppb.New(after)}, Safe, "", 0},
		"touched":                     {after, &pb.ResourceSummary{ReadState: stateTouched, ChangeId: 1}, Safe, Touched, 0},
		"changed":                     {after, &pb.ResourceSummary{ReadState: stateChanged, ChangeId: 1}, Unread, Changed, 0},
		"changed before the job read": {before, &pb.ResourceSummary{ReadState: stateChanged, ChangeId: 1}, Safe, "", 0},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.hold(1)
			r.read(0, KeyOf(r.ref(0, 0).Identity), read, 2, 100)
			r.list(c.asked, c.summary)
			r.list(c.asked, c.summary)
			if x := r.is(0, c.verdict).At(1); x.SinceRead != c.since || r.orders() != c.orders {
				t.Errorf("%d scrubs ordered: %+v", r.orders(), x)
			}
		})
	}
}

func TestAnEndedScrubIsNotRevivedByItsReport(t *testing.T) {
	r := newRig(t)
	r.hold(1)
	first := timestamppb.New(time.Now().Add(-day))
	r.report(&pb.CopyReport{Resource: r.ref(0, 0), ReadAt: first})
	r.list(time.Now(), &pb.ResourceSummary{NewestMtime: timestamppb.New(time.Now().Add(-time.Hour))})
	r.report(&pb.CopyReport{Resource: r.ref(0, 0), ReadAt: first, Scrubbing: true})
	r.is(0, Unread)
	r.report(&pb.CopyReport{Resource: r.ref(0, 0), ReadAt: timestamppb.Now()})
	r.is(0, Safe)
}

func TestAListingDoesNotOutliveTheScrubThatOvertookIt(t *testing.T) {
	r := newRig(t)
	r.hold(1)
	r.report(&pb.CopyReport{Resource: r.ref(0, 0), ReadAt: timestamppb.New(time.Now().Add(-time.Minute)), SettledChangeId: 7})
	r.list(time.Now(), &pb.ResourceSummary{ReadState: stateChanged, ChangeId: 7})
	r.is(0, Safe)
	r.list(time.Now(), &pb.ResourceSummary{ReadState: stateChanged, ChangeId: 9})
	r.is(0, Unread)
}
