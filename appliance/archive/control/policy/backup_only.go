package policy

import (
	"slices"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
)

// What only the destination of a backup has tells a new disk from a directory in use.

// onlyInBackup names what the destination has and the directory lacks, but for deleted single files. present: the directory has
// anything at all.
func (j *backupJudge) onlyInBackup() (names []string, present bool) {
	atSource := map[string]bool{}
	for _, r := range j.unhashed[j.source.No].Named {
		atSource[inventory.NameOf(r)] = true
	}
	for _, r := range j.unhashed[j.target.No].Named {
		if !copies.IsLitter(r) {
			names = append(names, inventory.NameOf(r))
		}
	}
	for at, m := range j.folders.byID {
		name := inventory.NameOf(m.Copy.Summary)
		switch {
		case copies.IsLitter(m.Copy.Summary) || copies.NoContent(m.Copy.Summary) && !copies.AllBusy(m.Copy.Summary):
		case at.daemonNo == j.source.No:
			atSource[name] = true
		case j.deletedFile(m.Content):
		default:
			names = append(names, name)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	return slices.DeleteFunc(names, func(name string) bool { return atSource[name] }), len(atSource) > 0
}

const mayBeNewDisk = "the directory lacks most of what the backup has, so restore it if its disk is new"

// lacksMostOfBackup counts only what the server has never seen in the directory, and so does not know to be deleted. At a
// destination that was tampered with, that is what ransomware has left.
func (j *backupJudge) lacksMostOfBackup() bool {
	if j.tampered[j.target.No] {
		return false
	}
	var present, unknown uint64
	for at, m := range j.folders.byID {
		if copies.IsLitter(m.Copy.Summary) {
			continue
		}
		if at.daemonNo == j.source.No {
			present += m.Copy.Summary.GetLogicalBytes()
			continue
		}
		if len(j.claims.To[m.Copy.Location()]) == 0 {
			unknown += m.Copy.Summary.GetLogicalBytes()
		}
		for _, r := range j.folders.byCopy[at] {
			if r.PolicyNo == j.p.No {
				unknown += r.Extra.Bytes + r.Leftovers.Bytes
			}
		}
	}
	return unknown > present
}

// emptied notices a new machine or disk even where the server has no record of what the directory had.
func (j *backupJudge) emptied() finding {
	names, present := j.onlyInBackup()
	if present || len(names) == 0 || j.listed[j.source.No].IsZero() || j.unhashed[j.source.No].Others > 0 || j.source.Away.Disk {
		return finding{}
	}
	return atRisk(j.p.Rule.Backup.RestoreCommand(), "the directory is empty, and only the backup has %s", named(names[0], len(names)))
}
