package failure

import (
	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// Recall is Record for failures that are told again because their task was named late. It counts nothing, and leaves out those
// that were never counted, such as echoes. A failure stays in its group, whose id is returned; identity and state are those of the
// group that its name would have given it. It sets Before.Ignored.
func Recall(tx *store.Tx, again []task.FailedTask) (failed []task.FailedTask, groups []*Group, err error) {
	for _, f := range again {
		named := map[string]Identity{}
		for _, name := range []string{"", f.Before.TaskName, f.TaskName} {
			if named[name], err = IdentifyIn(tx, f.ProjectNo, f.Engine, name, f.Exception, f.Traceback); err != nil {
				return nil, nil, err
			}
		}
		before := named[f.Before.TaskName].Fingerprint
		in, err := groupOfFailure(tx, &f, before, named[""].Fingerprint)
		if err != nil {
			return nil, nil, err
		}
		if in.No == 0 {
			continue
		}
		g := &Group{Identity: named[f.TaskName], No: in.No, ID: in.ID, ProjectNo: f.ProjectNo, ProjectID: f.ProjectID}
		if g.State, err = stateOf(tx, f.ProjectNo, g.Fingerprint, &in); err != nil {
			return nil, nil, err
		}
		was, err := stateOf(tx, f.ProjectNo, before, &in)
		if err != nil {
			return nil, nil, err
		}
		f.Before.Ignored = was == Ignored
		if in.Fingerprint == CatchAll {
			g.Fingerprint = CatchAll
		}
		failed, groups = append(failed, f), append(groups, g)
	}
	return failed, groups, nil
}

// stateOf is the state of a fingerprint's group. Without such a group it would be new, or the one that has caught the failure.
func stateOf(tx *store.Tx, projectNo int64, fingerprint string, in *Head) (State, error) {
	heads, err := failureHeads(tx, projectNo, []string{fingerprint})
	switch {
	case len(heads) > 0:
		return heads[0].State, err
	case in.Fingerprint == CatchAll:
		return in.State, err
	}
	return Open, err
}
