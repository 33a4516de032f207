package policy

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// BackupState is the one answer about a directory that is backed up.
type BackupState string

// The states.
const (
	BackupSafe    BackupState = "safe"    // the destination has a verified copy of all that the directory had at its last check
	BackupCopying BackupState = "copying" // it has not yet, and nothing is wrong
	BackupWaiting BackupState = "waiting" // it has not yet, because it is away for no longer than the policy allows, or a daemon has just gone
	BackupAtRisk  BackupState = "at_risk"
	BackupLost    BackupState = "lost" // neither has something that was backed up
)

// BackupStatus is how a backup stands.
type BackupStatus struct {
	Policy  *Policy
	State   BackupState
	AsOf    time.Time // of a safe one
	Reason  string
	Next    string   // a command that helps; may be empty
	Restore string   // while a change is held: the command that undoes it
	Advice  []string // commands that may help, each with its condition
	Bytes   uint64   // of the directory
}

// checkPatience is for the listings and again for the comparisons. Together they end before a client gives up, also if a machine was
// switched off and still counts as online.
const checkPatience = 12 * time.Second

// Backups judges all backups, oldest first. With fresh, their daemons are asked first.
func (s *Service) Backups(ctx context.Context, fresh bool) (list []BackupStatus, err error) {
	var daemons []*batch.Machine
	some := false
	if err := s.o.Store.View(ctx, func(tx store.Reader) error {
		w, err := loadPolicies(tx)
		if err != nil {
			return err
		}
		for _, p := range w.backups() {
			some = true
			for _, m := range []*batch.Machine{w.machine(p.Rule.Source), w.machine(p.Rule.On[0].Daemon)} {
				if (m.Online || m.Away.Disk) && !slices.Contains(daemons, m) {
					daemons = append(daemons, m)
				}
			}
		}
		return nil
	}); err != nil || !some {
		return nil, err
	}
	load, failedChecks := s.load, map[int64]error{}
	if fresh {
		patient, cancel := context.WithTimeout(ctx, checkPatience)
		defer cancel()
		for i, err := range s.look(patient, daemons) {
			failedChecks[daemons[i].No] = err
		}
		load = func(ctx context.Context, first func(store.Reader, *world) error) (*world, error) {
			return s.loadComparedWithin(ctx, checkPatience, first)
		}
	}
	var asked map[int64]time.Time
	w, err := load(ctx, func(tx store.Reader, _ *world) (err error) {
		asked, err = selectListAsked(tx)
		return err
	})
	if err != nil {
		return nil, err
	}
	if fresh {
		s.awaitRecords(ctx, w)
	}
	backlogs, err := s.Behind(ctx)
	if err != nil {
		return nil, err
	}
	var undos []undo
	for _, p := range w.backups() {
		j := w.judge(p, w.plan(p))
		j.behind = slices.ContainsFunc(backlogs, func(b Backlog) bool { return b.No == p.No })
		j.failedChecks, j.listener, j.isAttached = failedChecks, s.o.Listener, s.o.Attached
		j.refused = s.refusedEnd(p.Rule.Backup, j.source, j.target)
		status := j.status()
		if status.State == BackupSafe {
			status.AsOf = batch.Earlier(asked[j.source.No], asked[j.target.No])
		}
		u, err := s.undoOf(ctx, j)
		if err != nil {
			return nil, err
		}
		list, undos = append(list, status), append(undos, u)
	}
	for i, u := range undos {
		list[i].Restore = u.command(undos)
	}
	return list, nil
}

func (w *world) backups() []*Policy {
	return slices.DeleteFunc(slices.Clone(w.policies), func(p *Policy) bool { return p.Rule.Backup == nil })
}

// backupJudge words a plan for someone who knows only the two directories.
type backupJudge struct {
	*planner
	whole          *world // the planner's has only what the backup sees
	plan           Plan
	source, target *batch.Machine
	behind         bool
	listener       registry.LocalListener
	isAttached     func(daemonNo int64) bool // may be nil
	refused        finding                   // about a daemon that the server turns away
	failedChecks   map[int64]error           // by daemon, of the check that a user has just asked for
}

func (w *world) judge(p *Policy, plan Plan) *backupJudge {
	return &backupJudge{planner: w.within(p).planner(p), whole: w, plan: plan, source: w.machine(p.Rule.Source), target: w.machine(p.Rule.On[0].Daemon)}
}

// RestoreCommand brings the whole directory back.
func (b *Backup) RestoreCommand() string {
	return "signalbox versions restore " + human.ShellWord(b.From.String())
}

// finding is a state with its reason and next step; zero: there is nothing to say.
type finding struct {
	state        BackupState
	reason, next string
}

func atRisk(next, format string, args ...any) finding {
	return finding{BackupAtRisk, fmt.Sprintf(format, args...), next}
}

func (j *backupJudge) status() BackupStatus {
	_, restores := j.uncopiedRestores(j.p)
	s := BackupStatus{Policy: j.p, Advice: slices.Concat(j.missingAdvice(), j.awayAdvice(), restores)}
	for _, d := range j.plan.Decisions {
		if !d.Dropped {
			s.Bytes += d.Bytes
		}
	}
	for _, check := range []func() finding{j.lost, j.stopped, j.unreachable, j.unchecked, j.unmet, j.garbled, j.doubted, j.emptied, j.pending, j.unproven, j.reread, j.unrecorded, j.unconfirmed, j.safe} {
		if f := check(); f.state != "" {
			s.State, s.Reason, s.Next = f.state, f.reason, f.next
			break
		}
	}
	j.noteUnconnected(&s)
	return s
}

func (j *backupJudge) policyCommand(verb string) string {
	return "signalbox policies " + verb + " " + j.p.Name
}

// AddCommand sets the backup up, also on a destination that has lost it.
func (b *Backup) AddCommand() string {
	return "signalbox folders add " + human.ShellWord(b.From.String()) + " --to " + human.ShellWord(b.To.String())
}

func (j *backupJudge) decisions(keep func(*Decision) bool) []Decision {
	return slices.DeleteFunc(slices.Clone(j.plan.Decisions), func(d Decision) bool { return !keep(&d) })
}

// named is the first of some entries, and how many more there are.
func named(first string, all int) string {
	if all == 1 {
		return fmt.Sprintf("%q", first)
	}
	return fmt.Sprintf("%q and %d more", first, all-1)
}

func (j *backupJudge) lost() finding {
	list := j.decisions(func(d *Decision) bool { return d.Verdict == Unmet && d.Dropped && d.Copies == 0 })
	if len(list) == 0 {
		return finding{}
	}
	wasCopied := slices.ContainsFunc(j.absent[list[0].Key], func(a copies.Absence) bool { return a.DaemonNo == j.target.No })
	if name := list[0].Name; len(j.folders.byName[name]) > 0 && !wasCopied {
		return finding{BackupLost, "the last changes to " + named(name, len(list)) + " were deleted before they were copied; an earlier version is left",
			j.policyCommand("forget")}
	}
	if !slices.ContainsFunc(list, func(d Decision) bool { return j.members[heldKey{j.p.No, d.Key}].fate != deleted }) {
		return finding{BackupLost, "the backup no longer has " + named(list[0].Name, len(list)) +
			", which had been renamed, moved or deleted in the directory", j.policyCommand("forget")}
	}
	return finding{BackupLost, "neither the directory nor its backup has an intact copy of " + named(list[0].Name, len(list)), j.policyCommand("show")}
}

func (j *backupJudge) stopped() finding {
	_, routed := j.routes[way{j.source.No, j.target.No}]
	switch {
	case j.source.No == 0 || j.target.No == 0 || !routed:
		return atRisk(j.reconnectCommand(), disconnected)
	case !j.p.Enabled:
		return atRisk(j.policyCommand("enable"), "the backup is turned off")
	}
	return finding{}
}

func (j *backupJudge) unreachable() finding {
	b, listed := j.p.Rule.Backup, j.listed[j.source.No]
	switch excused := j.target.Away.Excused(j.now); {
	case j.refused.state != "":
		return j.refused
	case j.source.Away.Disk:
		return atRisk("signalbox daemons show "+j.source.Name,
			"the directory is gone or was replaced, its disk is not mounted, or its .archive-control was deleted")
	case !j.target.Online && !excused && j.listener.CutsOff(j.target.Remote) != "":
		return atRisk("", "the destination at %s is offline: the server accepts no other machines", b.To.Machine)
	case j.target.Away.Disk && !excused:
		return atRisk("", "the destination's disk is not mounted, or was replaced")
	case j.hasDestinationStopped() && !excused:
		return atRisk(b.AddCommand(), "the destination's daemon is not running, although %s is online", b.To.Machine)
	case !j.target.Online && !excused:
		return atRisk("", "the destination at %s is offline", b.To.Machine)
	case !j.hasBackupRoot(j.p):
		return atRisk(b.AddCommand(), "the destination no longer has its copy, and has not begun a new one yet")
	case !j.source.Online && j.isOnline(b.From.Machine): // unlike on a machine that is off, the directory can change
		return atRisk(b.AddCommand(), "its daemon is not running, although %s is online", b.From.Machine)
	case !listed.IsZero() && j.now.Sub(listed) > j.p.Rule.MaxUnchecked():
		return atRisk("", "the directory has not been checked for %s", human.FlooredSpan(j.now.Sub(listed)))
	}
	return finding{}
}

// failedCheck is nil for a daemon that is known to be away, which has words of its own.
func (j *backupJudge) failedCheck(m *batch.Machine) error {
	if !m.Online || m.Away.Disk {
		return nil
	}
	return j.failedChecks[m.No]
}

// unchecked reports a check that a daemon could not make.
func (j *backupJudge) unchecked() finding {
	for _, m := range []*batch.Machine{j.source, j.target} {
		if refusal, ok := errors.AsType[*inventory.QueryError](j.failedCheck(m)); ok && !refusal.Detail.GetRetryable() {
			return atRisk("signalbox daemons show "+m.Name, "the check has failed: %s", refusal.Detail.GetMessage())
		}
	}
	return finding{}
}

// unconfirmed reports a destination that has not responded to the check. Its last listing may be of a disk that was replaced since.
func (j *backupJudge) unconfirmed() finding {
	if j.failedCheck(j.target) == nil {
		return finding{}
	}
	return finding{state: BackupCopying, reason: "waiting for the destination to respond to the check"}
}

// isOnline goes by the server itself, and by the daemons of all backups.
func (j *backupJudge) isOnline(machine string) bool {
	return machine == archive.ThisMachine() || slices.ContainsFunc(j.backups(), func(p *Policy) bool {
		b := p.Rule.Backup
		return b.From.Machine == machine && j.machine(p.Rule.Source).Online || b.To.Machine == machine && j.machine(p.Rule.On[0].Daemon).Online
	})
}

func (j *backupJudge) unmet() finding {
	list := j.decisions(func(d *Decision) bool { return d.Verdict == Unmet || d.CalledOff })
	if len(list) == 0 && len(j.plan.Problems) > 0 {
		return atRisk(j.policyCommand("show"), "%s", j.plan.Problems[0])
	}
	if len(list) == 0 {
		return finding{}
	}
	d := &list[0]
	kind, failed := j.kindOf(d)
	what := named(d.Name, len(list))
	switch {
	case len(d.Held) > 0 && j.lacksMostOfBackup():
		return atRisk(j.p.Rule.Backup.RestoreCommand(), "a change to %s waits for your approval; "+mayBeNewDisk+", and else run `%s`", what,
			j.policyCommand("approve"))
	case len(d.Held) > 0:
		return atRisk(j.policyCommand("approve"), "an unusual change waits for your approval, in %s: %s", what, d.Held[0].Why)
	case d.behind != nil:
		return j.interruptedCopy(list)
	case d.CalledOff:
		return atRisk(j.policyCommand("retry"), "a user has cancelled the copying of %s", what)
	case kind == noSpace && j.hasReserveLeft():
		return atRisk(j.p.SmallReserveCommand(), "the destination has no space for %s beside the %s that stays free", what, human.Size(j.p.Rule.keepFree()))
	case kind == noSpace:
		return atRisk("", "the destination has no space for %s", what)
	case d.Dropped && j.members[heldKey{j.p.No, d.Key}].fate == suspect:
		return atRisk(j.p.Rule.Backup.RestoreCommand(), "only the backup still has %s; the directory's disk may have failed", what)
	case j.isCorruptAtSource(d):
		return atRisk("signalbox copies show "+copies.ShortKey(d.Key), "a file in %s has other bytes under the same size and time; "+
			"repair it, or accept it if you have edited it, as with tags", what)
	case failed != nil:
		return atRisk(j.policyCommand("show"), "%s could not be copied: %s", what, failed.detail)
	}
	return atRisk(j.policyCommand("show"), "%s: %s", what, d.Why)
}

// garbled reports a copy that equals the directory only because another program has damaged both alike.
func (j *backupJudge) garbled() finding {
	var all folder.Group
	for _, r := range j.folders.all {
		x := j.folders.byID[spot{r.CopyDaemonNo, r.CopyResourceID}].Copy
		if r.PolicyNo != j.p.No || x == nil {
			continue
		}
		all.Count += r.Outside.Garbled.Count
		for _, name := range r.Outside.Garbled.First {
			all.First = append(all.First, path.Join(inventory.NameOf(x.Summary), name))
		}
	}
	if all.Count == 0 {
		return finding{}
	}
	slices.Sort(all.First)
	return atRisk(j.p.Rule.Backup.RestoreCommand(), "the copy was changed outside Signalbox, as was the directory: %s may have been encrypted", all.Text(""))
}

func (j *backupJudge) isCorruptAtSource(d *Decision) bool {
	return slices.ContainsFunc(j.folders.byName[d.Name], func(x *copies.Copy) bool { return x.DaemonNo == j.source.No && x.Damaged > 0 })
}

// hasReserveLeft reports whether a smaller reserve would let the destination take more.
func (j *backupJudge) hasReserveLeft() bool {
	return slices.ContainsFunc(j.roots[j.target.No], func(e *pb.StorageEntry) bool { return e.GetFreeBytes() > SmallReserve })
}

func (j *backupJudge) pending() finding {
	b := j.p.Rule.Backup
	list := j.decisions(func(d *Decision) bool { return d.Verdict != Met })
	unlisted := j.listed[j.source.No].IsZero() || j.listed[j.target.No].IsZero() || j.unhashed[j.source.No].Others > 0
	unlisted = unlisted || slices.ContainsFunc(j.unhashed[j.source.No].Named, copies.IsSideRestore)
	if len(j.plan.Decisions) == 0 { // it is empty, and the backup may not be
		unlisted = unlisted || j.unhashed[j.target.No].Others > 0
	}
	if len(list) == 0 && !unlisted {
		return finding{}
	}
	what := "the directory"
	if len(list) > 0 {
		what = named(list[0].Name, len(list))
	}
	switch {
	case !j.source.Online:
		return atRisk("", "%s went offline before %s could be copied", b.From.Machine, what)
	case j.target.Away.Excused(j.now) && !j.behind: // as for status and the alerts, this is no trouble yet
		left := j.target.Away.Allowed - j.now.Sub(j.target.Away.Since)
		return finding{state: BackupWaiting, reason: fmt.Sprintf("the destination is away, and has no current copy of %s; connect it within %s",
			what, human.FlooredSpan(left))}
	case !j.target.Online:
		return atRisk("", "the destination is away, and has no current copy of %s", what)
	case j.interruptedCopy(list).state != "":
		return j.interruptedCopy(list)
	case j.behind && !j.routes[way{j.source.No, j.target.No}]:
		return atRisk(j.policyCommand("show"), "%s cannot reach %s, which has no current copy of %s", b.From.Machine, b.To.Machine, what)
	case j.behind:
		return atRisk(j.policyCommand("show"), "the copy of %s is overdue", what)
	case len(list) == 0:
		return finding{state: BackupCopying, reason: "reading the directory"}
	}
	return finding{state: BackupCopying, reason: fmt.Sprintf("%d of %d done; working on %s", len(j.plan.Decisions)-len(list), len(j.plan.Decisions), what)}
}

// copied are the directory's folders that have something to copy, each with the copies that hold it.
func (j *backupJudge) copied() (list []*copies.Content) {
	decided := map[string]bool{}
	for _, d := range j.plan.Decisions {
		decided[d.Key] = d.Copies > 0
	}
	for _, c := range j.contents {
		if decided[c.Key] && j.p.source(c) != nil && !isBare(c) {
			list = append(list, j.scope(j.p, c))
		}
	}
	return list
}

// unproven asks for more than a policy does, which is met by copies that may share a disk or were not read for months.
func (j *backupJudge) unproven() finding {
	for _, c := range j.copied() {
		x := c.At(j.target.No)
		switch {
		case !c.Apart(2, copies.Any):
			return atRisk(j.p.Rule.Backup.AddCommand(), "the directory and its backup are not known to be on different disks")
		case isUnverified(x) && x.Online && !x.Away.Disk && j.now.Sub(j.p.CreatedAt) < j.p.Rule.MaxUnchecked():
			return finding{state: BackupCopying, reason: fmt.Sprintf("verifying the existing copy of %q", c.Name)}
		case x == nil || x.ReadAt.IsZero() || j.now.Sub(x.ReadAt) > copies.DefaultMaxAge:
			return atRisk("signalbox copies scrub --all --daemon "+j.target.Name, "the copy of %q has not been verified lately", c.Name)
		case c.Verdict != copies.Safe:
			return atRisk(j.policyCommand("show"), "%q: %s", c.Name, c.Reason)
		}
	}
	return finding{}
}

// safe names what the word does not cover.
func (j *backupJudge) safe() finding {
	f := finding{state: BackupSafe, reason: "copied and verified"}
	copied, skipped := j.copied(), 0
	for _, c := range copied {
		skipped += c.Skipped()
	}
	for at, m := range j.folders.byID {
		s := m.Copy.Summary
		uncopied := s.GetProblem() != "" || archive.IsLink(s) && m.Content.At(j.target.No) == nil
		if at.daemonNo == j.source.No && j.p.selects(m.Copy) && copies.NoContent(s) && uncopied {
			skipped++
		}
	}
	if len(copied) == 0 {
		f.reason = "it has nothing to copy"
	}
	if skipped > 0 {
		f.reason += ", except " + human.Plural(skipped, "file that cannot be copied", "files that cannot be copied")
		f.next = j.policyCommand("show")
	}
	if j.whole.hasCutLinks(j.p) {
		f.reason += "; " + cutLinksText
	}
	if names, _ := j.onlyInBackup(); len(names) > 0 {
		f.reason += "; only the backup has " + named(names[0], len(names))
	}
	if j.lacksMostOfBackup() {
		f.reason += "; " + mayBeNewDisk
		f.next = j.p.Rule.Backup.RestoreCommand()
	}
	if j.failedCheck(j.source) != nil {
		f.reason += "; " + j.p.Rule.Backup.From.Machine + " has not responded to this check"
	}
	if !j.source.Online {
		f.reason += "; " + j.p.Rule.Backup.From.Machine + " is offline"
	}
	if !j.target.Online || j.target.Away.Disk {
		f.reason += "; the destination is away"
	}
	return f
}
