package e2e

import (
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/transport/api/shape"
)

func TestAFileIsRestoredToANearlyFullDisk(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newDrawerRig(t, beneathtest.Ext4) // smaller than the space that other jobs keep free
	f := folderRig{&safeRig{clientRig: r.clientRig, from: r.from, to: r.usb}}
	r.usb.put("docs/kept", "kept")
	r.from.put("docs/kept", "kept")
	r.from.put("docs/small", "small")
	r.copiesNow(r.from.machine, r.usb.machine)
	request := shape.NewRestore{Path: "docs/small", From: shape.UUID(r.from.ID.String()), To: shape.UUID(r.usb.ID.String())}
	f.restore(request)
	f.has(r.usb, "docs/small", "small")
}
