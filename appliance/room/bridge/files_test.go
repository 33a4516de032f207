package bridge_test

import (
	"testing"
	"time"

	"signalbox/appliance/room/bridge/chat"
)

func withFile(handle string, e chat.Event) chat.Event {
	e.Files = append(e.Files, chat.File{Name: "log.txt", Handle: handle})
	return e
}

func TestADownloadWithoutProgressTimesOut(t *testing.T) {
	for _, handle := range []string{"hanging", "stalling", "unreachable", "limited"} {
		t.Run(handle, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.link("ann", r.ann)
				r.deliver(chat.Batch{Events: []chat.Event{withFile(handle, posted("m1", "one")), withFile(handle, posted("m2", "two"))}})
				r.write("ann", "three")
				pass(22 * time.Second)
				r.want(r.inRoom(), "A file was not copied", "A file was not copied", "three")
				r.want(r.status(), "connected")
			})
		})
	}
}

func TestAStopDoesNotWaitForADownload(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		deploy := r.write("ann", "@helper deploy")
		r.want(r.startRuns(), "deploy")
		r.deliver(chat.Batch{Events: []chat.Event{withFile("slow", posted("m1", "the log")),
			replied(deploy, "m2", "@helper then restart"), replied(deploy, "m3", "!stop"), posted("m4", "@helper status")}})
		r.want(r.inChannel(), "was asked to stop")
		pass(time.Minute)
		r.want(r.inChannel(), "was asked to stop", "before it began")
		r.want(r.column(`SELECT filename FROM room_media`), "log.txt")
		r.want(r.acts(), "deploy", "!stop", "status")
	})
}

func TestAStopStaysBehindTheStartOfItsThread(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.write("ann", "@helper deploy")
		r.deliver(chat.Batch{Events: []chat.Event{withFile("slow", posted("m1", "@helper read this")), replied("m1", "m2", "!stop")}})
		pass(time.Minute)
		r.want(r.inChannel(), "before it began")
		r.want(r.startRuns(), "deploy")
	})
}

func TestAMessageBehindADownloadKeepsItsTime(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		migrate := r.write("ann", "@helper migrate")
		r.want(r.startRuns(), "migrate")
		r.deliver(chat.Batch{Events: []chat.Event{withFile("slow", posted("m1", "the log")), replied(migrate, "m2", "@helper then switch")}})
		pass(time.Second)
		r.say(r.ann, "!stop @helper")
		pass(time.Minute)
		r.want(r.orderStates(), "running stopped", "cancelled stopped")
	})
}
