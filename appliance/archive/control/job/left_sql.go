package job

import (
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// explainLeft names the files that a rollback has left; the daemon reports them in the error of its STEP_CANCELLED.
func (jt *jobTx) explainLeft(x *telling) error {
	events, err := store.All(jt.rtx, scanEvent, `SELECT `+eventColumns+` FROM archive_events WHERE job_no = ? AND kind = ? ORDER BY sequence`,
		jt.row.No, int32(pb.JobEventKind_JOB_EVENT_KIND_STEP_CANCELLED))
	if err != nil {
		return err
	}
	for _, e := range events {
		m, err := parse(e.Message, &pb.JobEvent{})
		if err != nil {
			return err
		}
		if left := m.GetError(); left != nil {
			x.say("The rollback at daemon %s left files that were %s. Remove them by hand if you do not need them.", jt.peers[e.DaemonNo].Name, left.GetMessage())
		}
	}
	return nil
}
