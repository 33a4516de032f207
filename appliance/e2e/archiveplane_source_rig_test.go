package e2e

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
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

func newSourceRig(t *testing.T, copies, files int) *sourceRig {
	r := &sourceRig{clientRig: newClientRig(t), good: map[string]string{}}
	for i, name := range []string{"box", "near", "far"}[:copies+1] {
		h := r.holder(name, nil)
		h.Options.Dialer = ownDisk{h.Options.Dialer, uint64(i + 1)}
	}
	r.source, r.copies = r.holders[0], r.holders[1:]
	r.nas, r.vault = r.source.machine, r.copies[0].machine
	for i := range files {
		r.edit(fmt.Sprint(i))
	}
	r.startAll()
	r.between(r.copies[0], r.source) // for repairs
	r.nas, r.vault = r.source.machine, r.copies[0].machine
	for _, h := range r.copies { // a shared directory would link the files
		r.makeRoute(map[string]any{"name": "to " + h.Name, "kind": "relayed", "target": h.ID, "source_root": "box-outbox", "target_root": h.Name + "-receive"})
	}
	r.Do("POST", "/archive/policies", map[string]any{"name": "keep", "rule": map[string]any{"source": r.source.ID,
		"select": map[string]any{"all": true}, "copies": copies + 1, "refresh": true, "keep_free_bytes": 1}}, 201, nil)
	r.Do("POST", keepPolicy+"/enable", map[string]any{"revision": 1}, 200, nil)
	r.converges()
	return r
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

// replaceWith makes the source's folder a copy of another, as cp -a would. All files get new inodes.
func (r *sourceRig) replaceWith(dir string) {
	fresh := r.source.Path("content", "fresh")
	must(r.t, os.CopyFS(fresh, os.DirFS(dir)))
	for name := range listing(r.t, dir) {
		was, err := os.Stat(dir + "/" + name)
		must(r.t, err)
		must(r.t, os.Chtimes(fresh+"/"+name, time.Time{}, was.ModTime()))
	}
	must(r.t, os.RemoveAll(r.folder()))
	must(r.t, os.Rename(fresh, r.folder()))
}

// listedNow lists all daemons anew.
func (r *sourceRig) listedNow() (page shape.ContentPage) {
	for _, h := range r.holders {
		page = r.copiesNow(h.machine)
	}
	return page
}

// converges waits until every daemon has what the owner wants, and that is called safe.
func (r *sourceRig) converges() {
	r.t.Helper()
	var page shape.ContentPage
	defer func() {
		if r.t.Failed() {
			_, plan := r.Admin("GET", keepPolicy+"/plan", nil)
			r.t.Logf("%s\n%s", verdicts(page), plan)
		}
	}()
	r.Eventually("safe copies", func() bool {
		page = r.listedNow()
		return verdicts(page) == "photos safe" && page.Items[0].Independent == len(r.holders) && page.Unhashed == 0 &&
			!slices.ContainsFunc(r.holders, func(h *holder) bool { return !r.hasGood(h) })
	})
	for _, h := range r.holders {
		sameListing(r.t, listing(r.t, h.Path("content", "photos")), r.good)
	}
}

// hasGood reports a daemon that has the wanted files, and no job at work on them.
func (r *sourceRig) hasGood(h *holder) bool {
	for name, want := range r.good {
		got, _ := os.ReadFile(h.Path("content", "photos/"+name)) // a refresh may be exchanging it
		if string(got) != want {
			return false
		}
	}
	s := h.status()
	return len(s.Closing)+len(s.Jobs) == 0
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

// rots flips a bit of a file at the source, together with something else, and returns the content that is reported as corrupt.
func (r *sourceRig) rots(name string, also func()) (c shape.Content, corrupt string) {
	r.t.Helper()
	found := func(c shape.Content) bool { return strings.HasPrefix(c.Reason, "photos/"+name+" is corrupt at box") }
	page := r.stops(func() {
		corrupt = r.rot(r.source.machine, "photos/"+name)
		also()
	}, func(page shape.ContentPage, _ string) bool { return slices.ContainsFunc(page.Items, found) })
	r.listed("system_trouble", r.source.ID.String(), true)
	// A scrub takes edits of other files into the key, so the key is final only after one.
	r.Do("POST", "/copies/scrub", map[string]any{"daemon": r.source.ID}, 202, nil)
	return r.content(page.Items[0].Name, "scrubbed", func(c shape.Content) bool { return found(c) && !c.Copies[0].Scrub.Running }), corrupt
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
