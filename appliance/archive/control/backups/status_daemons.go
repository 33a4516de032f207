package backups

import (
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/refusal"
	"signalbox/store"
)

// What a backup says while one of its daemons or disks is away.

func (b *Backup) sourceMachine() string {
	if d := b.Policy.Directories; d != nil {
		return d.From.Machine
	}
	return b.From.Name
}

func (b *Backup) targetMachine() string {
	if d := b.Policy.Directories; d != nil {
		return d.To.Machine
	}
	return b.To.Name
}

func showCommand(m *batch.Machine) string { return "signalbox daemons show " + human.ShellWord(m.Name) }

// whyAwayCommand is "" for a backup of `folders add`, whose advice has a step for each cause.
func (b *Backup) whyAwayCommand() string {
	if b.Policy.Directories != nil {
		return ""
	}
	return showCommand(b.From)
}

// addCommand starts the daemons of `folders add` again; "" for another policy.
func (b *Backup) addCommand() string {
	if d := b.Policy.Directories; d != nil {
		return d.AddCommand()
	}
	return ""
}

func (j *judge) stopped() {
	d := j.Policy.Directories
	switch {
	case !j.Policy.Enabled && d != nil:
		j.add(AtRisk, "", "", "the backup is turned off; to finish a recovery, run `%s`, and otherwise `%s`", d.From.RecoverCommand(), j.policyCommand("enable"))
	case !j.Policy.Enabled:
		j.add(AtRisk, "", j.policyCommand("enable"), "the backup is turned off")
	case j.From.No == 0 && d != nil:
		j.add(AtRisk, Blocked, d.AddCommand()+" --take-over", "the directory is no longer connected to its destination; after a dead disk, "+
			"`signalbox folders recover %s:` brings all directories back", d.From.Machine)
	case j.From.No == 0 || j.To.No == 0:
		j.add(AtRisk, Blocked, j.addCommand(), "one of its daemons is forgotten")
	}
}

// refused reports a daemon that the server turns away, or that has another version. Unlike one that is off, it never comes back by itself.
func (j *judge) refused() (f Finding) {
	for _, end := range []struct {
		place  string
		daemon *batch.Machine
	}{{j.Destination(), j.To}, {j.Source(), j.From}} {
		f = Finding{State: AtRisk, Next: showCommand(end.daemon), Reason: end.daemon.Mismatch}
		if !end.daemon.Online && f.Reason != "" {
			return f
		}
		if r := j.o.RefusalOf(archive.DaemonRef{No: end.daemon.No, ID: end.daemon.ID}); r.Cause != "" {
			if f.Reason = "the daemon of " + end.place + " is refused: " + r.Why; r.Cause == refusal.CauseToken && j.addCommand() != "" {
				f.Next = j.addCommand()
			}
			return f
		}
	}
	return Finding{}
}

func (j *judge) unreachable() {
	isMissed := !j.To.Online && !j.To.Away.Excused(j.now)
	switch refused := j.refused(); {
	case refused.State != "":
		j.findings = append(j.findings, refused)
	case j.sourceHasFailed:
		j.add(AtRisk, "", j.whyAwayCommand(), "%s", archive.DaemonFailure)
	case j.targetHasFailed:
		j.add(AtRisk, "", "", "at the destination, %s; its log on %s says why", archive.DaemonFailure, j.targetMachine())
	case j.isUnmarked:
		j.add(AtRisk, "", j.whyAwayCommand(), "the directory has lost its .archive-control, or it is another disk")
	case j.From.Away.Disk:
		j.add(AtRisk, "", j.whyAwayCommand(), "the directory is gone or was replaced, or its disk is not mounted")
	case isMissed && j.o.Listener.CutsOff(j.To.Remote) != "":
		j.add(AtRisk, "", "", "the destination at %s is offline: the server accepts no other machines", j.targetMachine())
	case isMissed && j.To.Away.Disk:
		j.add(AtRisk, "", "", "the destination's disk is not mounted, or was replaced")
	case isMissed && j.hasDestinationStopped():
		j.add(AtRisk, "", j.addCommand(), "the destination's daemon is not running, although %s is online", j.targetMachine())
	case isMissed:
		j.add(AtRisk, "", "", "the destination at %s is offline", j.targetMachine())
	case !j.From.Online && j.isOnline(j.sourceMachine()): // unlike on a machine that is off, the directory can change
		j.add(AtRisk, "", j.addCommand(), "its daemon is not running, although %s is online", j.sourceMachine())
	case !j.Scanned.At.IsZero() && j.now.Sub(j.Scanned.At) > j.Policy.MaxUnchecked:
		j.add(AtRisk, "", "", "the directory has not been checked for %s", human.FlooredSpan(j.now.Sub(j.Scanned.At)))
	}
}

// isOnline goes by the server itself, and by the daemons of `folders add`, whose machines are known.
func (j *judge) isOnline(machine string) bool {
	return j.Policy.Directories != nil && (slices.Contains(j.ownNames, machine) || slices.ContainsFunc(j.all, func(b *Backup) bool {
		d := b.Policy.Directories
		return d != nil && (d.From.Machine == machine && b.From.Online || d.To.Machine == machine && b.To.Online)
	}))
}

// hasDestinationStopped reports a destination without a daemon on a machine that is running.
func (j *judge) hasDestinationStopped() bool {
	return !j.To.Online && !j.To.Away.Disk && j.isOnline(j.targetMachine())
}

// unconnected names the ends that can take no work.
func (j *judge) unconnected() (places []string) {
	if !j.isReady(j.From) {
		places = append(places, j.Source())
	}
	if !j.isReady(j.To) {
		places = append(places, j.Destination())
	}
	return places
}

// advice has a step for each cause, since only the user knows which it is.
func (j *judge) advice() (list []string) {
	d := j.Policy.Directories
	if d == nil {
		return nil
	}
	if j.sourceHasFailed {
		return []string{"its log on " + d.From.Machine + " says why; if its files are damaged, remove the cause and run: signalbox folders recover " + d.From.Machine + ":"}
	}
	if about := d.From.String() + ": "; j.isUnmarked {
		list = append(list, about+"if it is the same directory, also after ransomware, run on "+d.From.Machine+": "+d.From.AcceptCommand(), about+d.From.IfDeleted())
	} else if j.From.Away.Disk {
		list = append(list, about+"if its disk is not mounted, mount it, and the backup continues", about+d.From.IfDeleted(), about+d.From.IfMoved(d.To.String()))
	}
	if why := j.o.Listener.CutsOff(j.From.Remote); why != "" {
		list = append(list, d.From.Machine+" cannot connect: "+why)
	}
	if why := j.o.Listener.CutsOff(j.To.Remote); why != "" {
		return append(list, d.To.Machine+" cannot connect: "+why)
	}
	if j.refused().State != "" {
		return list
	}
	// The harmless step comes first.
	if j.From.No != 0 && j.lineTo(j.From) == nil {
		list = append(list, j.restartAdvice(d.From.Machine))
	}
	if j.To.No != 0 && j.lineTo(j.To) == nil {
		list = append(list, j.restartAdvice(d.To.Machine))
	}
	list = append(list, j.awayAdvice(d)...)
	if j.From.No != 0 && j.lineTo(j.From) == nil && !j.From.Away.Disk {
		list = append(list, "if "+d.From.Machine+" was replaced or reinstalled, run: signalbox folders recover "+d.From.Machine+":")
	}
	return slices.Compact(list)
}

// restartAdvice is the same for all backups of a machine.
func (j *judge) restartAdvice(machine string) string {
	for _, b := range j.all {
		if d := b.Policy.Directories; d != nil && d.From.Machine == machine {
			return d.From.IfStopped(false)
		} else if d != nil && d.To.Machine == machine {
			return d.To.IfStopped(true)
		}
	}
	return ""
}

// awayAdvice is for a destination that is away without leave, or lacks changes. Another disk in its place counts as away too.
func (j *judge) awayAdvice(d *Directories) (list []string) {
	away := j.To.Away
	if away.Since.IsZero() || away.Excused(j.now) && j.isCurrent() {
		return nil
	}
	// One command serves all backups to a destination.
	first := j.all[slices.IndexFunc(j.all, func(b *Backup) bool { return b.Policy.Directories != nil && b.Policy.Directories.To == d.To })].Policy.Directories
	if away.Allowed == 0 && !j.hasDestinationStopped() {
		list = append(list, "if "+d.To.String()+" is usually unplugged or off, run: "+first.MaxAwayCommand())
	}
	if away.Disk && j.Policy.Enabled {
		list = append(list, "when the disk of "+d.To.String()+" is back, its backups continue by themselves")
	}
	if away.Disk {
		list = append(list, "if it is mounted elsewhere now, run: signalbox folders add "+human.ShellWord(first.From.String())+" --to "+d.To.Machine+":NEW --take-over",
			"if a new disk is mounted in its place, run on "+d.To.Machine+": "+d.To.AcceptCommand()+" --empty")
	}
	return list
}

// readAlerts takes from the daemons' last reports why they are away.
func (j *judge) readAlerts(tx store.Reader) (err error) {
	open := func(m *batch.Machine, kind archive.AlertKind) (found []registry.Alert) {
		if err == nil && m.No != 0 && !j.isReady(m) {
			found, err = registry.SelectAlerts(tx, registry.AlertFilter{DaemonNo: m.No, Kind: kind, Limit: 1})
		}
		return found
	}
	j.sourceHasFailed = len(open(j.From, archive.AlertDaemonFailed)) > 0
	j.targetHasFailed = len(open(j.To, archive.AlertDaemonFailed)) > 0
	for _, a := range open(j.From, archive.AlertContentRoot) {
		j.isUnmarked = j.From.Away.Disk && slices.ContainsFunc(archive.SplitRootProblems(a.Detail), func(p archive.RootProblem) bool { return p.IsUnmarked })
	}
	return err
}
