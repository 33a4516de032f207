package policy

import (
	"fmt"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/preflight"
	"signalbox/store"
)

// uncopiedRisk says why files that the destination lacks need approval; "" if they do not. They replace nothing, but the backup
// would be safe with them, as after ransomware that has emptied its disk.
func uncopiedRisk(tx store.Reader, p *Policy, h *HeldRefresh, preview *preflight.Preview) (string, error) {
	garbled := preview.Baseline.Garbled
	if garbled.Count == 0 || !p.Rule.guardsRoots() {
		return "", nil
	}
	if approved, err := isGarblingApproved(tx, h, preview); err != nil || approved {
		return "", err
	}
	if garbled.Count <= fewGarbled { // loose files come one at a time
		others, err := selectGarbledBeside(tx, p, h.resourceID, tx.Now().Add(-p.Rule.refreshWindow()))
		if err != nil || garbled.Count+others <= fewGarbled {
			return "", err
		}
	}
	return fmt.Sprintf("files such as %q no longer look like what was backed up, so they may have been encrypted, "+
		"and the destination has no copy of them", garbled.First[0]), nil
}

// isGarblingApproved also accepts the approval of a hold that began while the destination still had its copy.
func isGarblingApproved(tx store.Reader, h *HeldRefresh, preview *preflight.Preview) (bool, error) {
	content := copies.KeyOf(preview.Draft.GetSource().GetIdentity())
	withRoot, err := selectHeldChange(tx, h.sourceResource)
	switch {
	case err != nil:
		return false, err
	case withRoot.approved && withRoot.content == content, h.approved && h.content == content:
		return true, nil
	case !h.approved:
		return false, nil
	}
	approved, _, err := preflight.PreviewByNo(tx, h.previewNo)
	return preview.Baseline.Garbled.Count <= approved.Baseline.Garbled.Count, err
}
