package policy

import (
	"cmp"
	"fmt"
	"time"
)

// A loose file or a small folder may be rewritten without approval, since that is how it is edited. So those of a root are also
// counted together, as if they were one folder. Garbled files are counted over all folders of the root.

const (
	// fewTogether rewritten files are ordinary edits, even if the root has no others.
	fewTogether = 3
	// severalFolders that exceed their own limit make the small changes beside them suspect.
	severalFolders = 2
)

// togetherWindow is how far apart changes may be that count together. An attack can begin before one check and end after it.
func (r *Rule) togetherWindow() time.Duration { return r.Every + time.Hour }

// tally counts the files of several resources.
type tally struct{ files, rewritten, changed int }

func (t *tally) add(files, rewritten int) {
	t.files += files
	t.rewritten += rewritten
	t.changed += min(rewritten, 1)
}

func (t tally) exceeds(limit int) bool {
	return t.changed > 1 && t.rewritten > fewTogether && exceedsAtOnce(t.rewritten, t.files, limit)
}

// exceedsAtOnce is a folder's rule for the files of one refresh.
func exceedsAtOnce(rewritten, files, limit int) bool {
	return rewritten*100 > cmp.Or(limit, defaultRefreshLimit)*files && (limit != 0 || isSweeping(int64(rewritten), int64(files)))
}

// hasOwnHold reports a folder whose own guard will hold its refresh.
func (c *change) hasOwnHold(limit int) bool {
	return !c.passed && c.files > 1 && (c.garbled > fewGarbled || exceedsAtOnce(c.rewritten, c.files, limit))
}

// isPooled reports what counts with the others of its root. A limit of the user's gives small folders no allowance.
func (c *change) isPooled(limit int) bool {
	return c.files == 1 || limit == 0 && c.files <= fewFiles && !c.hasOwnHold(limit)
}

// joinsHold reports what a hold of its root covers, if it was rewritten.
func (c *change) joinsHold(limit int) bool {
	return c.isPooled(limit) || c.garbled > 0 && !c.hasOwnHold(limit)
}

// rootRisk says why the small changes of a root need approval; "" if they do not. With worst, all that is awaited counts as rewritten,
// and as garbled once any file is.
func rootRisk(list []change, limit int, worst bool) string {
	var loose, small tally
	folders, garbled, mayGrow := 0, 0, false
	for _, c := range list {
		isOpen := worst && c.awaited
		garbled += min(c.garbled, c.rewritten)
		mayGrow = mayGrow || isOpen
		if c.hasOwnHold(limit) || isOpen && c.files > 1 {
			folders++
		}
		if !c.isPooled(limit) {
			continue
		}
		if isOpen {
			c.rewritten = c.files
		}
		small.add(c.files, c.rewritten)
		if c.files == 1 { // also by themselves, or untouched folders would hide them
			loose.add(c.files, c.rewritten)
		}
	}
	const text = "%d of %d %s of root %s were rewritten or replaced"
	switch {
	case garbled > fewGarbled || garbled > 0 && mayGrow:
		return fmt.Sprintf("%d files of root %s no longer look like what they were, so they may have been encrypted", garbled, list[0].root)
	case small.rewritten > loose.rewritten && small.exceeds(limit):
		return fmt.Sprintf(text, small.rewritten, small.files, "loose files and files in small folders", list[0].root)
	case loose.exceeds(limit):
		return fmt.Sprintf(text, loose.rewritten, loose.files, "loose files", list[0].root)
	case folders >= severalFolders:
		return fmt.Sprintf("%d folders beside it were rewritten at about the same time", folders)
	}
	return ""
}
