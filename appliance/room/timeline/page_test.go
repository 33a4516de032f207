package timeline_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
)

// Random posts and marks, compared with a plain list of what is unread.
func TestAReplyIsUnreadUntilItsThreadIsRead(t *testing.T) {
	r := newRig(t, timeline.Options{})
	ada, ben := r.person("Ada"), r.person("Ben")
	in := r.room("channel_public", ada, ben)
	random := rand.New(rand.NewPCG(1, 2))
	roots := []uuid.UUID{r.say(in, ada, "first").Item.ID}
	var unread []room.Item
	for step := range 300 {
		root := roots[max(0, len(roots)-1-random.IntN(4))]
		sender := []room.Actor{ada, ben, ben}[random.IntN(3)]
		draft := timeline.Draft{Actor: sender, RoomID: in.ID, Body: "text"}
		if random.IntN(5) > 0 {
			draft.ThreadID = root.String()
		}
		posted := r.post(draft).Item
		if draft.ThreadID == "" {
			roots = append(roots, posted.ID)
		}
		if sender.No == ben.No {
			unread = append(unread, posted)
		}

		seen := []timeline.Seen{{Folded: true}, {Thread: root}}[random.IntN(2)]
		if step%40 == 0 {
			seen = timeline.Seen{}
		}
		seen.Position = posted.Position + 2 - random.Int64N(8)
		selected := func(it room.Item) bool {
			if seen.Thread != uuid.Nil {
				return it.ID == root || it.ThreadID == root
			}
			return !seen.Folded || it.ThreadNo == 0
		}
		testkit.NoError(t, r.log.MarkRead(ctx, ada.No, in.No, seen))
		unread = slices.DeleteFunc(unread, func(it room.Item) bool { return selected(it) && it.Position <= seen.Position })
		count := testkit.Must(r.log.Unread(ctx, ada))[0].Count
		if count != len(unread) {
			t.Fatalf("step %d: %d unread, want %d", step, count, len(unread))
		}
		missing := map[uuid.UUID]int{}
		for _, it := range unread {
			missing[it.ThreadID]++
		}
		for _, thread := range testkit.Must(r.log.Page(ctx, in.No, timeline.Range{Folded: true, ReaderNo: ada.No})).Waiting {
			missing[thread.ID] -= thread.Unread
		}
		for id, n := range missing {
			if id != uuid.Nil && n != 0 {
				t.Fatalf("step %d: the count of a waiting thread is off by %d", step, n)
			}
		}

		span := timeline.Range{Thread: seen.Thread, Folded: seen.Folded, Forward: step%2 == 0, From: max(1, seen.Position-5), Limit: 2}
		want := slices.DeleteFunc(r.items(in), func(it room.Item) bool {
			return !selected(it) || it.Position == span.From || it.Position > span.From != span.Forward
		})
		more := len(want) > span.Limit
		if more && span.Forward {
			want = want[:span.Limit]
		} else if more {
			want = want[len(want)-span.Limit:]
		}
		page := testkit.Must(r.log.Page(ctx, in.No, span))
		if page.More != more || !slices.EqualFunc(page.Items, want, func(a, b room.Item) bool { return a.ID == b.ID }) {
			t.Fatalf("step %d: %+v selects %+v", step, span, page)
		}
	}
	err := r.log.MarkRead(ctx, r.person("Eve").No, in.No, timeline.Seen{Thread: roots[0], Position: 1})
	if !fault.Is(err, fault.Forbidden) {
		t.Errorf("the mark of an outsider: %v", err)
	}
}
