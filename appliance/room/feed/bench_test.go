package feed_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/feed/feedtest"
	"signalbox/store"
)

// BenchmarkQueue queues items for receivers that are in two rooms, a commit each. The posts change rooms never, or after every
// one or two: those are the worst cases, in which every receiver's row is written for every post.
func BenchmarkQueue(b *testing.B) {
	for _, receivers := range []int{10, 1000} {
		for _, turn := range []struct {
			name  string
			posts int
		}{{"never", math.MaxInt}, {"1", 1}, {"2", 2}} {
			b.Run(fmt.Sprintf("receivers=%d/turn=%s", receivers, turn.name), func(b *testing.B) {
				r := newRig(b, feed.Options{})
				plaza, agents := crowd(r, receivers)
				rooms := []int64{plaza, r.room("attic", agents...)}
				for _, no := range agents {
					for _, cast := range r.casts {
						cast.Members = append(cast.Members, room.Member{Agent: room.Agent{No: no}})
					}
				}
				for n := 0; b.Loop(); n++ {
					it := r.item(rooms[n/turn.posts%2])
					r.update(func(tx *store.Tx) error {
						if err := feedtest.Store(tx, &it); err != nil {
							return err
						}
						return r.feed.Queue(tx, r.casts[it.RoomNo], it, feed.Audience{})
					})
				}
				b.ReportMetric(float64(b.N*receivers)/b.Elapsed().Seconds(), "events/s")
			})
		}
	}
}

// BenchmarkQueueAtTheCap queues for receivers that have all they may keep: each event in costs one out.
func BenchmarkQueueAtTheCap(b *testing.B) {
	const receivers = 200
	r := newRig(b, feed.Options{Retained: 100})
	plaza, _ := crowd(r, receivers)
	r.post(plaza, 200)
	for b.Loop() {
		r.post(plaza, 1)
	}
	b.ReportMetric(float64(b.N*receivers)/b.Elapsed().Seconds(), "events/s")
}

func crowd(r *rig, n int) (roomNo int64, agents []int64) {
	r.t.Helper()
	r.update(func(tx *store.Tx) error {
		for range n {
			no, err := insertAgent(tx, "agent-"+uuid.NewString())
			if err != nil {
				return err
			}
			agents = append(agents, no)
		}
		return nil
	})
	return r.room("plaza", agents...), agents
}

// BenchmarkResume reads the newest 200 of 2,000 events, as an agent that comes back does.
func BenchmarkResume(b *testing.B) {
	r := newRig(b, feed.Options{})
	plaza, agents := crowd(r, 1)
	r.post(plaza, 2000)
	for b.Loop() {
		rd := r.feed.NewReader(agents[0], func() {})
		o := r.open(rd, feed.Start{After: 1800})
		if p := r.next(rd, o.Cursor, 200); len(p.Events) != 200 {
			b.Fatal(len(p.Events))
		}
		rd.Close()
	}
}

// BenchmarkAppendFrame writes one event, as for each receiver of an item.
func BenchmarkAppendFrame(b *testing.B) {
	r := newRig(b, feed.Options{})
	plaza, agents := crowd(r, 1)
	r.post(plaza, 1)
	p := r.next(r.reader(agents[0]), 0, 1)
	buf := []byte(nil)
	b.ReportAllocs()
	for b.Loop() {
		buf = p.Events[0].AppendFrame(buf[:0], nil)
	}
}
