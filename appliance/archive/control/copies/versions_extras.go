package copies

import (
	"fmt"
	"time"

	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/human"
)

// An adopted copy keeps the files that its source lacks. They are leftovers if the copy is older than the source, such as the refs that
// git has packed since, and restoring those does harm. They are what the user wants if the source is a new disk.

// extras are those files, with what a restore takes them for.
type extras struct {
	folder.Group
	areLeftovers bool // the source had most of the copy; only a restore beside the folder brings them
	areWanted    bool // they are no leftovers, and a restore can bring nothing else
}

// cost orders the copies of one state of the source, the best first.
func (x extras) cost() int {
	if x.areWanted {
		return -x.Count
	}
	return x.Count
}

// extrasOf knows only those of a backup, since any other policy may have lost its record of an eviction. Before its source
// joined, the machine that this has replaced may still have had them.
func (c *catalog) extrasOf(k *Keeper, at time.Time) extras {
	own := c.lastComparison(k)
	if own == nil || own.Extra.Count == 0 || !k.terms.IsBackup {
		return extras{}
	}
	if source := c.machine(own.DaemonNo); source == nil || !at.IsZero() && at.Before(source.joinedAt) {
		return extras{}
	}
	x := extras{Group: own.Extra}
	isUnchanged := c.byPlace[own.source()] != nil && own.Holds() && own.Deleted.Count == 0
	x.areLeftovers = own.Adopted && (own.Alike || own.Same >= own.Extra.Count)
	x.areWanted = !own.Adopted || !x.areLeftovers && isUnchanged && at.IsZero()
	return x
}

// extrasWarnings say what becomes of them, and of those that only other copies of the folder have.
func extrasWarnings(f FolderRestore, copies []*Keeper) (list []string) {
	describe := func(k *Keeper) string {
		return fmt.Sprintf("the copy at %s has %s that the source lacked at its last check", k.Daemon.Name, k.extras.Text(inventory.NameOf(k.Summary)))
	}
	leftOut := func(k *Keeper) string {
		return describe(k) + "; that is left out, unless you restore with --beside --from " + human.ShellWord(k.Daemon.Name)
	}
	switch {
	case f.WithoutExtras:
		list = append(list, leftOut(f.From))
	case f.From.extras.Count > 0:
		list = append(list, describe(f.From)+"; that is restored too, so delete what is out of date")
	}
	for _, k := range copies {
		if k.extras.Count > f.From.extras.Count {
			list = append(list, leftOut(k))
		}
	}
	return list
}
