package sample

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/daemonhost"
	"signalbox/transport/api/shape"
)

// FillArchive puts in real daemons with routes and jobs. nas has copied one folder to attic, and a second is being verified
// there until the test ends. The copy to offsite waits, because that daemon has gone; an earlier one is held. A batch has
// its preview, and a policy its dry run.
func (s *Shop) FillArchive() {
	s.t.Helper()
	machine := func(name string, opts ...appliancetest.MachineOption) *appliancetest.Machine {
		m := appliancetest.NewMachine(s.t, s.URL, s.DataDir, name, opts...)
		m.Config.Name = s.name(name)
		return m
	}
	nas := machine("nas")
	attic, offsite := machine("attic", appliancetest.SeesOutboxOf(nas)), machine("offsite", appliancetest.SeesOutboxOf(nas))
	hold := s.holder(offsite)
	var slow atomic.Bool
	attic.Options.Reached = func(point string) {
		if point == "verify: read" && slow.Load() {
			<-s.t.Context().Done()
		}
	}
	for i, folder := range []string{"database-dumps", "invoices-2025", "product-photos", "video-masters"} {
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
	held := s.lists(nas, 4)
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
	hold(preview(held.Items[3], offsite))
	s.lists(nas, 4)
	s.lists(attic, 2)
	batch := s.create("/batches", object{"operation": "transfer", "source": nas.ID, "target": attic.ID, "select": object{"all": true}})
	s.await("/batches/"+batch, `"state":"previewed"`)
	s.create("/archive/policies", object{"name": "two-copies", "rule": object{"source": nas.ID, "select": object{"all": true}, "copies": 2}})
	offsite.Stop()
	s.await("/daemons/"+offsite.ID.String(), `"attached":false`)
	s.create("/jobs", last)
}

// lists asks a machine until it has read so many folders.
func (s *Shop) lists(m *appliancetest.Machine, folders int) (held shape.ResourcePage) {
	s.t.Helper()
	s.until(m.Name+" has read its folders", func() bool {
		s.Call("POST", "/daemons/"+m.ID.String()+"/inventory", object{"scope": "resources"}, nil)
		s.Call("GET", "/daemons/"+m.ID.String()+"/resources", nil, &held)
		return len(held.Items) == folders
	})
	return held
}

// holder prepares a machine that has not started yet. What it returns starts a job to there, and leaves it held.
func (s *Shop) holder(target *appliancetest.Machine) func(start object) {
	var reading atomic.Bool
	stopping, letGo := context.WithCancel(s.t.Context())
	target.Options.Reached = func(point string) {
		if point == "verify: read" {
			reading.Store(true)
			<-stopping.Done()
		}
	}
	return func(start object) {
		s.t.Helper()
		job := "/jobs/" + s.create("/jobs", start)
		s.until("the copy is being verified", reading.Load)
		target.Signal()
		letGo()
		s.rollBack(target, job)
	}
}

// rollBack lets a machine that is stopping complete the job, and then come back with its database from before.
func (s *Shop) rollBack(target *appliancetest.Machine, job string) {
	s.t.Helper()
	must := func(err error) {
		if err != nil && !os.IsNotExist(err) {
			s.t.Fatal(err)
		}
	}
	must(target.Ended())
	database, older := target.Path("state", daemonhost.DatabaseFile), map[string][]byte{}
	for _, end := range []string{"", "-wal"} {
		text, err := os.ReadFile(database + end)
		must(err)
		older[end] = text
	}
	reaches := func(state string) {
		s.until("the job is "+state, func() bool {
			var j shape.Job
			s.Call("GET", job, nil, &j)
			return j.State == state
		})
	}
	target.Start()
	reaches("completed")
	target.Stop()
	must(os.Remove(database + "-shm"))
	for end, text := range older {
		must(os.WriteFile(database+end, text, 0o600))
	}
	target.Start()
	reaches("manual")
}
