package sample

import (
	"bytes"
	"fmt"
	"strings"
	"sync/atomic"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
)

// FillArchive puts in real daemons with routes and jobs. nas has copied one folder to attic, and a second is being verified
// there until the test ends. The copy to offsite waits, because that daemon has gone.
func (s *Shop) FillArchive() {
	s.t.Helper()
	machine := func(name string, opts ...appliancetest.MachineOption) *appliancetest.Machine {
		m := appliancetest.NewMachine(s.t, s.URL, s.DataDir, name, opts...)
		m.Config.Name = s.name(name)
		return m
	}
	nas := machine("nas")
	attic, offsite := machine("attic", appliancetest.SeesOutboxOf(nas)), machine("offsite", appliancetest.SeesOutboxOf(nas))
	var slow atomic.Bool
	attic.Options.Reached = func(point string) {
		if point == "verify: read" && slow.Load() {
			<-s.t.Context().Done()
		}
	}
	for i, folder := range []string{"database-dumps", "invoices-2025", "product-photos"} {
		for n := range 2 + i {
			name := fmt.Sprintf("%s/%04d", strings.ReplaceAll(s.name(folder), "/", ""), n)
			nas.Put(appliancetest.ContentRoot, name, bytes.Repeat([]byte(folder), 20_000+n))
		}
	}
	for _, m := range []*appliancetest.Machine{nas, attic, offsite} {
		m.Start()
		s.await("/daemons/"+m.ID.String(), `"state":"online"`)
		s.Call("POST", "/daemons/"+m.ID.String()+"/inventory", object{"scope": "storage"}, nil)
	}
	var held shape.ResourcePage
	s.until("nas has read its folders", func() bool {
		s.Call("POST", "/daemons/"+nas.ID.String()+"/inventory", object{"scope": "resources"}, nil)
		s.Call("GET", "/daemons/"+nas.ID.String()+"/resources", nil, &held)
		return len(held.Items) == 3
	})
	routes := map[*appliancetest.Machine]string{}
	for _, to := range []*appliancetest.Machine{attic, offsite} {
		routes[to] = s.create("/routes", object{"name": "nas-to-" + to.Name, "source": nas.ID, "target": to.ID})
		s.await("/routes/"+routes[to], `"ready":true`)
	}
	preview := func(r shape.Resource, to *appliancetest.Machine) object {
		return object{"preview_id": s.create("/job-previews?wait=120", object{"operation": "transfer", "route": routes[to],
			"source": object{"daemon": nas.ID, "resource": r.ResourceID}, "target": object{"daemon": to.ID},
			"destination": object{"root": to.Name + "-content"}})}
	}
	s.await("/jobs?state=completed", s.create("/jobs", preview(held.Items[1], attic)))
	slow.Store(true)
	s.create("/jobs", preview(held.Items[2], attic))
	s.await("/jobs?state=running", `"step":"verify"`)
	last := preview(held.Items[0], offsite)
	offsite.Stop()
	s.await("/daemons/"+offsite.ID.String(), `"attached":false`)
	s.create("/jobs", last)
}
