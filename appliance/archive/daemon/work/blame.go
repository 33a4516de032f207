package work

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/files/verify"
	"signalbox/appliance/archive/wire/valid"
)

// advise adds the machine to the message of a step that failed, and what to do about a damaged copy.
func (w *Worker) advise(t *daemon.Task, err error) error {
	var step *daemon.StepError
	var hold *daemon.Held
	var d *pb.ErrorDetail
	switch {
	case errors.As(err, &hold):
		d = hold.Detail
	case errors.As(err, &step):
		d = step.Detail
	default:
		return err
	}
	if w.o.Name != "" {
		d.Message = "daemon " + w.o.Name + ": " + d.Message
	}
	if d.Code == pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE && t.Execute.GetStep() == pb.JobStep_JOB_STEP_VERIFY &&
		t.Job.Definition.GetOperation() == pb.JobOperation_JOB_OPERATION_EVICT {
		d.Message += "; keep the source's copy, and unless somebody changed this one on purpose, check its disk and copy the file again"
	}
	d.Message = archive.Clip(d.Message, valid.MaxErrorMessage)
	return err
}

// touched is a clause for content that has changed, when there is nothing earlier to compare it with.
func touched(tree *backend.Tree) string {
	if name := tree.Header.GetTouchedLast(); name != "" {
		return " (the file touched last is " + name + ")"
	}
	return ""
}

// states holds, by path, a text that changes when the file does.
type states map[string]string

// differ names the first file that is not as it was, with a clause that says so.
func differ(was, now states, tree *backend.Tree) (name, clause string) {
	for _, name := range slices.Sorted(maps.Keys(was)) {
		if state, there := now[name]; !there {
			return name, ": " + name + " is gone"
		} else if state != was[name] {
			return name, ": " + name + " has changed"
		}
	}
	for _, name := range slices.Sorted(maps.Keys(now)) {
		if _, there := was[name]; !there {
			return name, ": " + name + " is new"
		}
	}
	return "", touched(tree)
}

// between is a clause that names what changed from one tree to the next.
func between(was, now *backend.Tree) string {
	of := func(tree *backend.Tree) states {
		out := states{}
		for i := range tree.Files.Len() {
			f := tree.Files.Entry(i)
			out[f.GetPath()] = fmt.Sprint(f.GetDiskBytes(), f.GetMtime().AsTime())
		}
		return out
	}
	_, clause := differ(of(was), of(now), now)
	return clause
}

func digests(tree *backend.Tree, r *verify.Result) states {
	out := states{}
	for i := range tree.Files.Len() {
		out[tree.Files.Entry(i).GetPath()] = fmt.Sprintf("%x", r.Files[i].SHA256[:8])
	}
	return out
}

// provenList is the file in the work area of an EVICT's target with the digests of its first VERIFY. The fingerprint
// decides whether the copy is still good; this only tells which file is not, so the job goes on without it.
func provenList(job *daemon.Job) string { return path.Join(layout.WorkDir(job.ID.String()), "proven") }

const maxProvenList = 64 << 20

func noteProven(job *daemon.Job, root *beneath.Root, tree *backend.Tree, r *verify.Result) {
	if _, there, _ := found(root, provenList(job)); there {
		return
	}
	if text, err := json.Marshal(digests(tree, r)); err == nil && len(text) <= maxProvenList {
		_, _ = layout.WriteAtomic(root, provenList(job), text)
	}
}

func sinceProven(job *daemon.Job, root *beneath.Root, tree *backend.Tree, r *verify.Result) (name, clause string) {
	var was states
	if text, err := root.ReadFile(provenList(job), maxProvenList); err != nil || json.Unmarshal(text, &was) != nil {
		return "", touched(tree)
	}
	return differ(was, digests(tree, r), tree)
}
