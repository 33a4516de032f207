package e2e

import (
	"slices"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/transport/api/shape"
)

func TestTheScheduledScrubFindsRotInARenamedOnlyCopy(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	for name, moved := range map[string]func(*testing.T) folderRig{
		"by hand": movedByHand,
		"by a policy": func(t *testing.T) folderRig {
			r := evictedByHand(t)
			r.copyIsCurrent()
			return r
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := moved(t)
			r.unattended(func() { r.rename(r.to, "Camera", "Rome") })
			r.to.clock.By(2 * time.Minute) // a scrub waits for a minute without job steps
			r.Eventually("the new name to be read back", func() bool {
				return slices.ContainsFunc(r.copiesNow(r.to.machine).Items, func(c shape.Content) bool {
					return c.Name == "Rome" && len(c.Copies) == 1 && c.Copies[0].ReadAt != nil && c.Copies[0].Scrub != nil && !c.Copies[0].Scrub.Running
				})
			})

			// The server's clock stands, so no listing sees the new ctime.
			r.rot(r.to.machine, "Rome/01.jpg")
			r.to.clock.By(82 * 24 * time.Hour)
			r.content("Rome", "rotten", func(c shape.Content) bool { return c.Reason == "Rome/01.jpg is corrupt at to" })
		})
	}
}
