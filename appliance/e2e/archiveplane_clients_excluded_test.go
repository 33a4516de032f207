package e2e

import (
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// excluding returns a rig whose target excludes pack/c and moves it to .unwanted.
func excluding(t *testing.T) (r *clientRig, to *holder, p pack) {
	r, from, to := twoQBittorrents(t)
	to.program.Prefer(t, map[string]any{"excluded_file_names_enabled": true, "excluded_file_names": "c", "use_unwanted_folder": true})
	p = r.seed(from, "pack", torrenttest.V1, clienttest.Torrent{})
	must(t, os.Chtimes(from.Path("content", "pack/c"), time.Time{}, excludedMtime))
	return r, to, p
}

var excludedMtime = time.Unix(1_500_000_000, 0)

// What the client has done to the excluded file when the job is interrupted.
var excludedMoments = map[string]func(*holder) bool{
	"put aside": func(h *holder) bool {
		_, err := os.Stat(h.Path("content", "pack/.unwanted/c"))
		return err == nil
	},
	"selected again": func(h *holder) bool {
		st, err := os.Stat(h.Path("content", "pack/c"))
		return err == nil && !st.ModTime().Equal(excludedMtime)
	},
}

// startUntil starts the transfer, and returns while the client holds back its first call after the moment. release fails that call.
func (r *clientRig) startUntil(to *holder, moment func(*holder) bool) (job string, release func()) {
	reached, open := make(chan struct{}), make(chan struct{})
	release, done := sync.OnceFunc(func() { close(open) }), false
	r.t.Cleanup(release)
	to.program.Mock.Fail(func(string) bool {
		if done || !moment(to) {
			return false
		}
		done = true
		close(reached)
		<-open
		return true
	})
	job = r.startJob(r.copying("pack", nil)).ID
	await(r.t, "the client's change of the file", reached)
	return job, release
}

func TestExcludedFileSurvivesARestart(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for name, moment := range excludedMoments {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, to, p := excluding(t)
			job, release := r.startUntil(to, moment)
			to.Stop()
			release()
			to.Start()
			r.await(job, "completed")
			r.intact(to, p)
			if st, err := os.Stat(to.Path("content", "pack/c")); err != nil || !st.ModTime().Equal(excludedMtime) {
				t.Errorf("%v, %v", st, err)
			}
		})
	}
}

func TestExcludedFileGoesWithACancel(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for name, moment := range excludedMoments {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, to, _ := excluding(t)
			job, release := r.startUntil(to, moment)
			r.askToCancel(job)
			release()
			r.await(job, "cancelled")
			if _, err := os.Stat(to.Path("content", "pack")); !os.IsNotExist(err) {
				t.Errorf("left: %v", len(listing(t, to.Path("content", "pack"))))
			}
		})
	}
}

// The edit looks like the client's change: same inode and size, a new mtime.
func TestExcludedFileThatWasEditedStaysAndIsNamed(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{true, false} {
		t.Run(map[bool]string{true: "restart", false: "running"}[restart], func(t *testing.T) {
			t.Parallel()
			r, to, p := excluding(t)
			edited := strings.Repeat("x", len(p.entries[2].Data))
			edit := func() { must(t, os.WriteFile(to.Path("content", "pack/c"), []byte(edited), 0o644)) }
			var job string
			if restart {
				var release func()
				job, release = r.startUntil(to, excludedMoments["selected again"])
				to.Stop()
				release()
				edit()
				to.Start()
			} else {
				g := to.hold("register: effect")
				job = r.startJob(r.copying("pack", nil)).ID
				g.await()
				edit()
				must(t, os.Chtimes(to.Path("content", "pack/c"), time.Time{}, excludedMtime))
				g.release()
			}
			r.await(job, "failed")
			sameListing(t, listing(t, to.Path("content", "pack")), map[string]string{"c": edited})
			r.explained(job, "The rollback at daemon to left", `"pack/c"`)
		})
	}
}

func TestCopyWithAnExcludedFileIsNotTouched(t *testing.T) {
	t.Parallel()
	r, to, _ := excluding(t)
	// Not by a link, whose removal would have the daemon take over the new ctime anyway.
	r.await(r.startJob(r.copying("pack", map[string]any{"materialize_methods": []string{"copy"}})).ID, "completed")
	r.rest()
	r.copiesNow(to.machine)
	if status, body := r.Admin("GET", "/copies", nil); status != 200 || !strings.Contains(string(body), "pack") || strings.Contains(string(body), "touched") {
		t.Errorf("%d %s", status, body)
	}
}
