package job

import (
	"encoding/json"
	"fmt"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/archive/wire/valid"
)

// holdUnchecked holds an evict whose PURGE is due at a daemon that would not check the trash, unless a user has confirmed that.
// The preflight asks for the same consent, but not of evicts from before the upgrade, or whose daemon was downgraded since.
func (jt *jobTx) holdUnchecked() (held bool, err error) {
	checks, err := peerHas(jt.rtx, jt.row.SourceNo, archive.CapSourceCheck)
	if err != nil || checks || jt.row.Asked().AllowUnchecked {
		return false, err
	}
	name := jt.peers[jt.row.SourceNo].Name
	detail := valid.Detail(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, fmt.Sprintf("daemon %s is too old to check that the files in its trash are still those "+
		"that were copied; nothing was deleted. Upgrade it and resume the job, or resume without the upgrade to delete them unchecked", name),
		archive.ConsentDetail, archive.AllowUnchecked, "daemon", name, "capability", archive.CapSourceCheck)
	if err := jt.advance(decide.ConflictSeen{Role: pb.ParticipantRole_PARTICIPANT_ROLE_SOURCE, Code: detail.GetCode()},
		cause{what: "the trash cannot be checked", detail: detail}); err != nil {
		return false, err
	}
	jt.done()
	return true, nil
}

// confirmUnchecked stores the consent of a user who resumes a job that is held for want of it. Whoever has upgraded the daemon
// first wants the check, and has consented to nothing.
func (jt *jobTx) confirmUnchecked() error {
	if jt.row.State != stateManual {
		return nil
	}
	why, err := parse(jt.row.Error, &pb.ErrorDetail{})
	if err != nil || why.GetDetails()[archive.ConsentDetail] != archive.AllowUnchecked {
		return err
	}
	if upgraded, err := peerHas(jt.rtx, jt.row.SourceNo, why.GetDetails()["capability"]); err != nil || upgraded {
		return err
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
