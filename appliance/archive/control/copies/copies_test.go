package copies

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
	"signalbox/store/storetest"
)

const day = 24 * time.Hour

func TestVerdicts(t *testing.T) {
	now := time.Unix(2e9, 0)
	// A copy is a daemon's letter and words: it is complete and unread on a machine of its own unless they say otherwise.
	build := func(text string) *Copy {
		name, words, _ := strings.Cut(text, " ")
		has := func(word string) bool { return strings.Contains(words, word) }
		disk := &pb.RootDisk{RootId: "r", Device: uint64(name[0]), Remote: has("nfs")}
		x := &Copy{DaemonNo: int64(name[0]), Daemon: name, Online: !has("offline"), Complete: !has("partial"), ResourceID: text,
			Summary: &pb.ResourceSummary{ContentRootId: "r"}, hardware: &pb.Hardware{BootSha256: name, Roots: []*pb.RootDisk{disk}}}
		for word, do := range map[string]func(){
			"read":  func() { x.ReadAt = now.Add(-24 * day) },
			"long":  func() { x.ReadAt = now.Add(-91 * day) },
			"old":   func() { x.hardware = nil },
			"sda":   func() { x.hardware.BootSha256, disk.Drives = "host", []string{"sda"} },
			"sdb":   func() { x.hardware.BootSha256, disk.Drives = "host", []string{"sdb"} },
			"zfs":   func() { x.hardware.BootSha256 = "host" },
			"share": func() { x.Summary.Mounts = []*pb.Mount{{Path: "m", Device: 1, Remote: true, Encloses: true}} },
			"inner": func() { x.Summary.Mounts = []*pb.Mount{{Path: "m", Device: 1, Remote: true}} },
			"local": func() {
				x.Summary.Mounts = []*pb.Mount{{Path: "m", Device: 1, Drives: []string{"sdb"}, Encloses: true}}
			},
			"word":   func() { x.Claimed = true },
			"tower":  func() { disk.Name = "tower" },
			"shelf":  func() { disk.Name = "shelf" },
			"checks": func() { x.Complete, x.Verifying = false, true },
			"linked": func() { x.origin, x.linked = place{'a', "a"}, true },
			"rotten": func() { x.Damaged, x.Report = 2, &pb.CopyReport{Findings: []*pb.FileFinding{{Path: "f", Kind: 1}}} },
		} {
			if has(word) {
				do()
			}
		}
		return x
	}
	const good = "safe: 2 copies; every byte at b was verified 24 days ago"
	const unsure = "unproven: 2 copies, but whether a and b share a disk is unknown (root.disk in their configurations can say)"
	const mounted = "unproven: 2 copies, but whether a and b share a disk is unknown: at a it lies on another mount (m) than its root"
	for copies, want := range map[string]string{
		"a tower share, b shelf read":     mounted,
		"a tower inner, b shelf read":     mounted,
		"a tower local, b tower read":     good,
		"a sda local, b sdb read":         "shared: the copies at a and b are on one disk",
		"a, b read":                       good,
		"a sda, b sdb read":               good,
		"a, b read, c linked":             good,
		"a, b read, c nfs":                good,
		"a, b read, c word":               good,
		"a shelf, b nfs tower read":       good,
		"a tower, b nfs tower read":       "shared: the copies at a and b are on one disk",
		"a sda shelf, b sda tower read":   "shared: the copies at a and b are on one disk",
		"a, b nfs tower read":             unsure,
		"a word, b read":                  "unproven: 2 copies, but only its torrent client says that the one at a is complete (a scrub finds out)",
		"a read, b checks":                "single: only a has a complete copy; the one at b is being verified",
		"a, b nfs read":                   unsure,
		"a, b old read":                   unsure,
		"a offline, b read":               unsure,
		"a zfs, b zfs read":               unsure,
		"a, b":                            "unread: 2 copies, but none was ever verified",
		"a, b long":                       "unread: 2 copies, but the last verification is too old: every byte at b was verified 91 days ago",
		"a, b, c partial read":            "unread: 2 copies, but none was ever verified",
		"a sda, b sda read":               "shared: the copies at a and b are on one disk",
		"a, b linked read":                "shared: the copies at a and b share their bytes (hard links or clones)",
		"a, b linked, c linked read":      "shared: the copies at a and b share their bytes (hard links or clones)",
		"b nfs linked read, c nfs linked": "shared: the copies at b and c share their bytes (hard links or clones)",
		"a read":                          "single: only a has a copy",
		"a, a read":                       "single: only a has a copy",
		"a read, b partial":               "single: only a has a complete copy; the one at b is not",
		"a partial, b partial":            "incomplete: no copy is complete",
		"a read, b read, c rotten":        "rotten: f and 1 more are corrupt at c",
	} {
		c := &Content{}
		for text := range strings.SplitSeq(copies, ", ") {
			c.Copies = append(c.Copies, build(text))
		}
		if c.judge(now, DefaultMaxAge); string(c.Verdict)+": "+c.Reason != want {
			t.Errorf("%s:\n got %s: %s\nwant %s", copies, c.Verdict, c.Reason, want)
		}
	}
}

// rig is a service with two daemons.
type rig struct {
	*Service
	t     testing.TB
	db    *store.DB
	links []archive.Link
	rots  int
}

type noBackups struct{}

func (noBackups) Ends(store.Reader) ([]Backup, error)           { return nil, nil }
func (noBackups) Judged(context.Context) ([]Backup, error)      { return nil, nil }
func (noBackups) ScrubAt(*store.Tx, int64) (int, uint64, error) { return 0, 0, nil }

func newRig(t testing.TB) *rig {
	r, hub := &rig{t: t, db: storetest.Open(t)}, wake.New()
	commands := command.NewQueue(r.db, registry.New(r.db, registry.Options{Clock: clock.System(), Hub: hub}), command.Options{Clock: clock.System(), Hub: hub})
	r.Service = New(r.db, Options{Settings: Settings{Age: 90 * day}, Commands: commands, Clock: clock.System(), Hub: hub, Scrubbed: func(*pb.CopyReport) {},
		Backups: func() Backups { return noBackups{} },
		Fence:   func(*store.Tx, archive.Link) error { return nil },
		OnAlert: func(*store.Tx, uuid.UUID, Alert, bool) error { return nil },
		OnRot:   func(*store.Tx, archive.DaemonRef, *pb.CopyReport) error { r.rots++; return nil }})
	commands.Handle(archive.ScrubCopies, r.Service)
	r.write(func(tx *store.Tx) error {
		for no, name := range []string{"attic", "cellar"} {
			r.links = append(r.links, archive.Link{Daemon: archive.DaemonRef{No: int64(no + 1), ID: uuid.New()}})
			if err := tx.Do(`INSERT INTO daemons (id, name, role, software, major, minor, negotiated_minor, limits, generation, generation_used,
				instance_id, state_epoch, epoch_since, first_epoch, online, registered_at, last_seen_at, created_at)
				VALUES (?1, ?2, 3, '', 2, 0, 0, x'', 1, 1, ?1, ?1, 1, ?1, 1, 1, 1, 1)`, r.links[no].Daemon.ID, name); err != nil {
				return err
			}
		}
		for _, l := range r.links {
			if err := putHardware(tx, l.Daemon.No, &pb.Hardware{BootSha256: l.Daemon.ID.String(), Roots: []*pb.RootDisk{{RootId: "r"}}}); err != nil {
				return err
			}
		}
		return nil
	})
	return r
}

func (r *rig) write(fn func(*store.Tx) error) {
	r.t.Helper()
	if err := r.db.Update(r.t.Context(), "test", fn); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) ref(daemon, n int) *pb.ResourceRef {
	return &pb.ResourceRef{ClientId: r.links[daemon].Daemon.ID.String(), ResourceId: fmt.Sprint("tree:", n),
		Identity: &pb.ResourceIdentity{TreeFingerprint: fmt.Sprintf("%064x", n), DisplayName: fmt.Sprintf("film %06d", n/2)}}
}

// hold gives both daemons n resources, of two files and 100 bytes each.
func (r *rig) hold(n int) {
	r.write(func(tx *store.Tx) error {
		for i := range 2 * n {
			ref := r.ref(i%2, i/2)
			b, _ := archive.Stored(&pb.ResourceSummary{Resource: ref, LogicalBytes: 100, SelectedBytes: 100, CompletedSelectedBytes: 100, FileCount: 2, ContentRootId: "r"})
			if err := tx.Do(`INSERT INTO daemon_resources (daemon_no, resource_id, name, tree, summary, revision, first_query, seen_at)
				VALUES (?, ?, ?, ?, ?, 1, 1, 1)`, i%2+1, ref.ResourceId, ref.Identity.DisplayName, ref.Identity.TreeFingerprint, b); err != nil {
				return err
			}
		}
		return nil
	})
}

func (r *rig) secondGoesOffline() {
	r.write(func(tx *store.Tx) error { return tx.Do(`UPDATE daemons SET online = 0 WHERE daemon_no = 2`) })
}

func (r *rig) report(m *pb.CopyReport) {
	r.t.Helper()
	if _, err := r.Reports(r.t.Context(), r.links[0], &pb.CopyReports{Sequence: 1, Copies: []*pb.CopyReport{m}}); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) is(n int, want Verdict) *Content {
	r.t.Helper()
	c, err := r.Show(r.t.Context(), KeyOf(r.ref(0, n).Identity), 0)
	if err != nil || c.Verdict != want {
		r.t.Fatalf("content %d is not %s: %+v, %v", n, want, c, err)
	}
	return c
}

func (r *rig) read(n int, key string, at time.Time, files, bytes int64) {
	r.write(func(tx *store.Tx) error {
		return tx.Do(`INSERT OR REPLACE INTO archive_copies (daemon_no, resource_id, verified_key, verified_at, verified_files, verified_bytes)
			VALUES (1, ?, ?, ?, ?, ?)`, r.ref(0, n).ResourceId, key, at, files, bytes)
	})
}

func TestWhatCountsAsAReading(t *testing.T) {
	r := newRig(t)
	r.hold(1)
	key := KeyOf(r.ref(0, 0).Identity)
	r.read(0, key, time.Now(), 1, 50)
	r.is(0, Unread)
	r.read(0, "tree:as it was before an edit", time.Now(), 2, 100)
	r.is(0, Unread)
	r.read(0, key, time.Now(), 2, 50) // two names of one file
	r.is(0, Safe)

	r.report(&pb.CopyReport{Resource: r.ref(0, 0), ReadAt: timestamppb.New(time.Now().Add(1000 * day))})
	if at := r.is(0, Safe).At(1).ReadAt; at.After(time.Now()) {
		t.Errorf("read at %v", at)
	}
	for range 2 {
		r.report(&pb.CopyReport{Resource: r.ref(0, 0), RottenCount: 1})
	}
	if n, err := r.CountRotten(t.Context()); r.is(0, Rotten).Independent() != 1 || r.rots != 1 || n != 1 {
		t.Errorf("told %d times, %d rotten, %v", r.rots, n, err)
	}
	if _, err := r.Reports(t.Context(), r.links[1], &pb.CopyReports{Copies: []*pb.CopyReport{{Resource: r.ref(0, 0)}}}); !fault.Is(err, fault.Invalid) {
		t.Errorf("a report of another daemon's copy: %v", err)
	}
}

func TestACopyThatComesBackIsUnread(t *testing.T) {
	r := newRig(t)
	r.hold(1)
	r.read(0, KeyOf(r.ref(0, 0).Identity), time.Now(), 2, 100)
	r.report(&pb.CopyReport{Resource: r.ref(0, 0), RottenCount: 1})
	r.report(&pb.CopyReport{Resource: r.ref(0, 0), Gone: true})
	r.is(0, Unread)
}

func TestWhatAClientSaysOfATorrent(t *testing.T) {
	read := time.Unix(2e9, 0)
	of := func(bytes uint64, added time.Time) *Copy {
		r := row{known: known{verifiedKey: "btih:aa", verifiedAt: read, verifiedBytes: 100}, summary: &pb.ResourceSummary{ContentRootId: "r",
			Resource: &pb.ResourceRef{Identity: &pb.ResourceIdentity{InfohashV1: "aa"}}, LogicalBytes: bytes, CompletedSelectedBytes: bytes,
			AddedAt: timestamppb.New(added)}}
		return r.copyAt(&Machine{}, time.Time{}, nil)
	}
	if x := of(100, read.Add(time.Hour)); !x.Complete || !x.ReadAt.Equal(read) {
		t.Errorf("added by a clock that is ahead: %+v", x)
	}
	if x := of(100, read.Add(2*day)); !x.Complete || !x.ReadAt.IsZero() {
		t.Errorf("added again after its reading: %+v", x)
	}
	if x := of(0, read); x.Complete {
		t.Errorf("a magnet link: %+v", x)
	}
}

func TestAClientsWordIsNoEvidence(t *testing.T) {
	now := time.Unix(2e9, 0)
	for name, c := range map[string]struct {
		known
		claimed bool
	}{
		"never read":    {known{}, true},
		"read":          {known{verifiedKey: "btih:aa", verifiedAt: now, verifiedBytes: 100}, false},
		"read long ago": {known{verifiedKey: "btih:aa", verifiedAt: now.Add(-91 * day), verifiedBytes: 100}, true},
		"sent":          {known{sentKey: "btih:aa", sentAt: now, sentBytes: 100}, false},
		"sent in part":  {known{sentKey: "btih:aa", sentAt: now, sentBytes: 99}, true},
		"sent long ago": {known{sentKey: "btih:aa", sentAt: now.Add(-91 * day), sentBytes: 100}, true},
	} {
		r := row{known: c.known, summary: &pb.ResourceSummary{ContentRootId: "r", LogicalBytes: 100, CompletedSelectedBytes: 100, Seeding: &pb.SeedingFacts{},
			Resource: &pb.ResourceRef{Identity: &pb.ResourceIdentity{InfohashV1: "aa"}}}}
		if x := r.copyAt(&Machine{}, now.Add(-DefaultMaxAge), nil); !x.Complete || x.Claimed != c.claimed {
			t.Errorf("%s: %+v", name, x)
		}
		r.summary.BackendState = pb.BackendState_BACKEND_STATE_CHECKING
		if x := r.copyAt(&Machine{}, now.Add(-DefaultMaxAge), nil); x.Complete || !x.Verifying {
			t.Errorf("%s, while its client checks: %+v", name, x)
		}
	}
}

func TestEverythingIsScrubbed(t *testing.T) {
	r := newRig(t)
	r.hold(perCommand + 1)
	r.secondGoesOffline()
	sweeps, err := r.ScrubAll(t.Context(), uuid.Nil, true)
	if err != nil || len(sweeps) != 2 || sweeps[0].Copies != perCommand+1 || sweeps[0].Bytes != 100*(perCommand+1) || sweeps[1].Refusal == nil {
		t.Fatalf("%+v, %v", sweeps, err)
	}
	if _, err := r.ScrubAll(t.Context(), r.links[1].Daemon.ID, true); !fault.Is(err, fault.Unavailable) {
		t.Errorf("of a daemon that is offline: %v", err)
	}
	r.write(func(tx *store.Tx) error {
		to, err := store.Column[int64](tx, `SELECT daemon_no FROM daemon_commands`)
		if fmt.Sprint(to) != "[1 1]" {
			t.Errorf("commands to daemons %v", to)
		}
		return err
	})
}

func TestCopiesWithoutARecordAreOrderedOnce(t *testing.T) {
	r := newRig(t)
	r.hold(4)
	long := time.Now().Add(-100 * day)
	r.read(0, KeyOf(r.ref(0, 0).Identity), long, 2, 100)
	r.read(1, KeyOf(r.ref(0, 1).Identity), time.Now(), 2, 100)
	r.read(2, "tree:changed since", long, 2, 100)
	for _, want := range []int{1, 0} {
		if n, err := r.OrderOverdue(t.Context()); n != want || err != nil {
			t.Errorf("ordered %d, want %d: %v", n, want, err)
		}
	}
}

func TestPagesAndFilters(t *testing.T) {
	r := newRig(t)
	r.hold(25)
	r.report(&pb.CopyReport{Resource: r.ref(0, 7), RottenCount: 1})
	count := func(f Filter) int {
		seen := map[string]bool{}
		for cursor := ""; ; {
			p, err := r.List(t.Context(), f, cursor, 3) // pages end between two of one name
			if err != nil {
				t.Fatal(err)
			}
			for _, c := range p.Items {
				if seen[c.Key] {
					t.Errorf("%s twice", c.Key)
				}
				seen[c.Key] = true
			}
			if cursor = p.Next; cursor == "" {
				return len(seen)
			}
		}
	}
	for i, c := range []struct {
		Filter
		want int
	}{{Filter{}, 25}, {Filter{Text: "FILM 00001"}, 5}, {Filter{Text: KeyOf(r.ref(0, 9).Identity)}, 1}, {Filter{Daemon: uuid.New()}, 0},
		{Filter{Verdicts: []Verdict{Rotten, Safe}}, 1}} {
		if got := count(c.Filter); got != c.want {
			t.Errorf("filter %d: %d, want %d", i, got, c.want)
		}
	}
}

func TestOnePieceOfContentIsFoundByIndex(t *testing.T) {
	plan := strings.Join(storetest.Plan(t, storetest.Open(t), copiesOfKey), "\n")
	if !strings.Contains(plan, "daemon_resources_by_content") || strings.Contains(plan, "SCAN r") || strings.Contains(plan, "SCAN daemon_resources") {
		t.Error(plan)
	}
}

// BenchmarkLoad judges 25,000 pieces of content with two copies each.
func BenchmarkLoad(b *testing.B) {
	r := newRig(b)
	r.hold(25_000)
	for b.Loop() {
		if p, err := r.List(b.Context(), Filter{}, "", 100); err != nil || p.Counts[Unread] != 25_000 {
			b.Fatal(p.Counts, err)
		}
	}
}
