package job

import (
	"encoding/json"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/decide"
)

// confirmUnchecked stores the consent of a user who resumes a job that is held for want of it. One that was held for a
// daemon's version needs none, since the daemon has been upgraded.
func (jt *jobTx) confirmUnchecked() error {
	if jt.row.State != stateManual {
		return nil
	}
	why, err := parse(jt.row.Error, &pb.ErrorDetail{})
	if err != nil || why.GetDetails()[archive.ConsentDetail] != archive.AllowUnchecked {
		return err
	}
	if why.GetDetails()["capability"] != "" {
		return nil
	}
	asked := jt.row.Asked()
	asked.AllowUnchecked = true
	text, err := json.Marshal(asked)
	if err != nil {
		return err
	}
	jt.row.Request = string(text)
	return updateRequest(jt.tx, jt.row.No, jt.row.Request)
}

// purgeCameLate reports that a PURGE has just stopped to have the copy proven again. It does so after every long reading of the
// trash, and the next one goes on from there: nobody needs to be notified.
func (jt *jobTx) purgeCameLate(out decide.Outcome) bool {
	return out.Job.Code == pb.ErrorCode_ERROR_CODE_TIMEOUT && out.Job.Failures > jt.view.Failures
}
