package policy

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
)

const (
	box = iota + 1
	attic
	cellar
	shed
)

var daemonNames = []string{box: "box", attic: "attic", cellar: "cellar", shed: "shed"}

func idOf(no int64) uuid.UUID { return uuid.UUID{15: byte(no)} }

func at(list ...int64) (places []Place) {
	for _, no := range list {
		places = append(places, Place{Daemon: idOf(no)})
	}
	return places
}

// scene is four daemons with routes between all, and one film at box that has seeded for 10 days at ratio 3. Its policy: two
// copies, one on attic, and the source given up after 30 days at ratio 2.
type scene struct {
	*world
	film    *copies.Content
	rule    *Rule
	commits []*batch.Commit
}

func newScene() *scene {
	w := &world{now: time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC), machines: map[int64]*batch.Machine{}, roots: map[int64][]*pb.StorageEntry{},
		listed: map[int64]time.Time{}, routes: map[way]bool{}, givenUp: map[string][]givenUp{}, attempts: map[string][]attempt{}, open: map[string]openJob{}}
	for no := int64(box); no <= shed; no++ {
		w.machines[no], w.listed[no] = &batch.Machine{No: no, ID: idOf(no), Name: daemonNames[no], Online: true}, w.now
		w.roots[no] = []*pb.StorageEntry{{RootId: "media", FreeBytes: uint64(10-no) << 30}}
		for to := int64(box); to <= shed; to++ {
			w.routes[way{no, to}] = true
		}
	}
	s := &scene{world: w}
	s.film = s.content("film")
	s.put(s.film, box).Summary.Seeding = &pb.SeedingFacts{Seconds: 10 * 86400, Ratio: 3}
	s.rule = &s.policy(Rule{Source: idOf(box), Copies: 2, On: at(attic), GiveUp: &GiveUp{Seeded: 30 * day, Ratio: 2}}).Rule
	return s
}

func (s *scene) policy(r Rule) *Policy {
	r.Selection.Paths, r.Every = []string{"media/finished"}, DefaultEvery
	p := &Policy{No: int64(len(s.policies) + 1), Name: fmt.Sprint("p", len(s.policies)+1), Rule: r, Enabled: true}
	s.policies = append(s.policies, p)
	return p
}

func (s *scene) content(name string) *copies.Content {
	key := fmt.Sprint(name, len(s.contents))
	c := &copies.Content{Key: "tree:" + key, Name: name, Bytes: 1 << 30, Identity: &pb.ResourceIdentity{TreeFingerprint: key, DisplayName: name}}
	s.contents = append(s.contents, c)
	return c
}

// put is a copy that nobody has read back.
func (s *scene) put(c *copies.Content, no int64) *copies.Copy {
	x := &copies.Copy{DaemonNo: no, DaemonID: idOf(no), Daemon: daemonNames[no], Online: true, ResourceID: c.Name, Complete: true,
		Summary: &pb.ResourceSummary{ContentRootId: "media", RelativeDir: "finished", FileCount: 1,
			Resource: &pb.ResourceRef{ResourceId: c.Name, Identity: c.Identity}}}
	c.Copies = append(c.Copies, x)
	setApart(c)
	return x
}

func (s *scene) plan(p *Policy) Plan {
	s.indexFolders(nil)
	return s.world.plan(p)
}

func (s *scene) asTorrent() { s.film.Key, s.film.Identity.InfohashV1 = "btih:ab", "ab" }

// setApart gives each copy a disk of its own.
func setApart(c *copies.Content) {
	c.Pairs = nil
	for a := range c.Copies {
		for b := a + 1; b < len(c.Copies); b++ {
			c.Pairs = append(c.Pairs, copies.Pair{A: a, B: b, Bytes: copies.No, Disk: copies.No})
		}
	}
}

// blur makes unknown whether the last two copies share a disk.
func (s *scene) blur() { s.film.Pairs[len(s.film.Pairs)-1].Disk = copies.Unknown }

func (s *scene) commit(x *copies.Copy) *copies.Copy {
	x.ReadAt = s.now
	s.commits = append(s.commits, &batch.Commit{JobNo: int64(len(s.commits) + 1), Job: uuid.New(), SourceNo: box, TargetNo: x.DaemonNo, From: x.ResourceID, Copy: x.Summary.Resource})
	s.world.commits = batch.NewCommits(s.commits)
	return x
}

// copied is a copy of the film that a job has made.
func (s *scene) copied(no int64) *copies.Copy { return s.commit(s.put(s.film, no)) }

func (s *scene) seeded() { s.film.Copies[0].Summary.Seeding.Seconds = 31 * 86400 }

// ripe is a film that may be given up.
func (s *scene) ripe() { s.seeded(); s.copied(attic); s.copied(cellar) }

func (s *scene) giveUp(no int64) {
	for _, p := range s.policies {
		if s.covers(p, s.film) {
			s.givenUp[s.film.Key] = append(s.givenUp[s.film.Key], givenUp{policyNo: p.No, daemonNo: no, name: "film", at: s.now})
		}
	}
	s.lose(no)
}

func (s *scene) lose(no int64) {
	s.film.Copies = slices.DeleteFunc(s.film.Copies, func(x *copies.Copy) bool { return x.DaemonNo == no })
	setApart(s.film)
}

func (s *scene) offline(no int64) {
	if s.machines[no].Online = false; s.film.At(no) != nil {
		s.film.At(no).Online = false
	}
}

func (s *scene) tried(op pb.JobOperation, target int64, state batch.ItemState, ago time.Duration) {
	s.attempts[s.film.Key] = append(s.attempts[s.film.Key], attempt{key: s.film.Key, policyNo: 1, operation: op, sourceNo: box, targetNo: target, state: state,
		detail: "it broke", endedAt: s.now.Add(-ago)})
}

func stepText(d Decision) string {
	if d.Step == nil {
		return "-"
	}
	word := archive.Word(d.Step.Request.Operation)
	if d.Step.Request.Refresh {
		word = "refresh"
	}
	return fmt.Sprintf("%s %s>%s", word, d.Step.Source.Name, d.Step.Target.Name)
}

func TestPlan(t *testing.T) {
	for _, c := range []struct {
		name      string
		set       func(*scene)
		verdict   Verdict
		step, why string
	}{
		{"new content", func(*scene) {}, Due, "transfer box>attic", "there must be a copy on attic"},
		{"two copies, none where it must be", func(s *scene) { s.copied(cellar) }, Due, "transfer box>attic", "a copy on attic"},
		{"still seeding", func(s *scene) { s.copied(attic) }, Met, "-", "seeded 10 days of 30 days, ratio 3 of 2"},
		{"ratio just short", func(s *scene) { s.ripe(); s.film.Copies[0].Summary.Seeding.Ratio = 1.999 }, Met, "-", "ratio 1.99 of 2"},
		{"seeding unknown", func(s *scene) { s.ripe(); s.film.Copies[0].Summary.Seeding = nil }, Met, "-", "no torrent client"},
		{"due: another copy first", func(s *scene) { s.seeded(); s.copied(attic) }, Due, "transfer box>cellar", "without box there would be 1 of 2 copies"},
		{"due, and nowhere to go", func(s *scene) { s.seeded(); s.copied(attic); delete(s.machines, cellar); delete(s.machines, shed) }, Unmet, "-", "no other daemon"},
		{"due and safe", (*scene).ripe, Due, "evict box>attic", "2 copies will stay"},
		{"the order of To", func(s *scene) { s.rule.On, s.rule.To = nil, at(shed, cellar) }, Due, "transfer box>shed", "1 of 2 copies"},
		{"online first", func(s *scene) { s.rule.On, s.rule.To = nil, at(shed, cellar); s.offline(shed) }, Due, "transfer box>cellar", ""},

		{"shared bytes are one copy", func(s *scene) { s.copied(attic); s.film.Pairs = []copies.Pair{{A: 0, B: 1, Bytes: copies.Yes}} }, Due, "transfer box>cellar", "share bytes"},
		{"what stays shares a disk", func(s *scene) { s.ripe(); s.film.Pairs = []copies.Pair{{A: 1, B: 2, Disk: copies.Yes}} }, Due, "transfer box>shed", "1 of 2"},
		{"unknown disks are said", func(s *scene) { s.copied(attic); s.blur() }, Met, "-", "2 copies, but whether box and attic share a disk is unknown"},
		{"and free nothing", func(s *scene) { s.ripe(); s.blur() }, Unmet, "-", "cannot be evicted: policy p1 keeps 2 copies, and whether attic and cellar share"},
		{"a client's word is said", func(s *scene) { s.put(s.film, attic).Claimed = true }, Met, "-", "only its torrent client says that the one at attic"},
		{"a copy that is being verified", func(s *scene) { x := s.put(s.film, attic); x.Complete, x.Verifying = false, true }, Waiting, "-", "being verified"},
		{"an incomplete copy is completed", func(s *scene) { s.put(s.film, attic).Complete = false }, Due, "transfer box>attic", ""},
		{"a rotten copy is left to a person", func(s *scene) { s.copied(attic).Damaged = 1 }, Unmet, "transfer box>cellar", "at attic is corrupt"},
		{"a rotten copy keeps the source", func(s *scene) { s.ripe(); s.copied(shed); s.film.At(attic).Damaged = 1 }, Unmet, "-", "corrupt"},
		{"a rotten source is why a copy lacks", func(s *scene) { s.film.At(box).Damaged = 1; s.copied(attic); s.rule.To = at(attic) }, Unmet, "-", "at box is corrupt"},
		{"a rotten source is not copied", func(s *scene) { s.film.At(box).Damaged = 1; s.copied(cellar) }, Due, "transfer cellar>attic", ""},
		{"downloading", func(s *scene) { s.film.At(box).Complete = false }, Waiting, "-", "not complete"},
		{"a copy that nobody read", func(s *scene) { s.seeded(); s.copied(attic); s.put(s.film, cellar) }, Due, "adopt cellar>cellar", "verified first"},
		{"or not for long", func(s *scene) { s.ripe(); s.film.At(attic).ReadAt = s.now.Add(-91 * day) }, Due, "adopt attic>attic", "verified first"},
		{"the clock is behind", func(s *scene) { s.ripe(); s.clockBehind = true }, Waiting, "-", "clock is behind"},
		{"an offline copy keeps", func(s *scene) { s.copied(attic); s.offline(attic) }, Met, "-", ""},
		{"an offline copy frees nothing", func(s *scene) { s.ripe(); s.offline(cellar) }, Waiting, "-", "cellar is offline"},

		{"another policy's number", func(s *scene) { s.ripe(); s.policy(Rule{Source: idOf(box), Copies: 3}).Enabled = false }, Unmet, "-", "p2 keeps 3 copies, and 2 would stay"},
		{"another policy's place", func(s *scene) { s.ripe(); s.policy(Rule{Source: idOf(attic), Copies: 1, On: at(box)}) }, Unmet, "-", "p2 requires a copy at box"},
		{"another policy's copy first", func(s *scene) { s.ripe(); s.policy(Rule{Source: idOf(box), Copies: 1, On: at(shed)}) }, Waiting, "-", "until shed has"},
		{"kept after the source", func(s *scene) { s.ripe(); s.giveUp(box); s.lose(cellar) }, Due, "transfer attic>cellar", "1 of 2"},
		{"never back", func(s *scene) {
			s.ripe()
			s.giveUp(box)
			s.lose(cellar)
			s.policies[0].Rule = Rule{Source: idOf(attic), Copies: 2, To: at(box)}
		}, Unmet, "-", "no other daemon"},
		{"back only when a person says so", func(s *scene) {
			s.ripe()
			s.giveUp(box)
			s.policies[0].Rule, s.policies[0].UpdatedAt = Rule{Source: idOf(attic), Copies: 2, On: at(box)}, s.now.Add(time.Second)
		}, Due, "transfer attic>box", "a copy on box"},
		{"lost after the source", func(s *scene) { s.ripe(); s.giveUp(box); s.contents = nil }, Unmet, "-", "no daemon lists it"},
		{"taken back by a person", func(s *scene) { s.ripe(); s.tried(evict, attic, batch.Cancelled, 90*day) }, Waiting, "-", "undone"},
		{"a job has it", func(s *scene) { s.ripe(); s.open["film0"] = openJob{} }, Waiting, "-", "working on it"},
		{"short while in the trash", func(s *scene) {
			s.ripe()
			s.giveUp(box)
			s.lose(cellar)
			s.open["film0"] = openJob{trash: true, sourceNo: box}
		}, Due, "transfer attic>cellar", "1 of 2"},
		{"wanted where it is in the trash", func(s *scene) {
			s.ripe()
			s.lose(cellar)
			s.rule.On = at(cellar)
			s.open["film0"] = openJob{trash: true, sourceNo: cellar}
		}, Unmet, "transfer box>shed", "jobs restore"},
		{"only in the trash", func(s *scene) {
			s.ripe()
			s.giveUp(box)
			s.lose(cellar)
			s.contents[0].At(attic).Complete = false
			s.open["film0"] = openJob{trash: true, sourceNo: box}
		}, Unmet, "-", "jobs restore"},

		{"just copied, not listed yet", func(s *scene) {
			s.asTorrent()
			s.tried(transfer, attic, batch.Done, time.Minute)
		}, Waiting, "-", "attic has yet to list"},
		{"copied twice, gone twice", func(s *scene) {
			s.rule.Copies = 1
			s.tried(transfer, attic, batch.Done, 3*time.Hour)
			s.tried(transfer, attic, batch.Done, 90*time.Minute)
		}, Unmet, "-", "do not show it"},
		{"failed: elsewhere meanwhile", func(s *scene) { s.tried(transfer, attic, batch.Failed, time.Minute) }, Unmet, "transfer box>cellar", "it broke"},
		{"failed once: again after 15 minutes", func(s *scene) { s.tried(transfer, attic, batch.Failed, 15*time.Minute) }, Unmet, "transfer box>attic", "it broke"},
		{"failed twice: not yet", func(s *scene) {
			s.rule.Copies = 1
			s.tried(transfer, attic, batch.Failed, time.Hour)
			s.tried(transfer, attic, batch.Failed, 29*time.Minute)
		}, Unmet, "-", "it broke"},
		{"no route", func(s *scene) { s.routes = nil }, Unmet, "-", "no route leads from box to attic"},
		{"no room", func(s *scene) { s.rule.Copies, s.film.Bytes = 1, 8<<30 }, Unmet, "-", "no space for 8.0 GiB"},
		{"which root", func(s *scene) { s.rule.Copies, s.roots[attic] = 1, []*pb.StorageEntry{{RootId: "a"}, {RootId: "b"}} }, Unmet, "-", "as attic:a"},
		{"a stranger in its place", func(s *scene) { s.rule.Copies = 1; s.put(s.content("film"), attic) }, Unmet, "-", "other content exists"},
		{"an older version is added to", func(s *scene) { s.commit(s.put(s.content("film"), attic)) }, Due, "transfer box>attic", ""},
		{"but not one that is copied back", func(s *scene) {
			s.commit(s.put(s.content("film"), attic))
			s.rule.Copies = 1
			s.policy(Rule{Source: idOf(attic), Copies: 2, On: at(box)})
		}, Unmet, "-", "which policy p2 keeps"},
	} {
		s := newScene()
		c.set(s)
		list := s.plan(s.policies[0]).Decisions
		i := slices.IndexFunc(list, func(d Decision) bool { return d.Key == s.film.Key })
		if i < 0 {
			t.Errorf("%s: the film is not covered", c.name)
			continue
		}
		d := list[i]
		if d.Verdict != c.verdict || stepText(d) != c.step || !strings.Contains(d.Why, c.why) {
			t.Errorf("%s: %s, %s, %q; want %s, %s, %q", c.name, d.Verdict, stepText(d), d.Why, c.verdict, c.step, c.why)
		}
		if d.Step != nil && !s.planner(s.policies[0]).admits(s.film, itemOf(d)) {
			t.Errorf("%s: the step would not be admitted", c.name)
		}
	}
}

func itemOf(d Decision) *batch.Item {
	return &batch.Item{SourceNo: d.Step.Source.No, TargetNo: d.Step.Target.No, Request: d.Step.Request}
}

func TestAQueuedEvictionIsJudgedAgain(t *testing.T) {
	for name, change := range map[string]func(*scene){
		"a copy is gone":      func(s *scene) { s.lose(cellar) },
		"a disk is unknown":   (*scene).blur,
		"a copy is rotten":    func(s *scene) { s.film.At(cellar).Damaged = 1 },
		"a daemon is offline": func(s *scene) { s.offline(attic) },
		"a job has begun":     func(s *scene) { s.open["film0"] = openJob{} },
		"a new policy":        func(s *scene) { s.policy(Rule{Source: idOf(attic), Copies: 3}) },
		"moved at the source": func(s *scene) { s.film.At(box).Summary.RelativeDir = "keep" },
		"disabled":            func(s *scene) { s.policies[0].Enabled = false },
	} {
		s := newScene()
		s.ripe()
		it := itemOf(s.plan(s.policies[0]).Decisions[0])
		if change(s); s.planner(s.policies[0]).admits(s.film, it) {
			t.Errorf("%s: admitted", name)
		}
	}
}

func TestAPurgeIsJudgedAgain(t *testing.T) {
	for _, c := range []struct {
		change func(*scene)
		want   string
	}{
		{func(*scene) {}, ""},
		{func(s *scene) { s.policy(Rule{Source: idOf(attic), Copies: 3}) }, ""}, // it came later, and has promised nothing
		{func(s *scene) { s.lose(cellar) }, "p1 keeps 2 copies, and 1 would stay"},
		{func(s *scene) { s.film.At(cellar).Damaged = 1 }, "1 would stay"},
		{(*scene).blur, "share a disk is unknown"},
		{func(s *scene) { s.offline(cellar) }, "1 would stay"},
		{func(s *scene) { s.lose(cellar); s.put(s.film, shed) }, "1 would stay"},
		{func(s *scene) { s.lose(attic); s.copied(shed) }, "p1 requires a copy at attic"},
		{func(s *scene) { s.film = nil }, "p1 requires a copy at attic"},
	} {
		s := newScene()
		s.ripe()
		s.giveUp(box)
		c.change(s)
		if got := s.lacking(s.film, eviction{sourceNo: box, policies: []int64{1}}); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}

func TestWhatIsNotHashedIsInThePlan(t *testing.T) {
	s := newScene()
	named := func(name string) *pb.ResourceSummary {
		return &pb.ResourceSummary{ContentRootId: "media", Resource: &pb.ResourceRef{Identity: &pb.ResourceIdentity{DisplayName: name}}}
	}
	s.unhashed = map[int64]inventory.Unhashed{box: {Named: []*pb.ResourceSummary{named("finished"), named("other")}, Others: 3}}
	plan := s.plan(s.policies[0])
	if d := plan.Decisions; len(d) != 2 || d[1].Name != "finished" || d[1].Verdict != Waiting || !strings.Contains(d[1].Why, "not hashed") ||
		len(plan.Notes) != 1 || !strings.Contains(plan.Notes[0].String(), "3 more resources") {
		t.Errorf("%+v", plan)
	}
}

func TestRoomIsSharedOut(t *testing.T) {
	s := newScene()
	s.rule.Copies = 1
	for i := range 9 {
		s.put(s.content(fmt.Sprint("more", i)), box)
	}
	counts := map[Verdict]int{}
	for _, d := range s.plan(s.policies[0]).Decisions {
		counts[d.Verdict]++
	}
	if counts[Due] != 7 || counts[Unmet] != 3 { // of 8 GiB one stays free
		t.Errorf("got %v", counts)
	}
}

// Whatever policies there are, their work comes to an end, no daemon gets back what it gave up, and no eviction takes a policy
// below its number.
func TestRandomPoliciesComeToRest(t *testing.T) {
	evictions := 0
	for seed := range uint64(2000) {
		random, s := rand.New(rand.NewPCG(seed, 1)), newScene()
		s.policies = nil
		for range 1 + random.IntN(4) {
			order := random.Perm(4)
			r := Rule{Source: idOf(int64(order[0] + 1)), Copies: 1 + random.IntN(3)}
			if random.IntN(2) == 0 {
				r.On = at(int64(order[1] + 1))
			}
			if random.IntN(3) > 0 {
				r.GiveUp = &GiveUp{}
			}
			s.policy(r)
		}
		for steps := 0; ; steps++ {
			var all []*Step
			for _, p := range s.policies {
				if d := s.plan(p).Decisions; len(d) > 0 && d[0].Step != nil {
					all = append(all, d[0].Step)
				}
			}
			if len(all) == 0 {
				break
			}
			if steps > 16 {
				t.Fatalf("seed %d: no rest", seed)
			}
			switch step := all[random.IntN(len(all))]; step.Request.Operation {
			case transfer:
				if s.wasGivenUp(s.film, step.Target.No) {
					t.Fatalf("seed %d: copied back to %s", seed, step.Target.Name)
				}
				s.copied(step.Target.No)
			case adopt:
				s.commit(s.film.At(step.Target.No))
			case evict:
				evictions++
				s.giveUp(step.Source.No)
				for _, p := range s.policies {
					if s.covers(p, s.film) && (s.film.Independent() < p.Rule.Copies || len(s.missing(&p.Rule, s.film)) > 0) {
						t.Fatalf("seed %d: %s is no longer met", seed, p.Name)
					}
				}
			}
		}
	}
	if evictions < 200 {
		t.Errorf("only %d evictions", evictions)
	}
}

func TestInventoriesAreAskedForNoMoreThanNeeded(t *testing.T) {
	s, looks := newScene(), 0
	service := &Service{}
	s.policies[0].UpdatedAt, s.rule.To = s.now, at(cellar)
	s.offline(cellar)
	for end := s.now.Add(day); s.now.Before(end); {
		due, next := service.stale(s.world)
		for _, m := range due {
			if s.listed[m.No] = s.now; m.No == box {
				looks++
			} else if m.No != attic {
				t.Fatalf("%s is asked", m.Name)
			}
		}
		if len(due) == 0 {
			s.now = next
		}
	}
	if looks < 24 || looks > 30 {
		t.Errorf("%d looks in the first day", looks)
	}
	s.policies[0].Enabled = false
	if due, next := service.stale(s.world); len(due) > 0 || !next.IsZero() {
		t.Errorf("a dry run looks by itself: %v, %v", due, next)
	}
}
