package backups

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// State is the one answer about a backup.
type State string

// The states.
const (
	Safe    State = "safe"    // the last scan equals a snapshot that has no known damage
	Copying State = "copying" // it does not yet, and nothing is wrong
	Waiting State = "waiting" // the destination is away for no longer than the policy allows, or a daemon has just gone
	AtRisk  State = "at_risk"
	Lost    State = "lost" // neither end has something that was backed up
)

// Trouble says why a finding needs a user. One about a daemon or a disk that is away has none, since those have alerts of their own.
type Trouble string

// The troubles.
const (
	Held    Trouble = "held"
	NoSpace Trouble = "space"
	Failed  Trouble = "failed"
	Changed Trouble = "changed" // another program, or the disk, has changed the copy
	Blocked Trouble = "blocked"
	OneDisk Trouble = "one_disk" // has both ends
)

// Finding is one thing to say about a backup.
type Finding struct {
	State   State // empty if it leaves the backup safe
	Reason  string
	Next    string // a command that helps; may be empty
	Trouble Trouble
	// Forgettable: Service.Forget ends it.
	Forgettable bool
}

// Status is how a backup stands.
type Status struct {
	*Backup
	Finding            // the worst
	Troubles []Finding // all that need a user
	AsOf     time.Time // of a safe one
	Running  bool
	Restore  string       // while a large change waits for approval: the command that undoes it
	Held     *LargeChange // that one
	Advice   []string     // commands that may help, each with its condition
}

// Statuses judges all backups, the oldest first.
func (s *Service) Statuses(ctx context.Context) ([]Status, error) {
	activity := s.Activity()
	return store.Get(ctx, s.o.Store, func(tx store.Reader) ([]Status, error) { return s.StatusesIn(tx, activity) })
}

// Activity is what this process does about each backup.
type Activity map[uuid.UUID]activity

type activity struct {
	isRunning bool
	checked   *line
	writes    rootAt
}

// Activity must be read before the transaction of StatusesIn begins, so that a run which has ended is also stored.
func (s *Service) Activity() Activity {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := Activity{}
	for id, w := range s.workers {
		all[id] = activity{s.ctx != nil && (w.wanted || w.run.cancel != nil), w.checked, w.writes}
	}
	return all
}

// StatusesIn is Statuses within the caller's transaction.
func (s *Service) StatusesIn(tx store.Reader, activity Activity) ([]Status, error) {
	all, err := s.Load(tx)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	list := make([]Status, len(all))
	ownNames, err := s.OwnNames(tx)
	for i := 0; i < len(all) && err == nil; i++ {
		b := all[i]
		j := &judge{Service: s, Backup: b, all: all, ownNames: ownNames, now: tx.Now(), activity: activity[b.ID]}
		for id, a := range activity {
			if a.writes == b.sourceAt() {
				j.restore = id
			}
		}
		j.sharing, _, err = copies.SameDisk(tx, copies.DaemonRoot{Daemon: b.From.ID, Root: b.SourceRoot}, copies.DaemonRoot{Daemon: b.Target, Root: b.TargetRoot})
		if err == nil {
			err = j.readAlerts(tx)
		}
		list[i] = j.status()
	}
	return list, err
}

// judge words how a backup stands.
type judge struct {
	*Service
	*Backup
	activity
	all      []*Backup
	ownNames []string
	now      time.Time
	sharing  copies.Sharing
	restore  uuid.UUID // that writes into the source
	findings []Finding
	// isUnmarked: the source counts as away although it has files.
	isUnmarked bool
	// A daemon that has failed has said so, unlike one whose machine is off.
	sourceHasFailed, targetHasFailed bool
}

func (j *judge) status() Status {
	j.losses()
	j.stopped()
	j.unreachable()
	j.largeChange()
	j.failure()
	j.unread()
	j.damage()
	j.pending()
	j.unproven()
	s := Status{Backup: j.Backup, Running: j.activity.isRunning || j.isRetrying(), Restore: j.undoCommand(), Held: j.heldChange(), Advice: j.advice()}
	s.Troubles = slices.DeleteFunc(slices.Clone(j.findings), func(f Finding) bool { return f.Trouble == "" })
	if i := slices.IndexFunc(j.findings, func(f Finding) bool { return f.State != "" }); i >= 0 {
		s.Finding = j.findings[i]
		return s
	}
	s.Finding, s.AsOf = j.safe(), j.Scanned.At
	return s
}

func (j *judge) add(state State, trouble Trouble, next, format string, args ...any) *Finding {
	j.findings = append(j.findings, Finding{State: state, Trouble: trouble, Next: next, Reason: fmt.Sprintf(format, args...)})
	return &j.findings[len(j.findings)-1]
}

// folderVerbs are those of `folders` for some of `policies`.
var folderVerbs = map[string]string{"approve": "approve", "forget": "dismiss", "retry": "run", "show": "run", "update": "update"}

// policyCommand names the directory instead of the policy where `folders add` has made that.
func (b *Backup) policyCommand(verb string) string {
	if ours := folderVerbs[verb]; ours != "" && b.Policy.Directories != nil {
		command := "signalbox folders " + ours + " " + human.ShellWord(b.Source())
		if verb == "forget" || verb == "update" {
			command += " --to " + human.ShellWord(b.Destination())
		}
		return command
	}
	return "signalbox policies " + verb + " " + human.ShellWord(b.Policy.Name)
}

// String names the first path, and how many more there are.
func (p Problem) String() string {
	text := "the directory"
	if len(p.First) > 0 && p.First[0] != "" {
		text = `"` + p.First[0] + `"`
	}
	if p.Count > 1 {
		text += fmt.Sprintf(" and %d more", p.Count-1)
	}
	return text
}

func (p Problem) because() string {
	if p.Detail == "" {
		return ""
	}
	return " (" + p.Detail + ")"
}

func (j *judge) losses() {
	if was := j.LostHistory; was.Files > 0 {
		f := j.add("", Changed, j.policyCommand("forget"), "the destination has lost its snapshots up to %s, and has begun again", Moment(was.At))
		if f.Forgettable = true; j.Newest.Files == 0 {
			f.State, f.Reason = Lost, f.Reason+"; the directory is empty too"
		}
	}
	if p := j.Problems[damaged]; p.Count > 0 {
		j.add(Lost, Blocked, "", "neither the directory nor its backup has an intact copy of %s", p)
	}
	if p := j.Problems[evictedLost]; p.Count > j.Dismissed[evictedLost] {
		j.add(Lost, Blocked, j.policyCommand("forget"), "the backup no longer has %s, which was evicted from the directory", p).Forgettable = true
	}
}

// Moment spells a time that --as-of takes back. It is rounded up, so that it includes a snapshot of that time.
func Moment(t time.Time) string {
	return t.Add(time.Millisecond - 1).Truncate(time.Millisecond).Local().Format("2006-01-02T15:04:05.999Z07:00")
}

// patientTries is how often a run may fail for a passing reason before a user is told.
const patientTries = 4

// isRetrying reports a run that has failed for a passing reason, and is about to be repeated.
func (j *judge) isRetrying() bool {
	f := j.Failure
	return f.Transient && f.Count < patientTries && !f.IsClosed && j.Policy.Enabled && !j.Policy.Paused && j.isReady(j.From) && j.isReady(j.To)
}

func (j *judge) failure() {
	f := j.Failure
	switch {
	case f.Count == 0 || !j.Policy.Enabled || !j.isReady(j.From) || !j.isReady(j.To):
	case f.IsClosed:
		if !j.isCurrent() {
			j.add(Waiting, "", "", "%s", f.Message)
		}
	case f.IsFull:
		j.add(AtRisk, NoSpace, "", "the destination has no space for the latest changes%s", j.historyToFree())
	case j.isRetrying():
		j.add(Copying, "", "", "trying again: %s", f.Message)
	default:
		j.add(AtRisk, Failed, j.policyCommand("retry"), "the last run has failed: %s", f.Message)
	}
}

// smallReserve is the space to keep free that is proposed for a nearly full disk.
const smallReserve = 64 << 20

// unread names what the newest snapshot has in an earlier version, or not at all.
func (j *judge) unread() {
	if j.BeforeFailure != "" {
		j.add(AtRisk, Failed, "", "the command before the backup has failed on %s: %s; all files are backed up as it left them", j.sourceMachine(), j.BeforeFailure)
	}
	if p := j.Problems[mountMissing]; p.Count > 0 && !j.AcceptMounts {
		j.add(AtRisk, Blocked, "", "the disk at %s is not mounted, or is another one, so the backup keeps its earlier files; if it is gone for good, run `%s`",
			p, j.policyCommand("forget")).Forgettable = true
	}
	if p := j.Problems[noRoom]; p.Count > 0 && j.Policy.KeepFree > smallReserve {
		j.add(AtRisk, NoSpace, fmt.Sprintf("%s --keep-free %dMiB", j.policyCommand("update"), smallReserve>>20),
			"the destination has no space for %s beside the %s that stays free%s", p, human.Size(j.Policy.KeepFree), j.historyToFree())
	} else if p.Count > 0 {
		j.add(AtRisk, NoSpace, "", "the destination has no space for %s%s", p, j.historyToFree())
	}
	if p := j.Problems[unreadable]; p.Count > 0 {
		j.add(AtRisk, Blocked, "", "%s cannot be read%s; give the daemon access, or ignore it with `%s --ignore PATTERN`", p, p.because(),
			j.policyCommand("update"))
	}
	if p := j.Problems[notStored]; p.Count > 0 {
		j.add(AtRisk, Blocked, "", "the destination cannot store %s%s; use a Linux file system such as ext4 there, or ignore it with `%s --ignore PATTERN`",
			p, p.because(), j.policyCommand("update"))
	}
	if p := j.Problems[outwardLink]; p.Count > 0 && j.Newest.Files == 0 {
		j.add(AtRisk, Blocked, "", "the directory has no file of its own: %s is a symbolic link, and what it leads to is not backed up; add that directory", p)
	} else if p.Count > 0 {
		j.add("", "", "", "%s is a symbolic link, and what it leads to is not backed up", p)
	}
	if p := j.Problems[private]; slices.Contains(p.First, "") {
		j.add(AtRisk, Blocked, "", "the directory has Signalbox's secrets, so all but the server's backups is left out; add only those, and keep other files elsewhere")
	} else if p.Count > 0 {
		j.add("", "", "", "%s has Signalbox's secrets, and is left out but for any backups of the server", p)
	}
	if p := j.Problems[busy]; p.Count > 0 && j.now.Sub(j.BehindSince) > day {
		j.add(AtRisk, Blocked, "", "%s keeps changing, and has no current copy; back up a dump of it, and ignore the file", p)
	}
}

// lostVersions are those that the last scrub could not repair, or else what the last run had to pass over.
func (p *Progress) lostVersions() Problem {
	if found := p.Findings[versionLost]; found.Count > 0 {
		return found
	}
	return p.Problems[versionLost]
}

func (j *judge) damage() {
	if p := j.Problems[corruptAtSource]; p.Count > 0 {
		j.add(AtRisk, Blocked, restoreCommand(path.Join(j.Source(), p.First[0])), "%s has other bytes in the directory although nothing wrote it, so its "+
			"disk may be failing; the backup keeps both versions, and restores the earlier", p)
	}
	if f := j.ScrubFailure; f.Count >= patientTries && j.isReady(j.To) {
		j.add(AtRisk, Failed, "", "the copy cannot be read back: %s", f.Message)
	}
	forget := j.policyCommand("forget")
	if p := j.lostVersions(); p.Count > j.Dismissed[versionLost] {
		j.add("", Changed, forget, "the destination has lost an old version of %s%s", p, p.because()).Forgettable = true
	}
	for _, kind := range []pb.BackupProblemKind{corrupt, setAside} {
		how := map[pb.BackupProblemKind]string{corrupt: "was corrupt, so check the destination's disk", setAside: "was changed outside Signalbox, so check that machine"}
		if p := j.Findings[kind]; p.Count > 0 {
			j.add("", Changed, forget, "the copy of %s %s; any other bytes are kept in its .archive-control", p, how[kind]).Forgettable = true
		}
	}
}

// pending is about changes that are on their way.
func (j *judge) pending() {
	patience := max(day, 2*j.Policy.Every)
	if j.Taken.State == "" || j.Policy.Hours != "" {
		patience += 6 * day
	}
	away := j.To.Away
	switch {
	case j.restore != uuid.Nil:
		j.add(Waiting, "", "", "restore %s writes into the directory", human.ShortID(j.restore.String()))
	case j.isCurrent() && j.To.Online && !j.isReady(j.To):
		j.add(Waiting, "", "", "the daemon of %s is not connected", j.Destination())
	case j.isCurrent() && j.To.Online && j.checked != j.lineTo(j.To):
		j.add(Copying, "", "", "checking the copy")
	case j.isCurrent():
	case !j.From.Online:
		j.add(AtRisk, "", "", "%s is offline, and the destination lacks some of its files", j.sourceMachine())
	case away.Excused(j.now):
		j.add(Waiting, "", "", "the destination is away, and lacks the latest changes; connect it within %s", human.FlooredSpan(away.Allowed-j.now.Sub(away.Since)))
	case !j.isReady(j.From) || !j.isReady(j.To):
		j.add(Waiting, "", "", "the daemon of %s is not connected", j.unconnected()[0])
	case j.Policy.Paused && !j.activity.isRunning:
		j.add(Waiting, "", "", "its policy, or the whole queue, is paused")
	case !j.BehindSince.IsZero() && j.now.Sub(clock.Later(j.BehindSince, away.BackAt)) > patience && len(j.findings) == 0:
		j.add(AtRisk, Blocked, j.policyCommand("show"), "changes have waited %s for their copy", human.FlooredSpan(j.now.Sub(j.BehindSince)))
	case j.Scanned.State == "":
		j.add(Copying, "", "", "reading the directory")
	case j.Scanned.State == j.Taken.State && j.Problems[busy].Count > 0:
		j.add(Copying, "", "", "%s is in use, and is tried again soon", j.Problems[busy])
	default:
		j.add(Copying, "", "", "copying the latest changes")
	}
}

// unproven is about a copy that may be no help when it is needed.
func (j *judge) unproven() {
	d, maxAge := j.Policy.Directories, max(copies.DefaultMaxAge, j.o.Scrubs.Age)
	switch {
	case d != nil && (j.sharing == copies.Yes || j.sharing == copies.Unknown && !d.SeparateDisks):
		j.add(AtRisk, "", d.AddCommand(), "the directory and its backup are not known to be on different disks")
	case j.sharing == copies.Yes:
		j.add(AtRisk, OneDisk, "", "the directory and its backup are on the same disk")
	case !j.VerifiedAt.IsZero() && j.now.Sub(j.VerifiedAt) > maxAge:
		next := "signalbox copies scrub --all --daemon " + human.ShellWord(j.To.Name)
		if d != nil {
			next = "signalbox snapshots verify " + human.ShellWord(j.Source()) + " --from " + human.ShellWord(j.Holder())
		}
		j.add(AtRisk, "", next, "the copy has not been verified for %s", human.FlooredSpan(j.now.Sub(j.VerifiedAt)))
	}
}

// safe names what the word does not cover.
func (j *judge) safe() Finding {
	f := Finding{State: Safe, Reason: "copied and verified"}
	if j.Newest.Files == 0 {
		f.Reason = "it has nothing to copy"
	}
	if p := j.Problems[notShown]; p.Count > 0 {
		f.Reason += fmt.Sprintf("; the plain copy cannot show %s, which `signalbox versions restore PATH` brings back", p)
	}
	for _, other := range j.findings {
		f.Reason, f.Next = f.Reason+"; "+other.Reason, cmp.Or(f.Next, other.Next)
	}
	if !j.From.Online {
		f.Reason += "; " + j.sourceMachine() + " is offline"
	}
	if !j.To.Online {
		f.Reason += "; the destination is away"
	}
	return f
}
