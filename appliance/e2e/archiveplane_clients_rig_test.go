package e2e

import (
	"maps"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/archive/backend"
	torrents "signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/appliance/daemonconfig"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// holder is a machine with the torrent client that holds its content; program is nil for a directory.
type holder struct {
	*machine
	program *clienttest.Program
}

// clientRig is a control with holders that all see each other's outboxes.
type clientRig struct {
	*archiveRig
	holders []*holder
	routes  map[[2]*holder]string
}

func newClientRig(t *testing.T) *clientRig {
	return &clientRig{archiveRig: newArchiveRig(t), routes: map[[2]*holder]string{}}
}

// mocked makes a holder with a mock of the version, which runs in a container.
func (r *clientRig) mocked(name, version string) *holder {
	return r.holder(name, func(m *machine) *clienttest.Program {
		content := m.Path("content", "")
		m.Config.Backend.Paths = []daemonconfig.PathMap{{Client: "/downloads", Local: content}}
		return clienttest.Mock(r.t, version, clienttest.Options{Downloads: content, Container: torrents.Mapping{Client: "/downloads", Local: content}})
	})
}

// holder makes one that is not started. program is nil for a directory.
func (r *clientRig) holder(name string, program func(*machine) *clienttest.Program) *holder {
	h := &holder{machine: r.machine(name)}
	h.Options.QuietWith = appliancetest.NewJump(time.Minute) // files that were just written need not age
	if program != nil {
		h.program = program(h.machine)
		h.Options.QuietWith = h.program.Clock()
		b := &h.Config.Backend
		b.Kind, b.URL, b.User, b.TorrentsDir = h.program.Kind, h.program.URL, h.program.Username, h.program.TorrentsDir
		b.PasswordFile = h.Path("password", "")
		if err := os.WriteFile(b.PasswordFile, []byte(h.program.Password+"\n"), 0o600); err != nil {
			r.t.Fatal(err)
		}
		r.secrets = append(r.secrets, h.program.Password)
	}
	for _, other := range r.holders {
		appliancetest.SeesOutboxOf(other.Machine)(h.Machine)
		appliancetest.SeesOutboxOf(h.Machine)(other.Machine)
	}
	r.holders = append(r.holders, h)
	return h
}

func (r *clientRig) startAll() {
	for _, h := range r.holders {
		h.Start()
	}
}

// between makes the two the rig's nas and vault, with a route.
func (r *clientRig) between(from, to *holder) {
	r.t.Helper()
	r.nas, r.vault = from.machine, to.machine
	key := [2]*holder{from, to}
	if r.routes[key] == "" {
		var route struct{ ID string }
		r.Do("POST", "/routes", map[string]any{"name": from.Name + " to " + to.Name, "kind": "shared_directory", "source": from.ID, "target": to.ID,
			"source_root": from.Name + "-outbox", "target_root": to.Name + "-receive", "shared_marker": from.Name + "-outbox"}, 201, &route)
		r.routes[key] = route.ID
	}
	r.route = r.routes[key]
	r.Eventually("the route", func() bool {
		var now struct{ Ready bool }
		r.Do("GET", "/routes/"+r.route, nil, 200, &now)
		return now.Ready
	})
}

// copying previews a transfer from nas to vault that links nothing.
func (r *clientRig) copying(name string, policies map[string]any) archivePreview {
	r.t.Helper()
	all := map[string]any{"keep_free_bytes": 1, "stage_methods": []string{"copy_sparse"}}
	maps.Copy(all, policies)
	return r.preview(r.transfer(name, map[string]any{"destination": map[string]any{"root": r.vault.Name + "-content"}, "policies": all}))
}

// pack is a torrent of three files that share pieces unless it is padded.
type pack struct {
	name, hash string
	entries    []torrenttest.Entry
}

// seed gives the holder's client a torrent, as its user would. Of an unwanted file there is only what a client would have fetched.
func (r *clientRig) seed(h *holder, name string, version torrenttest.Version, as clienttest.Torrent) pack {
	r.t.Helper()
	p := pack{name: name, entries: []torrenttest.Entry{{Path: "a ä.mkv", Data: torrenttest.Bytes(1, 40_000)},
		{Path: "b/extra", Data: torrenttest.Bytes(2, 70_001)}, {Path: "c", Data: torrenttest.Bytes(3, 30_000)}}}
	metainfo := clienttest.Untracked(torrenttest.Options{Version: version, Name: name}, p.entries)
	meta, err := torrent.Parse(metainfo)
	if err != nil {
		r.t.Fatal(err)
	}
	if p.hash = meta.V1Hex(); p.hash == "" {
		p.hash = meta.V2Hex()
	}
	if len(as.Unwanted) > 0 {
		clear(p.entries[1].Data[3*16384-40_000 : 6*16384-40_000])
	}
	torrenttest.Lay(r.t, h.Path("content", name), p.entries)
	if as.Dir = h.Path("content", ""); len(h.Config.Backend.Paths) > 0 {
		as.Dir = h.Config.Backend.Paths[0].Client
	}
	h.program.Seed(r.t, metainfo, as)
	return p
}

// torrentState is what control shows of a torrent.
type torrentState struct {
	Name, Category   string
	Labels           []string
	ShareLimits      *backend.Limits `json:"share_limits"`
	Stopped          bool
	PartialSelection bool   `json:"partial_selection"`
	BackendState     string `json:"backend_state"`
	Absent           bool
}

func (r *clientRig) state(h *holder, name string) (s torrentState, there bool) {
	r.t.Helper()
	r.Do("POST", "/daemons/"+h.ID.String()+"/inventory", map[string]any{"scope": "resources"}, 200, nil)
	var page struct{ Items []torrentState }
	r.Do("GET", "/daemons/"+h.ID.String()+"/resources", nil, 200, &page)
	for _, s := range page.Items {
		if s.Name == name && !s.Absent && s.BackendState != "not_managed" {
			return s, true
		}
	}
	return s, false
}

// holds checks the state. What is not stopped counts as seeding, in a directory too.
func (r *clientRig) holds(h *holder, want torrentState) {
	r.t.Helper()
	if want.BackendState = "stopped_complete"; !want.Stopped {
		want.BackendState = "seeding"
	}
	var got torrentState
	r.Eventually("daemon "+h.Name+" to read its files", func() bool { // a directory does so again when a job's links to them go
		got, _ = r.state(h, want.Name)
		return h.program != nil || got.BackendState != "stopped_incomplete"
	})
	if !reflect.DeepEqual(got, want) {
		r.t.Fatalf("daemon %s has\n%+v %+v, want\n%+v %+v", h.Name, got, got.ShareLimits.Message(), want, want.ShareLimits.Message())
	}
}

// warns checks that one warning of a preview has the words, or none.
func (r *clientRig) warns(p archivePreview, words string, want bool) {
	r.t.Helper()
	if p.State != "passed" {
		r.t.Fatalf("preview %s: %+v", p.State, p.Error)
	}
	if all := strings.Join(p.Warnings, "\n"); strings.Contains(all, words) != want {
		r.t.Errorf("%s to %s: want %q %v in the warnings:\n%s", r.nas.Name, r.vault.Name, words, want, all)
	}
}

// move takes a torrent from one holder to the next by a transfer and an eviction; before and after are its states at the two.
// A thorough one has what concerns each holder alone between them: an eviction that is taken back, and an adoption.
func (r *clientRig) move(from, to *holder, p archivePreview, before, after torrentState, thorough bool) {
	r.t.Helper()
	name := before.Name
	had := listing(r.t, from.Path("content", ""))
	copied := r.await(r.startJob(p).ID, "completed")
	if _, e := copied.step("verify"); e["pieces_good"] != e["pieces_checked"] || e["pieces_good"] == nil {
		r.t.Errorf("%s to %s: verify %v", from.Name, to.Name, e)
	}
	r.holds(from, before)
	r.holds(to, after)
	r.rest()

	parent := copied.ID
	if thorough {
		r.evictAndRestore(from, parent, before, had)
		parent = r.adopt(to, after)
	}
	r.hurry(r.startJob(r.preview(r.evict(parent, name, map[string]any{"policies": map[string]any{"trash_retention_seconds": 0}}))).ID, "completed")
	r.rest()
	r.holds(to, after)
	for left := range listing(r.t, from.Path("content", "")) {
		if strings.HasPrefix(left, name+"/") && !(before.PartialSelection && strings.HasPrefix(left, name+"/b/extra")) {
			r.t.Errorf("daemon %s has given up the torrent and still has %s", from.Name, left)
		}
	}
	if err := os.RemoveAll(from.Path("content", name)); err != nil {
		r.t.Fatal(err)
	}
}

func (r *clientRig) evictAndRestore(from *holder, parent string, state torrentState, had map[string]string) {
	r.t.Helper()
	evicted := r.awaitWait(r.startJob(r.preview(r.evict(parent, state.Name, nil))).ID, "retention")
	if s, there := r.state(from, state.Name); there {
		r.t.Fatalf("daemon %s still has %+v", from.Name, s)
	}
	r.restores(evicted.ID, had)
	r.holds(from, state)
	r.rest()
}

func (r *clientRig) adopt(h *holder, state torrentState) (job string) {
	r.t.Helper()
	p := r.preview(map[string]any{"operation": "adopt", "source": map[string]any{"daemon": h.ID, "resource": r.resource(h.machine, state.Name)},
		"destination": map[string]any{"root": h.Name + "-content"}})
	job = r.await(r.startJob(p).ID, "completed").ID
	r.rest()
	return job
}

// intact compares the first and the last file, which are always wanted.
func (r *clientRig) intact(h *holder, p pack) {
	r.t.Helper()
	there := listing(r.t, h.Path("content", p.name))
	for _, e := range []torrenttest.Entry{p.entries[0], p.entries[2]} {
		if there[e.Path] != string(e.Data) {
			r.t.Errorf("daemon %s has other bytes of %s", h.Name, e.Path)
		}
	}
}
