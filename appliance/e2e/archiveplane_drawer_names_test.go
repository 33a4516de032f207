package e2e

import (
	"os"
	"sync/atomic"
	"testing"
	"time"
)

// keptOnUSB has a policy keep the rig's photos on its disk.
func (r *drawerRig) keptOnUSB() folderRig {
	f := folderRig{&safeRig{clientRig: r.clientRig, from: r.from, to: r.usb}}
	r.from.fill("photos/party", 20)
	f.keeps(refreshing)
	f.plans("photos met")
	return f
}

func TestRenamesReachAUSBDisk(t *testing.T) {
	onEachFormat(t, func(r *drawerRig) {
		f := r.keptOnUSB()
		f.atOnce(func() {
			f.rename(r.from, "photos/party", "photos/Party")
			f.rename(r.from, "photos/b.jpg", "photos/B.jpg")
		})
		f.plans("photos met")
		f.rename(r.from, "photos", "Photos")
		f.plans("Photos met")
		sameListing(r.t, listing(r.t, r.usb.at("")+"/"), listing(r.t, r.from.at("")))

		// The daemon lists its disk after it has renamed the copy, and before the server hears of that.
		var listedMeanwhile atomic.Bool
		r.usb.once("commit: renamed", func() {
			r.copiesNow(r.usb.machine)
			listedMeanwhile.Store(true)
		})
		f.rename(r.from, "Photos", "pictures")
		f.plans("pictures met")
		if !listedMeanwhile.Load() {
			r.t.Error("the copy was not renamed")
		}
		sameListing(r.t, listing(r.t, r.usb.at("")+"/"), listing(r.t, r.from.at("")))
		f.quiet()
	})
}

func TestFilesOfOneSecondSwapTheirNamesOnAUSBDisk(t *testing.T) {
	onEachFormat(t, func(r *drawerRig) {
		for i, name := range []string{"photos/shot1", "photos/shot2"} {
			r.from.put(name, name)
			r.must(os.Chtimes(r.from.at(name), time.Time{}, time.Unix(1_700_000_000, int64(i+1)*1e6)))
		}
		f := r.keptOnUSB()
		f.atOnce(func() {
			f.rename(r.from, "photos/shot1", "photos/shot")
			f.rename(r.from, "photos/shot2", "photos/shot1")
			f.rename(r.from, "photos/shot", "photos/shot2")
		})
		f.plans("photos met")
		f.has(r.usb, "photos/shot1", "photos/shot2")
		f.shows("photos unproven: 2 copies")
		f.quiet()
	})
}
