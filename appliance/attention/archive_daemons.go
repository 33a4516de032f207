package attention

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

// plugTime is how long a route may be out of order around the time at which a removable disk goes or comes.
const plugTime = 2 * time.Minute

func (v survey) daemons() error {
	now := v.src.Clock.Now()
	for _, d := range v.archive.daemons {
		switch {
		case (d.away.Allowed == 0 || !d.away.InUse || d.hasFailed) && !d.Online:
			v.offlineDaemon(d)
		case d.away.Allowed > 0 && !d.away.Since.IsZero() && !d.away.Excused(now) && d.away.InUse:
			c := Concern{Key: d.awayKey(), ID: d.ID, Name: d.Name, Since: d.away.Since, Detail: "it may be away for " + human.FlooredSpan(d.away.Allowed)}
			if d.CutOff != "" {
				c.Detail += "; " + d.CutOff
			}
			c.Title = "backup disk " + d.Name + " has been away for " + human.Span(now.Sub(d.away.Since)) + ": connect it"
			c.plural = "{n} backup disks have been away for too long: {names}"
			v.add(condition.AwayTooLong, c)
		}
		if d.awaitsUpgrade() {
			v.add(condition.DaemonVersion, Concern{ID: d.ID, Name: d.Name, Detail: d.Mismatch(), Since: d.OfflineAt})
		}
		if d.Paused { // also while it is offline, or each return would notify again
			v.add(condition.DaemonPaused, Concern{ID: d.ID, Name: d.Name, Detail: "two databases use its id", Since: d.EpochSince})
		}
	}
	return nil
}

// awaitsUpgrade leaves out a daemon that is online from before the server's own upgrade, since it may be restarting with the same one.
func (d *daemonFacts) awaitsUpgrade() bool { return !d.Online && d.Mismatch() != "" }

func (d *daemonFacts) awayKey() string { return "away-" + d.ID.String() }

// offlineDaemon keeps the case of a mere source from needs_attention rules, since desktops are off at night. It holds back its effects
// until the backup is too old, its machine is seen running, or it has reported its own failure.
func (v survey) offlineDaemon(d *daemonFacts) {
	c := Concern{ID: d.ID, Name: d.Name, Since: d.OfflineAt, Detail: cmp.Or(d.CutOff, policy.IfStopped(v.archive.policies, d.ID))}
	if d.Refusal.Cause != "" {
		c.Detail = "it is refused: " + d.Refusal.Why
	}
	if d.hasFailed {
		c.Detail = archive.DaemonFailure
		if d.directory.Path != "" {
			c.Next = "signalbox folders list"
		}
	}
	c.plural = "{n} archive daemons are offline: {names}"
	if d.awaitsUpgrade() {
		c.Detail, c.hidden, c.causes = d.Mismatch(), true, append(c.causes, caseOf(condition.DaemonVersion, d.ID))
	}
	if d.Refusal.Cause != "" {
		c.causes = append(c.causes, probedCase(condition.DaemonRefused))
	}
	isMachineUp := v.isMachineUp(d)
	if isMachineUp && d.Refusal.Cause == "" && !d.awaitsUpgrade() {
		c.Title = d.Name + " is not backed up: its daemon has stopped, although " + d.machine() + " is running"
		c.plural = "{n} directories are not backed up, because their daemons have stopped: {names}"
	}
	if d.hasFailed {
		c.Title = d.Name + ": " + archive.DaemonFailure
		c.plural = "{n} daemons have failed, as they do when ransomware or a bad disk damages their files: {names}"
	}
	for _, p := range v.archive.onlySourceOf(d) {
		c.tentative, c.group = !isMachineUp && !d.hasFailed, "sources"
		c.causes = append(c.causes, notify.CaseID{Condition: condition.BackupStale.Name, Key: staleKey(p)})
	}
	if d.away.Allowed > 0 && !d.hasFailed { // a disk of a disabled policy may stay in its drawer
		c.tentative, c.hidden = true, true
	}
	v.add(condition.DaemonOffline, c)
}

// startsWithin is how far apart the daemons of one machine may come and go when it starts, sleeps or shuts down.
const startsWithin = 3 * time.Minute

// isMachineUp reports whether the server or another daemon shows that the machine of an offline source is not merely off.
func (v survey) isMachineUp(d *daemonFacts) bool {
	if len(v.archive.onlySourceOf(d)) == 0 || d.directory.Machine == "" {
		return false
	}
	if slices.Contains(v.archive.ownNames, d.directory.Machine) {
		return !v.isWithin(d.OfflineAt, startsWithin) && !v.isWithin(v.start, startsWithin)
	}
	return slices.ContainsFunc(v.archive.daemons, func(other *daemonFacts) bool {
		isBeside := other.Online && other.directory.Machine == d.directory.Machine
		return isBeside && min(other.LastSeenAt.Sub(d.OfflineAt), other.LastSeenAt.Sub(other.RegisteredAt)) >= startsWithin
	})
}

// policiesOf returns the enabled policies that name a daemon or, without any, the disabled ones. So disabling a policy does not
// turn a desktop or a disk in a drawer into a machine that must always be there.
func (f *archiveFacts) policiesOf(d *daemonFacts) []*policy.Policy {
	isHere := func(place policy.Place) bool { return place.Daemon == d.ID }
	byEnabled := map[bool][]*policy.Policy{}
	for _, p := range f.policies {
		if p.Rule.Source == d.ID || slices.ContainsFunc(p.Rule.On, isHere) || slices.ContainsFunc(p.Rule.To, isHere) {
			byEnabled[p.Enabled] = append(byEnabled[p.Enabled], p)
		}
	}
	return byEnabled[len(byEnabled[true]) > 0]
}

// wasUnusedAt reports whether all policies that name a daemon have been disabled since before a time.
func (f *archiveFacts) wasUnusedAt(d *daemonFacts, t time.Time) bool {
	return !slices.ContainsFunc(f.policiesOf(d), func(p *policy.Policy) bool { return p.Enabled || p.UpdatedAt.After(t) })
}

// onlySourceOf returns the policies that read from a daemon, or none if one keeps copies there.
func (f *archiveFacts) onlySourceOf(d *daemonFacts) []*policy.Policy {
	list := f.policiesOf(d)
	if slices.ContainsFunc(list, func(p *policy.Policy) bool { return p.Rule.Source != d.ID }) {
		return nil
	}
	return list
}

// storage leaves out the daemons that are offline, whose last report may no longer be true. Their enders keep the alerts open.
func (v survey) storage() error {
	for _, d := range v.archive.daemons {
		c := Concern{ID: d.ID, Name: d.Name, Detail: d.storage.Detail, Since: d.storage.RaisedAt}
		switch {
		case !d.Online:
		case d.storage.Kind == archive.AlertTorrentClient:
			c.Key = d.clientKey()
			v.add(condition.TorrentClient, c)
		case d.storage.Kind == archive.AlertContentRoot && (d.away.Allowed == 0 || v.archive.wasUnusedAt(d, d.storage.RaisedAt)):
			c.entry, c.tentative, c.hidden = "root-"+d.ID.String(), d.away.Allowed > 0, d.away.Allowed > 0
			if err := v.missingRoots(d, c); err != nil {
				return err
			}
		}
	}
	return nil
}

// mountTime is how long a root may be missing before needs_attention rules report it. At a boot, a pool is often mounted
// after its daemon has started.
const mountTime = 45 * time.Second

// missingRoots takes the daemon's working directories for effects of its content roots, whose disk they are usually on.
func (v survey) missingRoots(d *daemonFacts, entry Concern) error {
	working, content, err := v.rootsOf(d)
	problems := archive.SplitRootProblems(d.storage.Detail)
	var contentRoots []notify.CaseID
	for _, root := range problems {
		if working[root.ID] == "" {
			contentRoots = append(contentRoots, notify.CaseID{Condition: condition.ContentRoot.Name, Key: d.rootKey(root.ID)})
		}
	}
	var others string
	if content > len(contentRoots) {
		others = ", so nothing of " + d.Name + " is checked or copied"
	}
	for _, root := range problems {
		c := entry
		c.Key, c.Detail, c.group = d.rootKey(root.ID), root.Text, d.ID.String()
		c.catchAllDelay, c.explanation = mountTime, root.Text+v.archive.drawerAdvice(d)
		switch {
		case working[root.ID] != "":
			c.item, c.group, c.causes = root.ID, c.group+" working", contentRoots
			c.Title = working[root.ID] + " is missing or not mounted"
			c.plural = "the working directories of " + d.Name + " are missing or not mounted"
		case root.IsUnmarked:
			c.item, c.group, c.explanation = root.ID, c.group+" unmarked", root.Text
			c.Title = d.place(root.ID) + " has lost its mark: a program such as ransomware has changed it, or it is another disk"
			c.plural = "{n} roots at " + d.Name + " have lost their marks: a program such as ransomware has changed them, or they are other disks"
		case d.directory.Path != "" && len(v.archive.onlySourceOf(d)) > 0: // it may as well have been deleted or renamed
			c.item, c.group = d.directory.Path, d.machine()
			c.Title = d.Name + " is missing or not mounted"
			c.plural = "{n} directories at " + d.machine() + " are missing or not mounted: {names}"
		case d.directory.Path != "": // each directory has a daemon, and several may be on one disk
			c.item, c.group = d.directory.Path, d.machine()
			c.Title = "the disk of " + d.Name + " is missing or not mounted"
			c.plural = "the disks of {n} directories at " + d.machine() + " are missing or not mounted: {names}"
		case root.ID != "":
			c.item = root.ID
			c.Title = "the disk of " + d.place(root.ID) + " is missing or not mounted" + others
			c.plural = "the disks of {n} roots at " + d.Name + " are missing or not mounted: {names}" + others
		}
		v.add(condition.ContentRoot, c)
	}
	return err
}

// place names a content root.
func (d *daemonFacts) place(root string) string {
	if d.directory.Path != "" {
		return d.Name
	}
	return "root " + root + " at " + d.Name
}

// drawerAdvice is for a daemon that only keeps copies, since nothing tells Signalbox that its disk is meant to be unplugged.
func (f *archiveFacts) drawerAdvice(d *daemonFacts) string {
	var commands []string
	var backup *backups.Directories
	for _, p := range f.policiesOf(d) {
		if p.Rule.Source == d.ID {
			return ""
		}
		switch b := p.Rule.Backup; {
		case !p.Enabled || p.Rule.MaxAway != 0:
		case b != nil:
			backup = b
		default:
			commands = append(commands, "`signalbox policies update "+human.ShellWord(p.Name)+" --max-away 30d --enable`")
		}
	}
	if backup != nil { // one command serves all backups to a destination
		commands = append(commands, "`"+backup.MaxAwayCommand()+"`")
	}
	if len(commands) == 0 {
		return ""
	}
	return "\nIf this disk is usually unplugged, run " + strings.Join(commands, " and ") + "."
}

// rootsOf describes, by their ids, the roots that a daemon has for its own use, and counts its content roots.
func (v survey) rootsOf(d *daemonFacts) (names map[string]string, content int, err error) {
	roots, err := v.src.Archive.Inventory.Storage(v.ctx, d.ID)
	names = map[string]string{}
	for _, root := range roots {
		switch root.Entry.GetRootKind() {
		case pb.RootKind_ROOT_KIND_CONTENT:
			content++
		case pb.RootKind_ROOT_KIND_RECEIVE:
			names[root.Entry.GetRootId()] = "the working directory of " + d.Name + " for incoming copies"
		case pb.RootKind_ROOT_KIND_OUTBOX:
			names[root.Entry.GetRootId()] = "the working directory of " + d.Name + " for outgoing copies"
		}
	}
	return names, content, err
}

func (d *daemonFacts) clientKey() string { return "client-" + d.ID.String() }

func (d *daemonFacts) rootKey(root string) string { return "root-" + d.ID.String() + "-" + root }

// storageOutages names the cases about the daemon's disks and torrent client.
func (d *daemonFacts) storageOutages() []notify.CaseID {
	causes := []notify.CaseID{{Condition: condition.AwayTooLong.Name, Key: d.awayKey()}, {Condition: condition.TorrentClient.Name, Key: d.clientKey()}}
	if d.storage.Kind == archive.AlertContentRoot {
		for _, root := range archive.SplitRootProblems(d.storage.Detail) {
			causes = append(causes, notify.CaseID{Condition: condition.ContentRoot.Name, Key: d.rootKey(root.ID)})
		}
	}
	return causes
}

func (v survey) routes() error {
	routes := v.archive.routes
	for _, r := range routes {
		source, target := v.archive.daemon(r.Source.Ref.No), v.archive.daemon(r.Target.Ref.No)
		c := Concern{ID: r.ID, Name: r.Name, Since: r.UpdatedAt}
		quarantined := quarantinedSide(&r)
		switch {
		case r.Failed():
			c.Detail = r.Error.GetMessage()
			v.add(condition.RouteBroken, c)
		case source.away.Disk, target.away.Allowed > 0 && !target.away.Since.IsZero(): // it waits for a disk, and nothing is known of it
		case r.OutOfOrder():
			c.Detail, c.causes = r.Error.GetMessage(), v.archive.outagesAt(source.No, target.No)
			c.catchAllDelay = mountTime // a daemon reports a missing root only with its next heartbeat
			c.pending = target.away.Allowed > 0 && (v.isWithin(r.UpdatedAt, plugTime) || v.isWithin(target.RegisteredAt, plugTime))
			v.add(condition.RouteBroken, c)
		case quarantined != nil:
			c.Detail, c.Since = quarantined.Quarantine, quarantined.UpdatedAt
			v.add(condition.RouteQuarantined, c)
		case r.FallenBack() != "":
			c.Detail, c.Since = r.FallenBack(), r.TargetSide.UpdatedAt
			c.links = map[string]string{"transport": archive.WayText(r.Way())}
			v.add(condition.RouteFallback, c)
		}
	}
	return nil
}

// quarantinedSide leaves out a daemon that is offline, which cannot send the history that would end the quarantine.
func quarantinedSide(r *route.View) *route.Side {
	switch {
	case r.SourceSide != nil && r.SourceSide.Quarantined && r.Source.Online:
		return r.SourceSide
	case r.TargetSide != nil && r.TargetSide.Quarantined && r.Target.Online:
		return r.TargetSide
	}
	return nil
}
