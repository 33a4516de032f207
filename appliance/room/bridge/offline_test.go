package bridge_test

import (
	"testing"
	"time"

	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/timeline"
)

const offlineHint = "Offline right now: `@helper`. Your message is queued."

func TestAnOrderLearnsThatItsAgentHasGoneOffline(t *testing.T) {
	for name, hasRunner := range map[string]bool{"runner": true, "other client": false} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				if !hasRunner {
					r.exec(`DELETE FROM room_runners`)
				}
				r.link("ann", r.ann)
				r.remove("ann", r.write("ann", "@helper by mistake"))
				r.say(r.ann, "@helper asked in the console")
				early := r.write("ann", "@helper deploy")
				r.event("ann", chat.Event{ThreadID: early, Text: "@helper then restart"})
				pass(time.Minute)
				r.want(r.saidInChannel("Offline"))
				r.offline.Store(true)
				pass(15 * time.Second)
				r.want(r.saidInChannel("Offline"), offlineHint+" <"+early)
				late := r.write("ann", "@helper status")
				r.stop()
				r.start("first")
				pass(3 * time.Hour)
				r.want(r.saidInChannel("Offline"), offlineHint+" <"+early, offlineHint+" <"+late)
			})
		})
	}
}

func TestAnOrderBehindALostRunLearnsThatItsAgentIsOffline(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.write("ann", "@helper migrate")
		r.want(r.startRuns(), "migrate")
		r.offline.Store(true)
		order := r.write("ann", "@helper deploy")
		r.want(r.saidInChannel("Offline"))
		for range 5 {
			must(r.o.Timeline.SweepRuns(ctx))
			pass(timeline.RunSweepEvery)
		}
		r.want(r.saidInChannel("Offline"), offlineHint+" <"+order)
	})
}

func TestEachOutageIsReportedInAThread(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.offline.Store(true)
		root := r.write("ann", "@helper deploy")
		r.exec(`UPDATE room_runs SET state = 'answered'`)
		r.event("ann", chat.Event{ThreadID: root, Text: "@helper once more"})
		r.want(r.saidInChannel("Offline"), offlineHint, offlineHint)
	})
}

func TestADeliveredMentionIsNotCalledQueued(t *testing.T) {
	scenario(t, func(r *rig) {
		r.exec(`DELETE FROM room_runners`)
		r.link("ann", r.ann)
		r.write("ann", "@helper deploy")
		r.connections.Handled(r.helper.No, must(r.feed.Head(ctx, r.helper.No)))
		r.offline.Store(true)
		pass(time.Minute)
		r.want(r.saidInChannel("Offline"))
	})
}
