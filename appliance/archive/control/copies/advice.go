package copies

import (
	"fmt"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// FileName is the path of a finding, or where the file is on its daemon's disk if the torrent client has renamed it.
func FileName(f *pb.FileFinding) string {
	if names := f.GetLinks(); len(names) > 0 && !strings.HasSuffix(names[0], "/"+f.GetPath()) {
		return names[0]
	}
	return f.GetPath()
}

// TransferCommand is the command that copies a resource into the place where the target has or expects it.
func TransferCommand(source, resourceID, target string, there *pb.ResourceSummary) string {
	text := fmt.Sprintf("signalbox jobs transfer %s %s %s", ShellWord(source), ShellWord(resourceID), ShellWord(target))
	if root := there.GetContentRootId(); root != "" {
		text += " --root " + ShellWord(root) + " --dir " + ShellWord(there.GetRelativeDir())
	}
	return "`" + text + "`"
}

// ShellWord quotes an argument of a suggested command if a shell needs that.
func ShellWord(s string) string {
	if s != "" && strings.Trim(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:=@") == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// Cause says why the state of an absent copy is in doubt: a Lacking one may be intact, and one InTrash may be gone.
type Cause string

// The causes.
const (
	OtherFolder      Cause = "other_folder"      // the client looks for the files somewhere else than before
	ClientIncomplete Cause = "client_incomplete" // it looks in the same place
	EndedAtSource    Cause = "ended_at_source"   // the daemon has purged or restored the trash, or lost its database
)

// cause is "" unless the client's report is why the copy is lacking.
func (a *absence) cause(tx store.Reader) (Cause, error) {
	if a.state != lacking {
		return "", nil
	}
	now, listed, err := selectSummary(tx, a.place)
	switch {
	case err != nil || !listed || !now.GetUnfinished():
		return "", err
	case a.relocated(now):
		return OtherFolder, nil
	}
	return ClientIncomplete, nil
}

// Text says what has happened to the copies of these daemons. Without a cause, it is the text of their state.
func (c Cause) Text(state AbsentState, daemons string) string {
	switch c {
	case OtherFolder:
		return "the torrent client at " + daemons + " now looks for it in another folder"
	case ClientIncomplete:
		return "the torrent client at " + daemons + " now reports it as incomplete"
	case EndedAtSource:
		return daemons + " no longer has its eviction open, so the trash may be empty"
	}
	return state.Text(daemons)
}

// Advice says how to fix a copy that was last intact in a root and directory; "" if there is nothing to fix.
func (c Cause) Advice(daemon, root, dir string) string {
	stop := "stop the torrent in the client at " + daemon
	switch c {
	case OtherFolder:
		where := "the content root " + root
		if dir != "" {
			where = fmt.Sprintf("%q in %s", dir, where)
		}
		return stop + "; if its files are still in " + where + ", set its location to that without moving data, verify it, " +
			"and check its selection, labels and limits"
	case ClientIncomplete:
		return stop + " and verify it there; its files may be intact"
	}
	return ""
}

// absentReasons is what a verdict's reason says about the absent copies in a state.
func (c *Content) absentReasons(state AbsentState) (text string) {
	for _, cause := range []Cause{"", OtherFolder, ClientIncomplete, EndedAtSource} {
		if daemons := c.holders(func(a *AbsentCopy) bool { return a.State == state && a.Cause == cause && !c.onlyCorrupt(a) }); daemons != "" {
			text += "; " + cause.Text(state, daemons)
		}
	}
	return text
}

func (c *Content) onlyCorrupt(a *AbsentCopy) bool {
	return c.OnlyCorrupt(Absence{DaemonNo: a.Machine.No, ResourceID: a.ResourceID, State: a.State, Cause: a.Cause})
}

// OnlyCorrupt reports a torrent whose scrub found all files in place, and whose daemon counts the corrupt pieces as lacking.
func (c *Content) OnlyCorrupt(a Absence) bool {
	x := c.listed(place{a.DaemonNo, a.ResourceID})
	return a.State == Lacking && a.Cause == "" && !plain(c.Identity) && x != nil && x.Damaged > 0 && x.Report.GetEditedCount() == 0
}
