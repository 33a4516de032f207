package bridge_test

import (
	"context"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/room/bridge"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

func TestOutageLosesNothingAndKeepsNoDeletedText(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("U1", r.ann)
		r.outside.set(func() { r.outside.down = true })
		r.say(r.bob, "one")
		must(r.o.Editor.Delete(ctx, r.bob, r.say(r.bob, "hunter2").ID))
		second := r.say(r.bob, "tow")
		must(r.o.Editor.Edit(ctx, r.bob, second.ID, "two"))
		r.write("U1", "@helper meanwhile")
		pass(time.Minute)
		r.notOnDisk("hunter2")
		r.want(r.explain(second), "behind 1 other. Bridge chat is failing: connection refused")
		r.stop()
		r.start("first")
		r.outside.set(func() { r.outside.down = false })
		pass(time.Minute)
		r.want(r.inChannel(), "one", "two")
		r.want(r.acts(), "meanwhile")
		r.want(r.status(), "connected")
	})
}

func TestChangesWhileAnAttemptIsInDoubt(t *testing.T) {
	scenario(t, func(r *rig) {
		r.fail(errLost, &chat.RateLimitError{})
		must(r.o.Editor.Edit(ctx, r.bob, r.say(r.bob, "old").ID, "new"))
		pass(time.Minute)
		r.fail(errLost)
		must(r.o.Editor.Delete(ctx, r.bob, r.say(r.bob, "hunter2").ID))
		pass(time.Minute)
		r.want(r.inChannel(), "new")
	})
}

func TestRateLimitIsHonoured(t *testing.T) {
	scenario(t, func(r *rig) {
		r.fail(&chat.RateLimitError{RetryAfter: 90 * time.Second})
		r.say(r.bob, "one")
		r.say(r.bob, "two")
		pass(89 * time.Second)
		r.want(r.inChannel())
		r.want(r.status(), "connected")
		pass(time.Second)
		r.want(r.inChannel(), "one", "two")
	})
}

func TestRejectionIsAnnouncedOnceAndBlocksNothing(t *testing.T) {
	scenario(t, func(r *rig) {
		r.fail(fmt.Errorf("%w: spam", chat.ErrRejected), chat.ErrRejected)
		it := r.say(r.bob, "one")
		r.say(r.bob, "two")
		r.want(r.inChannel(), "two")
		r.want(r.inRoom(), "one", "rooms explain "+it.ID.String(), "two")
		r.want(r.explain(it), "spam")
	})
}

func TestDeletingAgainRetriesARejectedDeletion(t *testing.T) {
	scenario(t, func(r *rig) {
		it := r.say(r.bob, "hunter2")
		r.fail(chat.ErrRejected)
		must(r.o.Editor.Delete(ctx, r.bob, it.ID))
		r.want(r.inChannel(), "hunter2", "signalbox rooms delete-message "+it.ID.String())
		must(r.o.Editor.Delete(ctx, r.bob, it.ID))
		r.want(r.inChannel(), "rejected the deletion")
		r.want(r.explain(it), "Sent the text", "It has been deleted")
	})
}

func TestStopAtEveryCommit(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("U1", r.ann)
		var want []string
		for commits := range int32(12) {
			r.stop()
			text := fmt.Sprintf("message %d.", commits)
			want = append(want, text)
			r.say(r.bob, text)
			r.write("U1", "@helper "+text)
			lane := &dyingLane{Lane: r.db}
			lane.left.Store(commits + 1) // one is Start's
			r.o.Store = lane
			r.start("first")
			r.stop()
			r.o.Store = r.db
			r.start("first")
		}
		r.want(r.inChannel(), want...)
		r.want(r.acts(), want...)
	})
}

func TestAStatusSurvivesAStopAtEveryCommit(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		crash := func(commits int32) {
			r.stop()
			lane := &dyingLane{Lane: r.db}
			lane.left.Store(commits + 1) // one is Start's
			r.o.Store = lane
			r.start("first")
			pass(3 * time.Second)
			r.stop()
			r.o.Store = r.db
			r.start("first")
		}
		var want []string
		for commits := range int32(8) {
			order := r.write("ann", fmt.Sprint("@helper deploy ", commits))
			crash(commits)
			r.want(r.statuses(), append(want, "**Queued**")...)
			r.event("ann", reacted(order, ""))
			crash(commits)
			want = append(want, "before it began. Reply `!again` to run it again. <"+order)
			r.want(r.statuses(), want...)
		}
	})
}

func TestRestoreRunsAndDoublesNothing(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("U1", r.ann)
		edited := r.write("U1", "no mention")
		code := r.code(r.bob)
		r.stop()
		r.say(r.bob, "in the backup's outbox")
		backup := filepath.Join(t.TempDir(), "backup.db")
		ok(r.db.Backup(ctx, backup))
		r.start("first")
		alert := timeline.Notification{ID: uuid.New(), RoomID: r.room.ID, Headline: "alert"}
		notify := func(tx *store.Tx) error { return r.o.Timeline.Notify(tx, r.ann, alert) }
		r.update(notify)
		question := r.write("U1", "@helper deploy")
		r.write("U1", "!compact @helper")
		r.edit("U1", edited, "@helper")
		r.stop()
		r.write("U2", code)

		pass(time.Minute)
		r.build(func(o *store.Options) { must(store.Restore(ctx, backup, o.Path, time.Now())) })
		r.start(r.db.Epoch())
		r.update(notify)
		r.edit("U1", question, "@helper deploy it")
		r.write("U1", "@helper new")
		r.want(r.acts(), "new")
		r.want(r.inChannel(), "outbox", "alert", "compact requested", "added @helper", "Fetched 2 earlier messages", "No agent starts on this edit")
		r.want(r.column(`SELECT body FROM room_items WHERE body LIKE 'Fetched%'`), "an agent may already have handled them")
		r.want(r.column(`SELECT code_hash FROM bridge_link_codes`))
	})
}

func TestNothingRunsLateAfterAPauseOrATakeover(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("U1", r.ann)
		must(r.Update(ctx, r.admin, r.id, bridge.Change{Enabled: new(false)}))
		r.say(r.bob, "waits")
		r.write("U1", "@helper one")
		r.want(r.inChannel(), "is paused")
		must(r.Update(ctx, r.admin, r.id, bridge.Change{Enabled: new(true)}))
		r.want(r.inChannel(), "is paused", "waits", "running again", "after a pause. Agents do not act on history; ask again")
		r.stop()
		ok(r.Replaced(ctx))
		r.write("U1", "@helper two")
		r.start("first")
		r.want(r.inRoom(), "waits", "one", "Fetched 1", "two", "an agent may already have handled it")
		r.want(r.acts())
	})
}

func TestGapAndBrokenChannel(t *testing.T) {
	scenario(t, func(r *rig) {
		r.deliver(chat.Batch{Gap: "Deletions may be missing."})
		r.deliver(chat.Batch{Broken: "the room is encrypted"})
		r.say(r.bob, "waits")
		pass(time.Minute)
		r.want(r.status(), "failing")
		r.want(r.inChannel(), "Deletions", "has stopped")
		must(r.Pair(ctx, r.admin, r.id, r.room.ID, "#ops"))
		r.want(r.status(), "connected")
		r.want(r.inChannel(), "Deletions", "has stopped", "waits", "missing")
	})
}

// dyingLane stores nothing after some transactions, like a process that was killed.
type dyingLane struct {
	store.Lane
	left atomic.Int32
}

func (l *dyingLane) Update(ctx context.Context, op string, fn func(*store.Tx) error) error {
	if l.left.Add(-1) < 0 {
		return errDown
	}
	return l.Lane.Update(ctx, op, fn)
}
