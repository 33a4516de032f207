package e2e

import (
	"context"
	"fmt"
	"maps"
	"os"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/transport/api/shape"
)

// sourceRig has real daemons, and a policy that refreshes the copies of the folder photos.
type sourceRig struct {
	*clientRig
	source *holder
	copies []*holder
	good   map[string]string // what the owner wants the folder to hold
	writes uint64
}

// ownDisk has a daemon report a device that no other has.
type ownDisk struct {
	daemon.Dialer
	device uint64
}

func (d ownDisk) Dial(ctx context.Context) (daemon.Conn, error) {
	c, err := d.Dialer.Dial(ctx)
	return ownDiskConn{c, d.device}, err
}

type ownDiskConn struct {
	daemon.Conn
	device uint64
}

func (c ownDiskConn) Send(ctx context.Context, e *pb.Envelope, lane daemon.Lane) error {
	for _, d := range e.GetCopyReports().GetHardware().GetRoots() {
		d.Device, d.Drives = c.device, []string{fmt.Sprint("disk", c.device)}
	}
	return c.Conn.Send(ctx, e, lane)
}

func (r *sourceRig) folder() string { return r.source.Path("content", "photos") }

// write gives a file of the source new bytes and a new mtime.
func (r *sourceRig) write(name string) string {
	r.writes++
	data := noise(r.writes, 500)
	r.source.Put("content", "photos/"+name, data)
	must(r.t, os.Chtimes(r.folder()+"/"+name, time.Time{}, time.Unix(1_700_000_000+10*int64(r.writes), 0)))
	return string(data)
}

// edit is a write that the owner wants.
func (r *sourceRig) edit(name string) { r.good[name] = r.write(name) }

// atOnce keeps the policy from seeing half of a change.
func (r *sourceRig) atOnce(change func()) {
	r.source.Stop()
	change()
	r.source.Start()
	r.Eventually("the source to list its content", func() bool {
		status, _ := r.Admin("POST", "/daemons/"+r.source.ID.String()+"/inventory", map[string]any{"scope": "resources"})
		return status == 200
	})
}

func (r *sourceRig) chmod() {
	for name := range r.good {
		must(r.t, os.Chmod(r.folder()+"/"+name, 0o640))
	}
}

// listedNow lists all daemons anew.
func (r *sourceRig) listedNow() (page shape.ContentPage) {
	for _, h := range r.holders {
		page = r.copiesNow(h.machine)
	}
	return page
}

// stops does something to the source. The policy must report that it cannot go on, and leave all copies as they were.
func (r *sourceRig) stops(disaster func(), noticed func(page shape.ContentPage, plan string) bool) (page shape.ContentPage) {
	r.t.Helper()
	const commits = `SELECT count(*) FROM archive_jobs WHERE committed`
	kept, before := maps.Clone(r.good), r.Count(commits)
	r.atOnce(disaster)
	r.Eventually("the policy to stop", func() bool {
		if r.Count(commits) > before {
			r.t.Fatal("a job has copied the disaster")
		}
		page = r.listedNow()
		_, plan := r.Admin("GET", keepPolicy+"/plan", nil)
		return noticed(page, string(plan)) && r.Count(`SELECT unmet FROM archive_policies`) > 0 &&
			r.Count(`SELECT count(*) FROM archive_batch_items WHERE state IN ('queued', 'running')`) == 0
	})
	for _, h := range r.copies {
		sameListing(r.t, listing(r.t, h.Path("content", "photos")), kept)
	}
	return page
}

func (r *sourceRig) repair(c shape.Content) {
	r.t.Helper()
	r.await(r.startJob(r.mendPreview(c)).ID, "completed")
}

func (r *sourceRig) accept(c shape.Content, name, bytes string) {
	r.t.Helper()
	r.Do("POST", "/copies/"+c.Key+"/accept", map[string]any{"files": 1}, 202, nil)
	r.good[name] = bytes
}
