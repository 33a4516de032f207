package feed_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
	"signalbox/store"
	"signalbox/store/storetest"
)

// numbers are the sequences that wait for the agent.
func (r *rig) numbers(agentNo int64) []int64 {
	r.t.Helper()
	rd := r.feed.NewReader(agentNo, nil)
	defer rd.Close()
	return sequences(r.next(rd, 0, 1000).Events)
}

var errUndo = errors.New("undo")

// tryPost queues an item in a transaction that fails afterwards.
func (r *rig) tryPost(roomNo int64, a feed.Audience) error {
	it := r.item(roomNo)
	return r.db.Update(context.Background(), "test", func(tx *store.Tx) error {
		if err := r.append(tx, &it, a); err != nil {
			return err
		}
		return errUndo
	})
}

// A number that was noted in a transaction that failed is issued again: there is no hole, and no number twice.
func TestNumbersOfAFailedTransactionAreIssuedAgain(t *testing.T) {
	t.Parallel()
	r := newRig(t, feed.Options{})
	a, b := r.agent("a"), r.agent("b")
	plaza, den := r.room("plaza", a, b), r.room("den", b)
	r.post(plaza, 2)
	for range 2 {
		if err := r.tryPost(plaza, feed.Audience{}); !errors.Is(err, errUndo) {
			t.Fatal(err)
		}
		if err := r.tryPost(den, feed.Audience{Only: []int64{b}}); !errors.Is(err, errUndo) {
			t.Fatal(err)
		}
		r.post(den, 1) // has the item number that was rolled back
	}
	r.post(plaza, 1)
	if got := r.numbers(a); !slices.Equal(got, span(1, 3)) {
		t.Errorf("a has %v", got)
	}
	if got := r.numbers(b); !slices.Equal(got, span(1, 5)) {
		t.Errorf("b has %v", got)
	}
}

// Posts that fail and posts that do not, many in one commit.
func TestNumbersInACommitOfWhichSomeFail(t *testing.T) {
	t.Parallel()
	r := newRig(t, feed.Options{})
	agents := []int64{r.agent("a"), r.agent("b"), r.agent("c")}
	rooms := []int64{r.room("one", agents...), r.room("two", agents[1:]...), r.room("three", agents[:1]...)}
	const posters, each = 8, 60
	var wg sync.WaitGroup
	var mu sync.Mutex
	want := map[int64]int64{}
	for n := range posters {
		wg.Go(func() {
			for i := range each {
				in := (n + i) % len(rooms)
				mu.Lock()
				it := r.item(rooms[in])
				mu.Unlock()
				undo := (n*each+i)%3 == 0
				err := r.db.Update(ctx, "test", func(tx *store.Tx) error {
					if err := r.append(tx, &it, feed.Audience{}); err != nil {
						return err
					}
					if undo {
						return errUndo
					}
					return nil
				})
				if undo != (err != nil) {
					t.Errorf("undo %t: %v", undo, err)
				}
				if err == nil {
					mu.Lock()
					for _, no := range [][]int64{agents, agents[1:], agents[:1]}[in] {
						want[no]++
					}
					mu.Unlock()
				}
			}
		})
	}
	wg.Wait()
	for _, no := range agents {
		if got := r.numbers(no); !slices.Equal(got, span(1, want[no])) {
			t.Errorf("agent %d has %d numbers, want 1 to %d: %v", no, len(got), want[no], got)
		}
	}
}

// What the numbers that are known do not decide: who is a member, who listens to joins, who made the item.
func TestKnownNumbersKeepTheAudience(t *testing.T) {
	t.Parallel()
	r := newRig(t, feed.Options{})
	a, b, c := r.agent("a"), r.agent("b"), r.agent("c")
	plaza := r.room("plaza", a, b)
	r.post(plaza, 1)
	r.exec(`UPDATE room_members SET listening = 1 WHERE room_agent_no = ?`, b)
	join := r.item(plaza)
	join.Kind, join.SenderKind, join.SenderNo, join.Body = room.ItemJoin, room.KindAgent, c, ""
	r.join(plaza, c)
	r.queue(join, feed.Audience{})
	for no, want := range map[int64]bool{a: false, b: true} {
		q, found, err := r.feed.Find(ctx, no, r.lastItem())
		if err != nil || !found || q.Flag != want || q.Sequence != 2 {
			t.Errorf("agent %d: %+v %t %v", no, q, found, err)
		}
	}
	r.leave(plaza, a)
	own := r.item(plaza)
	own.SenderKind, own.SenderNo = room.KindAgent, b
	r.queue(own, feed.Audience{Flagged: map[int64]bool{c: true}})
	if got := r.numbers(a); len(got) != 0 {
		t.Errorf("who left has %v", got)
	}
	if got := r.numbers(b); !slices.Equal(got, span(1, 2)) {
		t.Errorf("who said it has %v", got)
	}
	q, found, err := r.feed.Find(ctx, c, r.lastItem())
	if err != nil || !found || !q.Flag || q.Sequence != 1 {
		t.Errorf("who was addressed: %+v %t %v", q, found, err)
	}
	r.join(plaza, a)
	r.post(plaza, 1)
	if got := r.numbers(a); !slices.Equal(got, []int64{3}) {
		t.Errorf("who came back has %v", got)
	}
}

// More receivers than one statement takes, and not a multiple of it.
func TestKnownNumbersOfManyReceivers(t *testing.T) {
	t.Parallel()
	r := newRig(t, feed.Options{})
	plaza, agents := crowd(r, 64*2+8*3+5)
	addressed := map[int64]bool{agents[0]: true, agents[70]: true, agents[len(agents)-1]: true}
	r.post(plaza, 1)
	it := r.queue(r.item(plaza), feed.Audience{Flagged: addressed})
	for _, no := range agents {
		q, found, err := r.feed.Find(ctx, no, it.No)
		if err != nil || !found || q.Sequence != 2 || q.Flag != addressed[no] || q.Kind != room.EventMessage || q.At != r.clock.Now() {
			t.Fatalf("agent %d: %+v %t %v", no, q, found, err)
		}
	}
}

func (r *rig) lastItem() (no int64) {
	r.t.Helper()
	if err := r.db.View(ctx, func(tx store.Reader) error {
		return tx.QueryRow(`SELECT max(item_no) FROM room_items`).Scan(&no)
	}); err != nil {
		r.t.Fatal(err)
	}
	return no
}

// The cost of a post must not grow with those to whom it is more of the same, across a restart too.
func TestMoreOfTheSameWritesNoRow(t *testing.T) {
	t.Parallel()
	r := newRig(t, feed.Options{})
	plaza, agents := crowd(r, 5)
	changes := func(it room.Item, a feed.Audience) (n int64) {
		r.update(func(tx *store.Tx) error {
			var before int64
			err := errors.Join(tx.QueryRow(`SELECT total_changes()`).Scan(&before), r.append(tx, &it, a),
				tx.QueryRow(`SELECT total_changes()`).Scan(&n))
			n -= before + 1 // the item
			return err
		})
		return n
	}
	r.post(plaza, 2)
	same(t, "rows for a third", changes(r.item(plaza), feed.Audience{}), int64(0))
	r.restart(0)
	same(t, "rows after a restart", changes(r.item(plaza), feed.Audience{}), int64(0))
	r.restart(0)
	own := r.item(plaza)
	own.SenderKind, own.SenderNo = room.KindAgent, agents[0]
	same(t, "rows of the sender and of one addressed", changes(own, feed.Audience{Flagged: map[int64]bool{agents[1]: true}}), int64(3))
	r.restart(0)
	r.queue(r.item(plaza), feed.Audience{Only: []int64{}})
	r.post(plaza, 1)
	same(t, "the sender's", r.numbers(agents[0]), span(1, 5))
	same(t, "the addressed one's", r.numbers(agents[1]), span(1, 6))
	same(t, "another's", r.numbers(agents[2]), span(1, 6))
}

// A page of large messages keeps four of 200 events. Listing them must not go through the bodies of all.
func TestAPageIsListedFromTheIndexOfItems(t *testing.T) {
	t.Parallel()
	plan := strings.Join(storetest.Plan(t, storetest.Open(t), feed.SQLPage), "\n")
	if !strings.Contains(plan, "SEARCH i USING COVERING INDEX") {
		t.Error(plan)
	}
}
