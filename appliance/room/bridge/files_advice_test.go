package bridge_test

import (
	"testing"
	"time"

	"signalbox/appliance/room/bridge/chat"
)

func TestTheSenderLearnsThatAFileWasLeftOut(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		large := r.event("ann", chat.Event{Text: "@helper read this", Files: []chat.File{{Name: "dump.sql", Size: 101}}})
		lost := r.event("ann", withFile("unreachable", chat.Event{}))
		pass(time.Minute)
		r.want(r.inChannel(), "Not copied to Signalbox, so no agent gets it: `dump.sql: larger than 100 bytes (room.media_size)` <"+large,
			"no agent gets it: `log.txt` <"+lost)
	})
}
