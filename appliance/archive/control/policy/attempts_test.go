package policy

import (
	"strings"
	"testing"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
)

// Each letter is a job that brought that state of a folder to the NAS, and "-" one for A that failed. A lower-case one came from another
// copy, so it is not filed with the others. Then the source has A, and the NAS has not.
func TestOnlyATargetThatLosesWhatItGotIsBlamed(t *testing.T) {
	const nas = 2
	for jobs, want := range map[string]bool{"AA": false, "AAA": true, "AbAbAb": false, "AAAb": false, "AbAAA": true, "--A": false} {
		now := time.Unix(1e9, 0)
		w := &world{now: now, machines: map[int64]*batch.Machine{nas: {No: nas, Name: "nas"}}, attempts: map[string][]attempt{}}
		var commits []*batch.Commit
		for i, letter := range jobs {
			state := strings.ToUpper(strings.ReplaceAll(string(letter), "-", "A"))
			a := attempt{key: "tree:" + state, operation: transfer, targetNo: nas, state: batch.Failed, jobNo: int64(i + 1), endedAt: now}
			if letter != '-' {
				a.state = batch.Done
				made := &pb.ResourceRef{ResourceId: "book", Identity: &pb.ResourceIdentity{TreeFingerprint: state}}
				commits = append(commits, &batch.Commit{JobNo: a.jobNo, SourceNo: 1, TargetNo: nas, Copy: made})
			}
			w.attempts[a.key] = append(w.attempts[a.key], a)
		}
		w.commits = batch.NewCommits(commits)
		w.folders.byID = map[spot]copies.Member{{nas, "book"}: {Content: &copies.Content{Key: "tree:B", Bytes: 1}, Copy: &copies.Copy{SeenAt: now}}}
		w.markOverwritten()
		pl := &planner{world: w, p: &Policy{}}
		o, held := pl.held(&copies.Content{Key: "tree:A"}, transfer, nas)
		if held != want || held && !strings.Contains(o.problem, "keeps changing or removing") {
			t.Errorf("after %s: held is %v: %s", jobs, held, o.problem)
		}
	}
}
