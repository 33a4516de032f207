package policy

import (
	"fmt"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/term"
)

// What the jobs so far mean for the next step.

// underWay holds everything back while a job has the content, or what the last one did is not in the inventories yet.
func (pl *planner) underWay(c *copies.Content) (outcome, bool) {
	switch j, ok := pl.jobOn(c); {
	case ok && !j.trash:
		return pl.behind(j), true
	case ok && (c.Independent() < pl.p.Rule.Copies || len(pl.missing(&pl.p.Rule, c)) > 0):
		if c.Independent() == 0 {
			return j.blocksCopy(), true
		} // else the copy that stays can be copied onward
	case ok:
		if due, _ := pl.due(c); due {
			return waitf("job %s has another copy in its trash", j.id), true
		}
		return outcome{}, true
	}
	for _, a := range pl.attempts[c.Key] {
		if a.state == batch.Running {
			if j, ok := pl.transferOf(c); ok {
				return pl.behind(j), true
			}
			return waitf("its job is ending"), true
		}
		if no := pl.unlisted(a, c); no != 0 && pl.machines[no] != nil {
			o := waitf("daemon %s has yet to list it after the last job", pl.machines[no].Name)
			o.retryAt = a.endedAt.Add(settling)
			return o, true
		}
	}
	return outcome{}, false
}

// transferOf finds a job that reads or writes a copy of a folder, which may have been in another state when that began.
func (w *world) transferOf(c *copies.Content) (openJob, bool) {
	for _, x := range c.Copies {
		if j, ok := w.reserved[spotOf(x)]; ok && !j.evicts {
			return j, true
		}
	}
	return openJob{}, false
}

// behind says what a job waits for if that may take long, as a disk in a drawer does.
func (w *world) behind(j openJob) outcome {
	o := waitf("job %s is working on it", j.id)
	if obstacle := w.obstacle(j); obstacle != "" {
		o = waitf("job %s waits for %s", j.id, obstacle)
	}
	o.awaits = w.machines[j.targetNo]
	return o
}

func (w *world) obstacle(j openJob) string {
	for _, no := range []int64{j.targetNo, j.sourceNo} {
		switch m := w.machines[no]; {
		case m == nil:
		case m.Away.Disk:
			return "the disk of daemon " + m.Name
		case !m.Online:
			return "daemon " + m.Name + ", which is offline"
		}
	}
	switch {
	case j.held:
		return "a user's decision"
	case j.wait == pb.WaitReason_WAIT_REASON_NO_SPACE:
		return "space on a full disk"
	case j.wait == pb.WaitReason_WAIT_REASON_ROUTE_NOT_READY:
		return "a connection between its daemons"
	}
	return ""
}

func (j openJob) blocksCopy() outcome {
	return problemf("a copy is missing, and job %[1]s has the source's in its trash; `signalbox jobs restore %[1]s` restores that", j.id)
}

// unlisted is the daemon that should have the content after a recent transfer and does not list it; 0: none.
func (w *world) unlisted(a attempt, c *copies.Content) int64 {
	if !w.now.Before(a.endedAt.Add(settling)) {
		return 0
	}
	if isFolderKey(a.key) {
		return w.unlistedFolder(a, c)
	}
	if a.operation != transfer || a.state != batch.Done && a.state != batch.Skipped || a.ofOtherSelection(c) {
		return 0
	}
	for _, no := range []int64{a.targetNo, a.sourceNo} {
		if w.vanished(a, no) {
			return 0
		}
		if c == nil {
			return no
		}
		x := c.At(no)
		if x != nil && x.Outside() || x == nil && no == a.sourceNo && w.members[heldKey{a.policyNo, c.Key}].dropped {
			continue
		}
		if no == a.sourceNo && x != nil && !x.Verifying && x.SeenAt.After(a.endedAt) { // another list will not make it complete
			continue
		}
		if (x == nil || !x.Complete) && !w.wasGivenUp(c, no) {
			return no
		}
	}
	return 0
}

// unlistedFolder waits for the target to list what the job has made. If the folder has changed under the job, the source must
// say so first.
func (w *world) unlistedFolder(a attempt, c *copies.Content) int64 {
	if commit := w.commits.OfJob(a.jobNo); commit != nil && a.state == batch.Done && !w.vanished(a, a.targetNo) {
		made := w.folders.byID[spot{a.targetNo, commit.Copy.GetResourceId()}]
		switch {
		case made.Copy == nil && (w.listed[a.targetNo].Before(a.endedAt) || w.unhashed[a.targetNo].MayHave(commit.Copy.GetResourceId())),
			made.Copy != nil && made.Copy.SeenAt.Before(a.endedAt) && (made.Content.Key != copies.KeyOf(commit.Copy.GetIdentity()) || !made.Copy.Complete):
			return a.targetNo
		}
	}
	source := w.folders.byID[spot{a.sourceNo, a.resourceID}].Copy
	if a.operation != transfer || a.state != batch.Done && a.state != batch.Failed || c == nil || c.Key != a.key || source == nil {
		return 0
	}
	if source.Online && source.SeenAt.Before(a.endedAt) && c.Under(a.policyNo).At(a.targetNo) == nil {
		return a.sourceNo
	}
	return 0
}

// ofOtherSelection reports a transfer whose source has selected other files since. Its outcome says nothing about the next one.
func (a attempt) ofOtherSelection(c *copies.Content) bool {
	if c == nil || a.operation != transfer {
		return false
	}
	x := c.At(a.sourceNo)
	return x != nil && backend.SelectionToken(x.Summary) != a.selection
}

// outdated reports an attempt that was made with other ignore patterns, or without library links or a loss of attributes,
// which the rule has allowed since.
func (pl *planner) outdated(a attempt) bool {
	if g := pl.p.Rule.GiveUp; a.operation == evict && a.state == batch.Failed {
		return g != nil && (g.AllowLibraryLinks && !a.allowsLinks || g.AllowAttributeLoss && !a.allowsLoss)
	}
	return a.otherPatterns
}

// lastTrouble is what went wrong last, for as long as nothing has gone right since: a new try does not end the alarm.
func (pl *planner) lastTrouble(key string) (last *attempt) {
	failures := 0
	for _, a := range pl.attempts[key] {
		switch {
		case a.policyNo != pl.p.No || pl.outdated(a):
		case a.state == batch.Failed, a.state == batch.Queued && a.tries >= patientTries:
			failures++
			if a.key == key || failures > 1 || a.state == batch.Queued { // the change of a folder may explain one failure
				last = &a
			}
		case a.state != batch.Queued && a.state != batch.Running:
			last, failures = nil, 0
		}
	}
	return last
}

// trouble is lastTrouble in words.
func (pl *planner) trouble(c *copies.Content) string {
	a := pl.lastTrouble(c.Key)
	switch {
	case a == nil:
		return ""
	case a.state == batch.Failed:
		return fmt.Sprintf("its last %s failed: %s", archive.Word(a.operation), a.detail)
	}
	return fmt.Sprintf("its %s cannot start: %s", archive.Word(a.operation), a.detail)
}

// held says what earlier attempts have against another; targetNo 0 stands for any.
func (pl *planner) held(c *copies.Content, operation pb.JobOperation, targetNo int64) (outcome, bool) {
	var last attempt
	n, failures := 0, 0
	for _, a := range pl.attempts[c.Key] {
		switch {
		case a.operation != operation || a.endedAt.IsZero():
		case a.state == batch.Done && a.targetNo == targetNo && (a.key != c.Key || a.deferred): // the folder has moved on since
			n, failures = 0, 0
		case a.key != c.Key:
		case a.restored: // see restoredSources
		case a.state == batch.Cancelled: // also that of another policy: it is the deed that was not wanted
			o := waitf("a user has cancelled or undone its %s; "+term.RetryPolicy+" allows it again", archive.Word(operation))
			o.calledOff = true
			return o, true
		case a.policyNo == pl.p.No && !pl.outdated(a) && !a.ofOtherSelection(c) && (targetNo == 0 || a.targetNo == targetNo):
			last, n = a, n+1
			if a.state == batch.Failed {
				failures++
			}
		}
	}
	if n == 0 {
		return outcome{}, false
	}
	o := problemf("its last %s failed: %s", archive.Word(operation), last.detail)
	o.retryAt = last.endedAt.Add(afterFailure.Delay(n - 1))
	if last.state != batch.Failed {
		n -= failures // they brought nothing that the target could have lost
		o = problemf("its last %s succeeded, but the inventories do not show it", archive.Word(operation))
		if m := pl.machines[targetNo]; operation == transfer && pl.vanished(last, targetNo) {
			o = problemf("the copy at %s is made again after a pause, or at once with "+term.RetryPolicy, m.Name)
		}
		if operation == transfer && pl.alteredSince(last) {
			if n <= promptRepairs {
				return outcome{}, false
			}
			n -= promptRepairs
			o = problemf("something at %s keeps changing or removing its files; they are copied again after a pause, or at once with "+
				term.RetryPolicy, pl.machines[targetNo].Name)
		}
		o.retryAt = last.endedAt.Add(afterSuccess.Delay(n - 1))
	}
	return o, pl.now.Before(o.retryAt)
}
