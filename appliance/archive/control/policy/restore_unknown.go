package policy

import (
	"fmt"
	"maps"
	"slices"

	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/human"
)

// unknowns say why a restore by the policy's records may miss something. A policy on a new server has no records at all.
func (pl *planner) unknowns(target *batch.Machine) (list []string) {
	for _, m := range pl.daemons {
		if m.No == target.No || m.ID == pl.p.Rule.Source {
			continue
		}
		switch strays := pl.straysAt(m, target); {
		case pl.listed[m.No].IsZero():
			list = append(list, fmt.Sprintf("daemon %s has not listed its content yet", m.Name))
		case strays.Count > 0:
			there := m.Name + ":"
			if pl.p.Rule.Backup != nil { // the destination has other backups too
				there += pl.p.Rule.On[0].Root
			}
			list = append(list, fmt.Sprintf("%s has %s that %s lacks and the policy has no record of (%s); `signalbox versions restore %s --to %s` "+
				"brings back what is there", m.Name, human.Plural(strays.Count, "file or folder", "files or folders"), target.Name, strays.Names(""), human.ShellWord(there),
				human.ShellWord(target.Name)))
		case pl.unhashed[m.No].Count() > 0:
			list = append(list, fmt.Sprintf("daemon %s is still hashing %s; try again later", m.Name, human.Count(pl.unhashed[m.No].Count(), "folder")))
		}
	}
	listed := map[string]bool{}
	for _, c := range pl.contents {
		listed[c.Key] = true
	}
	var lost folder.Group
	for _, key := range slices.Sorted(maps.Keys(pl.absent)) {
		m, member := pl.members[heldKey{pl.p.No, key}]
		if member && !listed[key] && m.fate != deleted && pl.folders.byID[spot{target.No, m.resourceID}].Copy == nil {
			lost.Add(pl.absent[key][0].Name, 0)
		}
	}
	if lost.Count > 0 {
		list = append(list, "no daemon lists a copy of "+lost.Names(""))
	}
	return list
}

// otherBackups warns a restore by one backup of the others that its directory has.
func (pl *planner) otherBackups(restoresSome bool) (list []string) {
	ours := pl.p.Rule.Backup
	for _, p := range pl.backups() {
		if b := p.Rule.Backup; restoresSome && ours != nil && p.No != pl.p.No && b.From == ours.From {
			list = append(list, fmt.Sprintf("the backup at %s may have more or newer files; `%s` takes each folder from its best copy", b.To, b.RestoreCommand()))
		}
	}
	return list
}

// straysAt finds the folders at a daemon that no other is known to have copied there or from there, and that the target lacks.
func (pl *planner) straysAt(m, target *batch.Machine) (strays folder.Group) {
	known := map[copies.Location]bool{}
	for copied, claims := range pl.claims.To {
		known[copied] = true
		for _, c := range claims {
			known[c.Source] = true
		}
	}
	var names []string
	for at, f := range pl.folders.byID {
		x := f.Copy
		if at.daemonNo != m.No || known[x.Location()] || copies.IsLitter(x.Summary) || copies.IsSideRestore(x.Summary) || copies.NoContent(x.Summary) {
			continue
		}
		_, member := pl.members[heldKey{pl.p.No, f.Content.Key}]
		atTarget := slices.ContainsFunc(pl.folders.byName[f.Content.Name], func(y *copies.Copy) bool { return y.DaemonNo == target.No })
		if !member && !atTarget && !pl.hashingAt(target, f.Content.Name) && !pl.p.Rule.Selection.Excludes(x.Summary) {
			names = append(names, f.Content.Name)
		}
	}
	for _, name := range slices.Sorted(slices.Values(names)) {
		strays.Add(name, 0)
	}
	return strays
}
