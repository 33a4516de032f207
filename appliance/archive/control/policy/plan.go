package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/kit/hours"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/term"
)

// Verdict is how a piece of content stands with a policy.
type Verdict string

// The verdicts.
const (
	Unmet   Verdict = "unmet" // a person must look; there may be a step all the same
	Due     Verdict = "due"   // there is a step, or a backup to make
	Waiting Verdict = "waiting"
	Met     Verdict = "met"
)

// Verdicts lists them in the order of a plan.
var Verdicts = []Verdict{Unmet, Due, Waiting, Met}

// Step is a job that a policy wants.
type Step struct {
	Source, Target *batch.Machine
	Request        job.Request
	Root           string // that it fills at the target; may be empty
	Bytes          uint64 // by so much
	Shared         uint64 // bytes of the content that the job of another member of its group accounts for; an estimate

	into spot // of a transfer
}

// Decision is what a policy makes of one piece of content.
type Decision struct {
	Key, Name string // no key: it is a backup, or the source has not hashed it yet
	Qualifier string // as in copies.Content
	Bytes     uint64
	Copies    int      // that count
	At        []string // daemons with a sound copy
	Verdict   Verdict
	Why       string
	Step      *Step
	RetryAt   time.Time // when time alone changes it; may be zero
	CalledOff bool      // a person has cancelled its step, which only a retry of the policy allows again
	Dropped   bool      // the source no longer has it, and no policy has evicted it
	Lost      bool      // Service.Forget would stop keeping it

	Held *HeldChange // may be nil

	comparing bool // it waits for its comparisons
	lacksCopy bool
	byHand    bool        // a user has evicted it
	unplaced  bool        // the check by content has found a problem with its evicted files that no job can fix
	kind      TroubleKind // if its problem says so
	targetNo  int64       // that has no space
	corrupt   bool        // one of its copies is
	backup    string      // of the row of a backup: its two ends
}

// Plan is what a policy would do now.
type Plan struct {
	Decisions []Decision     // by verdict, then those with the fewest copies first
	Notes     term.Sentences // about the policy as a whole
	Problems  []string       // the notes that make it unmet

	pairs []backups.Pair
}

const (
	// settling is how long a daemon may take to list content that a job has touched: it may have to read it again first.
	settling = time.Hour
	// patientTries is how often a step may be put off before a person is told.
	patientTries = 5
	// promptRepairs is how often a copy of one state of a folder gets files back before afterSuccess applies.
	promptRepairs = 2

	forgetAdvice = "; " + term.ForgetContent + " stops keeping it"
	lostEvicted  = "its source was evicted, and the copy at %s %s; if you have moved or deleted them yourself, " + term.ForgetContent + " stops keeping them"
)

var (
	afterFailure = loop.Backoff{Initial: 15 * time.Minute, Cap: day}
	// afterSuccess keeps a policy from carrying the same bytes over and over to where something removes them.
	afterSuccess = loop.Backoff{Initial: settling, Cap: 7 * day}
)

// planner plans for one policy.
type planner struct {
	*world
	p        *Policy
	others   []Place
	daemons  []*batch.Machine
	using    map[spot]bool   // by the steps so far; the path is the ID of a resource, with the number of the target
	promised map[spot]uint64 // by the steps so far; the path is the id of a root
	bringing map[spot]bool   // likewise; the path is the key of the content
	evicting map[string]bool // likewise: the keys of members of groups

	claiming map[spot]*copies.Copy // by the steps so far

}

func (w *world) planner(p *Policy) *planner {
	return &planner{world: w, p: p, others: w.others(&p.Rule), daemons: w.daemonsOf(&p.Rule), using: map[spot]bool{},
		promised: map[spot]uint64{}, bringing: map[spot]bool{}, evicting: map[string]bool{}, claiming: map[spot]*copies.Copy{}}
}

func (w *world) plan(p *Policy) Plan {
	pl := w.planner(p)
	wanted := pl.wantedBackups()
	plan := Plan{Decisions: append([]Decision{}, pl.backupRows(wanted)...), pairs: wanted.pairs}
	if p.Rule.Backup == nil {
		plan.Decisions = append(plan.Decisions, pl.contentRows()...)
	}
	for i := range plan.Decisions {
		d := &plan.Decisions[i]
		d.Why = term.NamePolicy(d.Why, p.Name)
		d.Why = term.NameContent(d.Why, copies.ShortKey(d.Key))
		d.Lost = d.Lost || pl.isLost(d)
	}
	plan.sort()
	if p.Rule.Backup == nil {
		plan.Notes = append(pl.notes(len(plan.Decisions)), sharedNotes(plan.Decisions)...)
		plan.Problems = pl.badPaths(plan.Decisions)
	}
	plan.Notes.Add(append(hours.Warnings(pl.p.Rule.Hours), archive.KeepFreeWarnings(pl.p.Rule.KeepFree)...)...)
	plan.Notes.Add(plan.Problems...)
	return plan
}

// contentRows decide about each torrent and folder. Of the folders that backups keep, only those to evict have a row.
func (pl *planner) contentRows() (rows []Decision) {
	p, seen := pl.p, map[string]bool{}
	hasFolderRows := !p.Rule.Refresh || p.Rule.evictsFolders()
	for _, c := range pl.contents {
		if !pl.covers(p, c) || p.backsUp(c.Key) && (!hasFolderRows || p.source(c) == nil) {
			continue
		}
		before := len(rows)
		for _, x := range c.Copies { // empty folders of one name have one key
			if d, ok := pl.withoutFiles(c, x); ok && x.DaemonID == p.Rule.Source && p.selects(x) {
				rows = append(rows, d)
			}
		}
		if len(rows) == before {
			scoped := pl.scope(p, c)
			if d := pl.locate(pl.decide(scoped), scoped); !pl.isLongDeleted(c, &d) {
				rows = append(rows, d)
			}
		}
		seen[c.Key] = true
	}
	source := pl.machine(p.Rule.Source)
	for _, r := range pl.unhashed[source.No].Named {
		if hasFolderRows && p.Rule.Selection.Fits(r) {
			rows = append(rows, Decision{Name: inventory.NameOf(r), Bytes: r.GetLogicalBytes(), Verdict: Waiting,
				Why: fmt.Sprintf("daemon %s has not hashed it yet", source.Name)})
		}
	}
	for key, list := range pl.givenUp {
		if i := slices.IndexFunc(list, func(g givenUp) bool { return g.policyNo == p.No }); i >= 0 && !seen[key] && !p.backsUp(key) {
			rows, seen[key] = append(rows, pl.locate(pl.missed(key, list[i].name), &copies.Content{Key: key})), true
		}
	}
	return pl.foldEvicted(append(rows, pl.lost(seen)...))
}

func (plan *Plan) sort() {
	slices.SortStableFunc(plan.Decisions, func(a, b Decision) int {
		return cmp.Or(slices.Index(Verdicts, a.Verdict)-slices.Index(Verdicts, b.Verdict), a.Copies-b.Copies, cmp.Compare(a.Name, b.Name), cmp.Compare(a.Key, b.Key))
	})
}

// isLongDeleted reports a single file, such as a lock file, that was deleted over a day ago. Its copy stays, and needs no row.
func (pl *planner) isLongDeleted(c *copies.Content, d *Decision) bool {
	return d.Verdict == Met && pl.deletedFile(c) && pl.now.Sub(pl.members[heldKey{pl.p.No, c.Key}].missingAt) > day
}

func (pl *planner) isLost(d *Decision) bool {
	if d.Verdict == Unmet && (d.Dropped || d.byHand || d.unplaced) {
		return true
	}
	return d.Copies == 0 && pl.evicted(pl.p, &copies.Content{Key: d.Key})
}

// missed is the decision about content that no daemon lists any more, as after its source was evicted.
func (pl *planner) missed(key, name string) Decision {
	if o, waits := pl.awaitComparisons(pl.p, key); waits {
		return Decision{Key: key, Name: name, Verdict: Waiting, Why: o.why, RetryAt: o.retryAt}
	}
	if pl.hashing(name) {
		return Decision{Key: key, Name: name, Verdict: Waiting, Why: "its copy has changed, and is being hashed"}
	}
	for _, a := range pl.attempts[key] {
		if a.state == batch.Running || pl.unlisted(a, nil) != 0 {
			return Decision{Key: key, Name: name, Verdict: Waiting, Why: "no daemon has listed it since the last job", RetryAt: pl.now.Add(settling)}
		}
	}
	return Decision{Key: key, Name: name, Verdict: Unmet,
		Why: "its source was evicted, and no daemon lists it any more: it was changed or removed, or a disk is not mounted"}
}

// hashing reports a folder of the name that another daemon than the source leaves out of its list for the moment.
func (pl *planner) hashing(name string) bool {
	return slices.ContainsFunc(pl.daemons, func(m *batch.Machine) bool { return m.ID != pl.p.Rule.Source && pl.hashingAt(m, name) })
}

func (w *world) hashingAt(m *batch.Machine, name string) bool {
	return m.Online && slices.ContainsFunc(w.unhashed[m.No].Named, func(r *pb.ResourceSummary) bool { return inventory.NameOf(r) == name })
}

// outcome is what one question of the planner comes to.
type outcome struct {
	step    *Step
	why     string // of the step, or of the wait
	problem string // for a person
	retryAt time.Time

	calledOff bool
	kind      TroubleKind    // of the problem
	targetNo  int64          // that has no space
	awaits    *batch.Machine // the target of the job that it waits for
}

func problemf(format string, args ...any) outcome {
	return outcome{problem: fmt.Sprintf(format, args...)}
}

func waitf(format string, args ...any) outcome { return outcome{why: fmt.Sprintf(format, args...)} }

func (pl *planner) decide(c *copies.Content) Decision {
	d := Decision{Key: c.Key, Name: c.Name, Qualifier: c.Qualifier, Bytes: c.Bytes, Copies: c.Independent(), Dropped: pl.dropped(pl.p, c)}
	d.At, d.corrupt = soundDaemons(c), slices.ContainsFunc(c.Copies, func(x *copies.Copy) bool { return x.Damaged > 0 })
	o, comparing := pl.awaitComparisons(pl.p, c.Key)
	if _, busy := pl.underWay(c); busy && d.Copies > 0 && pl.p.source(c) != nil || !comparing {
		o, comparing = pl.next(c), false
	}
	d.comparing, d.lacksCopy = comparing, pl.lacksCopy(c)
	target := o.awaits
	if o.step != nil {
		target = o.step.Target
	}
	if target != nil && !target.Online && target.Away.Allowed > 0 { // its absence has a limit of its own
		d.lacksCopy = false
	}
	if s := o.step; s != nil && !isTorrent(c) {
		if use := (spot{s.Target.No, s.Request.ResourceID}); pl.using[use] {
			o = waitf("another job is to bring its folder to %s", s.Target.Name)
		} else {
			pl.using[use] = true
		}
		if source := pl.p.source(c); source != nil && s.Request.Operation == transfer {
			pl.claiming[s.into] = source
		}
	}
	d.Step, d.RetryAt, d.CalledOff = o.step, o.retryAt, o.calledOff
	if d.Step != nil {
		d.Step.Request.Origin = job.Origin{Batch: pl.p.ID, Policy: pl.p.ID, Reason: "policy " + pl.p.Name + ": " + o.why}
		pl.bringing[spot{d.Step.Target.No, c.Key}] = d.Step.Request.Operation == transfer
		pl.promised[spot{d.Step.Target.No, d.Step.Root}] += d.Step.Bytes
		o.why += pl.countShared(c, d.Step)
		o = pl.withDelay(o)
	}
	if source := pl.p.source(c); o.step != nil || o.why != "" && (source == nil || !source.Downloading()) {
		o.problem = cmp.Or(o.problem, pl.trouble(c))
	}
	if o.step == nil && o.why == "" {
		if d.Copies > 0 && !d.corrupt {
			o.problem = cmp.Or(o.problem, pl.leftOut(c))
		}
		if o.problem == "" && pl.wiped(c) {
			o.problem = "most of its other content has vanished too"
		}
	}
	d.byHand = pl.evictedByHand(pl.p, c)
	settled := o.step == nil && o.why == "" && d.Copies > 0 && !d.corrupt && pl.trouble(c) == ""
	switch {
	case settled && d.byHand && !pl.lacksEvicted(c): // the user has chosen to have one copy less
		d.Verdict = Met
		d.Why = fmt.Sprintf("evicted at %s; it stays at %s", pl.nameOf(pl.p.Rule.Source), strings.Join(d.At, " and "))
	case settled && pl.deleted(c):
		d.Verdict = Met
		d.Why = fmt.Sprintf("deleted or renamed at %s; it stays at %s", pl.nameOf(pl.p.Rule.Source), strings.Join(d.At, " and "))
	case o.problem != "":
		d.Verdict, d.Why = Unmet, o.problem
		d.kind, d.targetNo = o.kind, o.targetNo
		if cause := pl.cause(c); cause != "" {
			d.Why = cause + ": " + d.Why
		}
		if pl.members[heldKey{pl.p.No, c.Key}].fate == suspect {
			d.Why += "; if its disk has failed, `" + pl.p.RestoreCommand() + "` copies it back"
		}
		if d.Dropped || d.byHand && d.Copies > 0 {
			d.Why += forgetAdvice
		}
	case o.step != nil:
		d.Verdict, d.Why = Due, o.why
	case o.why != "":
		d.Verdict, d.Why = Waiting, o.why
	case pl.missesDisk(c):
		d.Verdict, d.Why = Waiting, copiesText(d.Copies)+c.Ages()
	default:
		d.Verdict, d.Why = Met, copiesText(d.Copies)+c.Ages()
		if c.Partial {
			d.Why += " of the selected files"
		}
		if doubt := c.Doubt(min(d.Copies, pl.p.Rule.Copies), copies.Any); doubt != "" {
			d.Why += ", but " + doubt
		}
		if pl.p.source(c) != nil {
			d.Why += c.Exceptions()
		}
		if _, why := pl.due(c); why != "" {
			d.Why += "; the source stays: " + why
		}
	}
	return d
}

// withDelay adds what keeps the queue from starting a step.
func (pl *planner) withDelay(o outcome) outcome {
	if !pl.p.Enabled {
		return o
	}
	s := o.step
	switch why, stalled := pl.delays.Of(pl.p.No, s.Source.No, s.Target.No, s.Request.Operation); {
	case stalled && o.problem == "":
		o.problem, o.kind = "its eviction cannot start: "+why, jobBlocked
	case why != "":
		o.why += "; it waits: " + why
	}
	return o
}

// lacksEvicted reports that one of the policy's copies of a folder lacks some of its evicted files.
func (pl *planner) lacksEvicted(c *copies.Content) bool {
	return slices.ContainsFunc(c.Relations, func(r *copies.Relation) bool {
		return r.JobNo != 0 && r.Lacking() > 0 && (r.Same > 0 || pl.p.Rule.names(r.Copy.DaemonID))
	})
}

// next finds the one next step: copies first, and only then the source.
func (pl *planner) next(c *copies.Content) outcome {
	if o, busy := pl.underWay(c); busy {
		return o
	}
	if c.Independent() == 0 {
		return pl.nothingSound(c)
	}
	if pl.p.backsUp(c.Key) {
		if due, why := pl.due(c); !due {
			return waitf("the source stays: %s", why)
		}
		return pl.giveUp(c)
	}
	if o := pl.keep(c); o != (outcome{}) {
		if source := pl.p.source(c); o.step == nil && source != nil && source.Downloading() {
			return downloading(source)
		}
		return o
	}
	if due, _ := pl.due(c); due {
		return pl.giveUp(c)
	}
	return outcome{}
}

func downloading(x *copies.Copy) outcome {
	return waitf("%s has not finished downloading it", x.Daemon)
}

func (pl *planner) nothingSound(c *copies.Content) outcome {
	for _, x := range c.Copies {
		s := x.Summary
		switch {
		case x.Damaged > 0:
			return problemf("no copy of its current version is intact: the one at %s is corrupt; try "+term.RepairContent, x.Daemon)
		case s.GetProblem() != "":
			return problemf("no copy is intact: at %s, %s", x.Daemon, s.GetProblem())
		case x.Downloading() && !pl.evicted(pl.p, c):
			return downloading(x)
		case s.GetPartialSelection() && s.GetSelection() == nil && s.GetCompletedSelectedBytes() == s.GetSelectedBytes():
			return problemf("only some files are selected at %s, too scattered for its daemon to report which; copy them with "+
				"`signalbox jobs transfer SOURCE RESOURCE TARGET`", x.Daemon)
		}
	}
	if i := slices.IndexFunc(c.Relations, func(r *copies.Relation) bool { return r.JobNo != 0 && r.Lacking() > 0 }); i >= 0 {
		r := c.Relations[i]
		return problemf(lostEvicted, r.Copy.Daemon, r.Lack(c.Name))
	}
	if len(pl.givenUp[c.Key]) > 0 {
		return problemf("its source was evicted, and no copy is complete any more")
	}
	if pl.cause(c) != "" && !slices.ContainsFunc(c.Copies, func(x *copies.Copy) bool { return x.Verifying }) {
		return problemf("no copy is complete")
	}
	return waitf("it is not complete yet")
}

// due reports whether the source has done what it should before it is given up, and why or why not.
func (pl *planner) due(c *copies.Content) (bool, string) {
	g, source := pl.p.Rule.GiveUp, pl.p.source(c)
	if g == nil || source == nil {
		return false, ""
	}
	facts := source.Summary.GetSeeding()
	switch {
	case source.Summary.GetPartialSelection():
		return false, "policies do not evict a torrent of which only some files are selected"
	case source.Summary.GetHoldsTorrents():
		return false, "policies do not evict the files beside torrents or transferred folders"
	case slices.ContainsFunc(pl.backups, func(b backups.Status) bool { return b.Ends().Writes(source) }):
		return false, "it lies in the destination of a backup, which would lose its files"
	case !source.Sound():
		return false, "it is not intact, so the copies cannot be checked against it"
	case g.Seeded == 0 && g.Ratio == 0:
		return true, "the source is to be evicted"
	case facts == nil:
		return false, "no torrent client reports on its seeding"
	}
	var parts []string
	seeded := time.Duration(min(facts.GetSeconds(), uint64(36500*day/time.Second))) * time.Second
	if g.Seeded > 0 {
		parts = append(parts, fmt.Sprintf("seeded %s of %s", human.FlooredSpan(seeded), human.FlooredSpan(g.Seeded)))
	}
	if g.Ratio > 0 {
		parts = append(parts, fmt.Sprintf("ratio %s of %s", ratioText(facts.GetRatio()), ratioText(g.Ratio)))
	}
	return seeded >= g.Seeded && facts.GetRatio() >= g.Ratio, strings.Join(parts, ", ")
}
