package failure

import (
	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// Recall is Record for failures that are told again because their task was named late. It counts nothing, and leaves out those
// that were never counted, such as echoes. A failure stays in its group, whose id is returned; the identity is that of its name,
// and it counts as ignored if the group of that name is.
func Recall(tx *store.Tx, again []task.FailedTask) (failed []task.FailedTask, groups []*Group, err error) {
	for _, f := range again {
		first, now := Identify(f.Engine, f.Before.TaskName, f.Exception, f.Traceback), Identify(f.Engine, f.TaskName, f.Exception, f.Traceback)
		in, err := groupOfFailure(tx, &f, first.Fingerprint)
		if err != nil {
			return nil, nil, err
		}
		if in.No == 0 {
			continue
		}
		named, err := failureHeads(tx, f.ProjectNo, []string{now.Fingerprint})
		if err != nil {
			return nil, nil, err
		}
		g := &Group{Identity: now, No: in.No, ID: in.ID, State: in.State, ProjectNo: f.ProjectNo, ProjectID: f.ProjectID}
		if in.Fingerprint == CatchAll {
			g.Fingerprint = CatchAll
		}
		if len(named) > 0 && named[0].State == Ignored {
			g.State = Ignored
		}
		failed, groups = append(failed, f), append(groups, g)
	}
	return failed, groups, nil
}
