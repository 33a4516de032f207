package slack_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/transport/chat/chattest"
	"signalbox/transport/chat/slack/slacktest"
)

func (r rig) hasDeletionOf(fileID string) bool {
	return slices.ContainsFunc(r.inbox.All().Events, func(e chat.Event) bool { return e.Kind == chat.FileDeleted && e.FileID == fileID })
}

func TestADeletedFileIsReported(t *testing.T) {
	for _, event := range []string{"file_deleted", "message_changed"} {
		r := newRig(t)
		r.inbox.Listen(t, r.service)
		file := r.inbox.Await(t, chat.Posted, r.Upload("id_rsa", []byte("hunter2"))).Files[0]
		r.mock.DeleteFile(file.ID, event)
		testkit.Eventually(t, event, func() bool { return r.hasDeletionOf(file.ID) })
		if all := r.inbox.All().Events; len(all) != 2 {
			t.Errorf("%s: got %+v", event, all)
		}
	}
}

func TestAFileDeletedDuringAnOutageIsReported(t *testing.T) {
	// After two days, the workspace's retention may have removed the file.
	for away, want := range map[time.Duration]bool{time.Hour: true, 48 * time.Hour: false} {
		r := newRig(t)
		id := r.Upload("id_rsa", []byte("hunter2"))
		r.inbox.Listen(t, r.service)()
		file := r.inbox.Await(t, chat.Posted, id).Files[0]
		r.mock.DeleteFile(file.ID)
		r.mock.Advance(away)
		r.inbox.Listen(t, r.service)
		if r.hasDeletionOf(file.ID) != want {
			t.Errorf("after %v: got %+v", away, r.inbox.All())
		}
	}
}

// downloadingInbox holds up each batch with a file.
type downloadingInbox struct {
	*chattest.Inbox
	connected, began func()
	finished         <-chan struct{}
}

func (in downloadingInbox) Connected() { in.connected() }

func (in downloadingInbox) Store(ctx context.Context, b chat.Batch) error {
	if slices.ContainsFunc(b.Events, func(e chat.Event) bool { return len(e.Files) > 0 }) {
		in.began()
		select {
		case <-in.finished:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return in.Inbox.Store(ctx, b)
}

func TestEventsAcknowledgedDuringADownloadArriveInOrder(t *testing.T) {
	for _, crashes := range []bool{false, true} {
		r := newRig(t)
		// The history does not lead to these, so only the cursor can.
		root, edited, deleted := r.Post("", "root"), r.Post("", "tpyo"), r.Post("", "hunter2")
		for range 450 {
			r.Post("", "later")
		}
		r.mock.Advance(time.Minute)
		r.inbox.Listen(t, r.service)()
		testkit.Eventually(t, "the socket has closed", func() bool { return r.mock.Sockets() == 0 })
		before := len(r.inbox.All().Events)

		connected, began, finished := make(chan struct{}), make(chan struct{}), make(chan struct{})
		inbox := downloadingInbox{r.inbox, func() { close(connected) }, sync.OnceFunc(func() { close(began) }), finished}
		ctx, crash := context.WithCancel(t.Context())
		var receiver sync.WaitGroup
		receiver.Go(func() { _ = r.service.Receive(ctx, r.inbox.Subscriptions(), inbox) })
		<-connected
		file := r.mock.Post(r.channel, slacktest.Message{UserID: r.user, ThreadID: root, Files: []slacktest.File{{Content: []byte("x")}}})
		<-began
		reply := r.Post(root, "hunter3")
		r.Edit(edited, "typo")
		r.Delete(deleted)
		testkit.Eventually(t, "all are acknowledged", func() bool { return r.mock.Unacknowledged() == 0 })
		if all := r.inbox.All(); len(all.Events) != before || strings.Contains(all.Cursor, "hunter") {
			t.Errorf("during the download: got %+v and the cursor %s", all.Events[before:], all.Cursor)
		}

		if crashes {
			crash()
			receiver.Wait()
			r.inbox.Listen(t, r.service)
		} else {
			close(finished)
		}
		r.inbox.Await(t, chat.Edited, edited)
		r.inbox.Await(t, chat.Deleted, deleted)
		posts := slices.DeleteFunc(slices.Clone(r.inbox.All().Events[before:]), func(e chat.Event) bool { return e.Kind != chat.Posted })
		if len(posts) != 2 || posts[0].MessageID != file || posts[1].MessageID != reply {
			t.Errorf("crashes: %t: got %+v", crashes, posts)
		}
		r.Post("", "the next save")
		testkit.Eventually(t, "the cursor is rid of them", func() bool { return !strings.Contains(r.inbox.All().Cursor, "postponed") })
		crash()
		receiver.Wait()
	}
}
