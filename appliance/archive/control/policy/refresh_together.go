package policy

import (
	"slices"
	"time"

	"signalbox/appliance/archive/control/preflight"
	"signalbox/store"
)

// A small folder or a single file may be rewritten without approval, since that is how it is edited. When several other folders are
// held at the same time, the cause is more likely theirs, so it loses that allowance.

const (
	// severalFolders must be held within foundTogether of a change to make it suspect.
	severalFolders = 2
	foundTogether  = time.Hour
	// othersPatience is how long single files wait for the verdicts on other folders, which may never rest.
	othersPatience = 15 * time.Minute
)

// heldAround counts the policy's resources whose holds began near a time and wait for approval.
func (w *world) heldAround(policyNo int64, at time.Time) (n int) {
	for of, list := range w.refreshHolds {
		if of.policyNo == policyNo && slices.ContainsFunc(list, func(h *HeldRefresh) bool {
			return !h.approved && h.Since.Sub(at).Abs() <= foundTogether
		}) {
			n++
		}
	}
	return n
}

// sharedRisk says why a refresh that is no risk by itself is held with others; "" if it is not.
func (w *world) sharedRisk(tx store.Reader, r *Rule, h *HeldRefresh, p *preflight.Preview) (string, error) {
	if h.approved || r.RefreshLimit != 0 { // with a limit of the user's there is no allowance
		return "", nil
	}
	suspect, err := w.isSuspect(tx, h)
	if err != nil || !suspect {
		return "", err
	}
	why, err := onlyAllowedAsSmall(tx, p)
	if err != nil || why == "" {
		return "", err
	}
	return "it changed at about the same time as several folders that were held, and " + why, nil
}

// isSuspect reports a resource that has changed with several others. Once it is held for that, it stays so when they are restored.
func (w *world) isSuspect(tx store.Reader, h *HeldRefresh) (bool, error) {
	own := w.awaitingApproval(h.sourceResource)
	if len(own) == 0 {
		return w.heldAround(h.policyNo, h.Since) >= severalFolders, nil
	}
	held, _, err := preflight.PreviewByNo(tx, own[0].previewNo)
	if err != nil || len(held.Baseline.Truncated) > 0 { // that hold had a reason of its own
		return false, err
	}
	why, err := onlyAllowedAsSmall(tx, &held)
	return why != "", err
}

// onlyAllowedAsSmall says how a refresh exceeds the default limit if nothing but the allowance lets it pass; otherwise "".
func onlyAllowedAsSmall(tx store.Reader, p *preflight.Preview) (string, error) {
	changes, err := preflight.ChangedFiles(tx, p.No)
	if err != nil {
		return "", err
	}
	var t turnover
	t.rewind(p.Baseline, changes)
	if t.unusual(0) != "" {
		return "", nil
	}
	return t.unusual(defaultRefreshLimit), nil
}

// putSingleFilesLast keeps their refreshes out of the queue while enough other folders to hold them are still to be judged. A single
// file is hashed and compared first, so it would be copied before that. It returns when the wait ends; zero: nothing waits.
func (s *Service) putSingleFilesLast(w *world, p *Policy, plan Plan) time.Time {
	var singles []*Decision
	undecided := w.unhashed[w.machine(p.Rule.Source).No].Count()
	for i := range plan.Decisions {
		d := &plan.Decisions[i]
		refreshes := d.Step != nil && d.Step.Request.Refresh
		switch {
		case refreshes && w.isSingleFile(d.Step):
			singles = append(singles, d)
		case refreshes, d.comparing:
			undecided++
		}
	}
	held := w.heldAround(p.No, w.now)
	isOpen := held < severalFolders && held+undecided >= severalFolders
	if len(singles) == 0 || !isOpen || p.Rule.RefreshLimit != 0 {
		delete(s.singlesWait, p.No)
		return time.Time{}
	}
	if s.singlesWait[p.No].IsZero() {
		s.singlesWait[p.No] = w.now.Add(othersPatience)
	}
	until := s.singlesWait[p.No]
	if !w.now.Before(until) {
		return time.Time{}
	}
	for _, d := range singles {
		d.postponed = true
	}
	return until
}

func (w *world) isSingleFile(s *Step) bool {
	source := w.folders.byID[spot{s.Source.No, s.Request.ResourceID}].Copy
	return source != nil && source.Summary.GetFileCount() == 1
}
