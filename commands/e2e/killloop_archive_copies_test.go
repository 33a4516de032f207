package e2e

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

const loopRetention = 2 * time.Second

// policies are those of the case's job. A move copies: files that the target shares by hard links are not given up.
func (c *archiveCase) policies() map[string]any {
	p := map[string]any{"keep_free_bytes": 1, "trash_retention_seconds": int(loopRetention / time.Second)}
	if c.evict || c.stagesByCopy {
		p["stage_methods"] = []string{"copy"}
	}
	return p
}

type loopEviction struct {
	ID, Title, State string
	RetainUntil      *time.Time `json:"retain_until"`
}

// evictions lists them, as soon as control is there.
func (a *archiveLoop) evictions(query string) []loopEviction {
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); pause(context.Background()) {
		var page struct{ Items []loopEviction }
		if _, ok := a.ask("GET", "/jobs?operation=evict&limit=500"+query, nil, &page); ok {
			return page.Items
		}
	}
	a.t.Error("control does not list the evictions")
	return nil
}

// awaitRelease waits until the source has given up a case's content, or never will, or the loop is over.
func (a *archiveLoop) awaitRelease(ctx context.Context, c *archiveCase) {
	for ; !a.enough.Load(); pause(ctx) {
		open := a.evictions("&open=true")
		i := slices.IndexFunc(open, func(e loopEviction) bool { return e.Title == c.name })
		if i < 0 || open[i].RetainUntil != nil || open[i].State == "manual" {
			return
		}
		a.ask("POST", "/jobs/"+open[i].ID+"/retry", map[string]any{}, nil) // pauses grow with the kills
	}
}

// lose takes the copy of a move from the target after a while. If the retention turns out to have been over by then, the
// purge may rightly have seen the copy, and it is put back.
func (a *archiveLoop) lose(c *archiveCase, after time.Duration) {
	<-time.After(after)
	place, away := a.vault.path("content", c.name), a.vault.path("", c.name)
	_, err := os.Stat(a.nas.path("content", c.name))
	released := errors.Is(err, fs.ErrNotExist)
	a.mu.Lock()
	err = os.Rename(place, away)
	a.mu.Unlock()
	if err != nil {
		a.t.Error(err)
		return
	}
	now := time.Now()
	late := slices.ContainsFunc(a.evictions(""), func(e loopEviction) bool {
		return e.Title == c.name && e.RetainUntil != nil && !e.RetainUntil.After(now)
	})
	a.mu.Lock()
	defer a.mu.Unlock()
	if c.lost = !late; late {
		err = os.Rename(away, place)
	} else {
		a.lost.Add(1)
		if released {
			a.onlyInTrash.Add(1)
		}
		err = os.RemoveAll(away)
	}
	if err != nil {
		a.t.Error(err)
	}
}

// oneCopyAtLeast is the first invariant: of every resource one machine has every file, in its content or in its trash.
func (a *archiveLoop) oneCopyAtLeast() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range a.cases {
		// In the order in which files move while this looks. Only moves can lose anything; check looks at the others.
		if c.evict && !c.isIn(a.nas.path("content", ""), a.nas.path("content", ".archive-control/trash/*"), a.nas.path("content", "")) &&
			!c.isIn(a.vault.path("content", ""), a.vault.dir) {
			a.t.Errorf("%s (job %s): no complete copy is left", c.name, c.job)
		}
	}
}

// isIn reports whether each file is below one of the directories, which are patterns.
func (c *archiveCase) isIn(dirs ...string) bool {
	for name, want := range c.files {
		if !slices.ContainsFunc(dirs, func(dir string) bool {
			paths, _ := filepath.Glob(filepath.Join(dir, name))
			return slices.ContainsFunc(paths, func(path string) bool {
				got, err := os.ReadFile(path)
				return err == nil && bytes.Equal(got, want)
			})
		}) {
			return false
		}
	}
	return true
}

// restoreHeld is the person who answers the alerts. It returns the evictions that have not ended.
func (a *archiveLoop) restoreHeld() []loopEviction {
	open := a.evictions("&open=true")
	for _, e := range open {
		if e.State == "manual" {
			a.ask("POST", "/jobs/"+e.ID+"/restore", map[string]any{}, nil)
		}
	}
	return open
}

// settleEvictions is settle for the second halves of the moves.
func (a *archiveLoop) settleEvictions() {
	deadline := time.Now().Add(2 * time.Minute)
	for open := a.restoreHeld(); len(open) > 0; open = a.restoreHeld() {
		if time.Now().After(deadline) {
			var x any
			a.ask("GET", "/jobs/"+open[0].ID+"/explain", nil, &x)
			a.t.Errorf("%d evictions do not end: %v", len(open), x)
			return
		}
		for _, e := range open {
			a.ask("POST", "/jobs/"+e.ID+"/retry", map[string]any{}, nil) // pauses have grown with the kills
		}
		pause(context.Background())
	}
	ends := map[string]int{}
	for _, e := range a.evictions("") {
		ends[e.State]++
	}
	a.t.Logf("evictions: %d purged, %d restored, %d refused before the release", ends["completed"], ends["cancelled"], ends["failed"])
}
