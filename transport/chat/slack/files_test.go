package slack_test

import (
	"slices"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room/bridge/chat"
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
