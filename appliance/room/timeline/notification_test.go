package timeline_test

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

func TestANotificationFitsAndAddressesNobodyInADirectRoom(t *testing.T) {
	t.Parallel()
	r := newRig(t, timeline.Options{MaxBody: 1024})
	ann := r.person("ann")
	bot := r.agent("bot", ann)
	in := r.room(room.ChannelDirect, ann, bot)
	r.update(func(tx *store.Tx) error {
		return r.log.Notify(tx, ann, timeline.Notification{ID: uuid.New(), RoomID: in.ID, Headline: "Task failed",
			Quote: "@bot " + strings.Repeat("`", 5000), Link: "/page"})
	})
	got := r.events(bot)[0]
	lines := strings.Split(got.body, "\n")
	if got.flag || len(got.body) > 1024 || strings.Contains(lines[3], lines[2]) || !strings.HasSuffix(lines[3], "…") || lines[4] != lines[2] {
		t.Errorf("got %+v", got)
	}
}
