package offsite

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/ops/backup"
)

const cloneAlert = "Another server uploads under this one's claim"

// copied is another machine with this one's files.
func (m *machine) copied() *machine {
	c := m.machine(m.epoch)
	c.clock.Advance(m.clock.Now().Sub(monday))
	testkit.NoError(m, os.CopyFS(c.dataDir, os.DirFS(m.dataDir)), os.CopyFS(c.dir, os.DirFS(m.dir)))
	return c
}

// imaged is a copy with the same machine ID and inodes.
func (m *machine) imaged() *machine {
	c := m.copied()
	c.editState(func(s *state) { s.History.Server.Home = backup.HomeOf(c.dataDir) })
	return c
}

func (m *machine) editState(change func(*state)) {
	testkit.NoError(m, newStateFile(m.dataDir, testkit.Must(readState(m.dataDir))).update(change))
}

func (m *machine) checks(trouble string) {
	m.Helper()
	testkit.NoError(m, m.own.check(m.Context()))
	m.reports(trouble)
}

func (m *machine) takesOver() {
	m.Helper()
	testkit.Must(m.own.TakeOver(m.Context(), func(Owner) error { return nil }))
	m.checks("")
}

func clones(f *fixture) {
	for name, clone := range map[string]func(*machine) *machine{
		"files": func(m *machine) *machine { return m.copied().start() },
		"disk":  func(m *machine) *machine { return m.imaged().start() },
		"while stopped": func(m *machine) *machine {
			m.own.Close()
			defer m.start()
			return m.imaged().start()
		},
		"with memory": func(m *machine) *machine {
			f.allow(http.MethodGet, 0)
			defer f.server.Intercept(nil)
			c := m.imaged().start()
			c.own.update(func(s *state) { *s = m.own.state.get() })
			return c
		},
	} {
		f.Log(name)
		m := newFixture(f.T, f.server).machine("e").start()
		m.days(1)
		c := clone(m)
		c.scheduled("the clone's")
		testkit.NoError(f, c.up.turn(f.Context()))
		m.checks(cloneAlert)
		c.checks(cloneAlert)
		m.checks(cloneAlert) // in case the clone is the one that goes on
		if m.own.Replaced() == c.own.Replaced() {
			f.Errorf("both or neither run the schedules: %q", m.own.Trouble())
		}
		if m.start().turn(cloneAlert); m.up.Status().Last.Day() != 2 || !m.up.Status().Backups[0].Foreign {
			f.Errorf("the clone's backup counts as this server's: %+v", m.up.Status())
		}

		m.scheduled("production's") // in the same second
		m.turn(cloneAlert)
		m.holds(m.own.state.get().newest(), "day 3", "production's")
		c.holds(c.own.state.get().newest(), "day 3", "the clone's")

		m.takesOver()
		if c.own.check(f.Context()) == nil || !c.own.Replaced() {
			f.Error("the clone goes on after the take-over")
		}
		m.start().checks("")
	}
}

func aCloneLeavesTheWorkToTheOriginal(f *fixture) {
	m := f.machine("e").start()
	m.clock.Advance(time.Hour)
	c := m.imaged().start()
	m.checks(cloneAlert)
	c.checks(cloneAlert)
	if m.own.term.Err() != nil || c.own.term.Err() == nil {
		f.Fatalf("the original: %q; the clone: %q", m.own.Trouble(), c.own.Trouble())
	}
	m.clock.Advance(time.Hour)
	if m.start().own.Replaced() || !c.start().own.Replaced() {
		f.Fatalf("after a restart, the original: %q; the clone: %q", m.own.Trouble(), c.own.Trouble())
	}
	c.takesOver()
	if c.own.term.Err() != nil || c.own.Replaced() || m.own.check(f.Context()) == nil {
		f.Errorf("after a take-over, the original: %q; the clone: %q", m.own.Trouble(), c.own.Trouble())
	}
}

func aServerThatOnlyLooksLikeACloneGoesOn(f *fixture) {
	for name, snapshot := range map[string]func(*machine) *machine{"reverted": (*machine).imaged, "moved after a crash": (*machine).copied} {
		m := newFixture(f.T, f.server).machine("e").start()
		only := snapshot(m)
		m.days(1)
		only.clock.Advance(48 * time.Hour)
		for range 2 {
			only.start().checks(cloneAlert)
		}
		only.scheduled("afterwards")
		only.turn(cloneAlert)
		if only.own.term.Err() != nil {
			f.Fatalf("%s: %s", name, only.own.Trouble())
		}
		if last := only.up.Status().Last; last.Before(m.clock.Now().Add(time.Hour)) {
			f.Errorf("%s: its last backup in the bucket is from %v", name, last)
		}
	}
}

func restartsAndMovesAreNoClones(f *fixture) {
	m := f.machine("e").start()
	m.days(1)
	for _, method := range []string{http.MethodGet, http.MethodPut, http.MethodDelete} {
		f.allow(method, 0)
		for range keptIDs + 2 { // each after a crash
			m.start()
		}
		f.server.Intercept(nil)
		m.start().checks("")
	}

	m.own.state.dataDir = filepath.Join(m.dataDir, "a full disk")
	m.days(1)
	m.start().checks("")

	m.editState(func(s *state) { s.History = History{} }) // as a downgrade does
	m.clock.Advance(time.Minute)
	m.start().checks("")

	m.own.Close()
	moved := m.copied().start()
	moved.turn("")
	if f.keeps(3, 2); len(f.names(dirHistories)) != 1 || moved.up.Status().Last.Day() != 3 {
		f.Errorf("histories %v, status %+v", f.names(dirHistories), moved.up.Status())
	}
}

func pruningBesideAClone(f *fixture) {
	m := f.machine("e").start()
	m.days(2)
	c := m.copied().start()
	c.clock.Advance(time.Hour) // so its backups are the last of each day
	for range 2 {
		for _, each := range []*machine{m, c} {
			each.scheduled()
			each.turn(cloneAlert)
		}
	}
	f.keeps(5, 5, 4, 4, 3, 2)
	m.takesOver()
	m.days(1)
	f.keeps(6, 5, 5, 2)
	m.days(2)
	f.keeps(8, 7, 5, 2)
}

func sharedReplica(f *fixture) {
	uses := func(m *machine, generation int, want bool) {
		f.Helper()
		if got := m.own.UseReplica(f.Context(), generation); got != want {
			f.Fatalf("generation %d: granted is %v", generation, got)
		}
	}
	m := f.machine("e").start()
	uses(m, 1, true)
	uses(m.start(), 1, true)
	uses(m.copied().start(), 1, false)
	m.takesOver()
	uses(m, 1, true)

	c := m.imaged().start()
	uses(c, 1, true) // it cannot know yet
	m.checks(cloneAlert)
	uses(m, 1, false)
	uses(m, 2, true)
	c.checks(cloneAlert)
	uses(c, 1, false)
	uses(c, 2, false)
	uses(c, 3, true)

	f.allow(http.MethodGet, 0)
	uses(m.start(), 2, true)
}

// bucketWithoutHistories has a server that was recovered in a test, and took over again, all under version 0.3.0.
func bucketWithoutHistories(f *fixture) {
	m := f.machine("e")
	claim := func(id string, generation int64) Owner {
		o := Owner{ID: id, Generation: generation, At: m.clock.Now().Add(time.Hour)}
		testkit.NoError(f, f.store.putJSON(f.Context(), o.object(), o))
		return o
	}
	send := func(file backup.File, by Owner) string {
		return testkit.Must(f.store.Send(f.Context(), file, SendOptions{ID: f.store.idOf(file, by.ID)})).ID
	}
	own := claim("aaaa", 1)
	ours := send(m.scheduled(), own)
	theirs := send(f.local(m.clock.Now().Add(2*time.Hour), "the test's"), claim("bbbb", 2))
	m.clock.Advance(3 * time.Hour)
	own = claim(own.ID, 3)
	owners := func(want ...string) {
		f.Helper()
		var got []string
		c := testkit.Must(f.store.Catalog(f.Context(), m.clock.Now()))
		for _, h := range c.Histories {
			if c.Owns(h) || c.Undecided(h, m.clock.Now(), false) {
				got = append(got, strings.Join(slices.Concat(h.Uploads, h.Inherited), " "))
			} else if !h.HasBackup(ours) || !h.HasBackup(theirs) {
				f.Errorf("the test's history is %+v", h)
			}
		}
		if !slices.Equal(got, want) {
			f.Fatalf("the owner's histories are %q, want %q", got, want)
		}
	}
	owners(ours)

	m.editState(func(s *state) { s.KeyID, s.Claim = f.store.keyID, own })
	m.start().turn("")
	owners(ours)

	stray := send(f.local(m.clock.Now(), "a clone's"), own)
	m.start().turn("it sent the backup " + stray)
	owners(ours, stray+" "+ours)
	m.takesOver()
	m.start().turn("")
	owners(ours)
}
