package job

import (
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// Short names of the schema's values.
const (
	roleNone   = pb.ParticipantRole_PARTICIPANT_ROLE_UNSPECIFIED
	roleSource = pb.ParticipantRole_PARTICIPANT_ROLE_SOURCE
	roleTarget = pb.ParticipantRole_PARTICIPANT_ROLE_TARGET

	statePending    = pb.JobState_JOB_STATE_PENDING
	statePreflight  = pb.JobState_JOB_STATE_PREFLIGHT
	stateAssigning  = pb.JobState_JOB_STATE_ASSIGNING
	stateRunning    = pb.JobState_JOB_STATE_RUNNING
	stateStalled    = pb.JobState_JOB_STATE_STALLED
	stateWaiting    = pb.JobState_JOB_STATE_WAITING
	stateCancelling = pb.JobState_JOB_STATE_CANCELLING
	stateManual     = pb.JobState_JOB_STATE_MANUAL
	stateCompleted  = pb.JobState_JOB_STATE_COMPLETED
	stateFailed     = pb.JobState_JOB_STATE_FAILED
	stateCancelled  = pb.JobState_JOB_STATE_CANCELLED

	waitNone      = pb.WaitReason_WAIT_REASON_UNSPECIFIED
	waitOffline   = pb.WaitReason_WAIT_REASON_CLIENT_OFFLINE
	waitUnacked   = pb.WaitReason_WAIT_REASON_COMMAND_UNACKED
	waitRoute     = pb.WaitReason_WAIT_REASON_ROUTE_NOT_READY
	waitSpace     = pb.WaitReason_WAIT_REASON_NO_SPACE
	waitBackend   = pb.WaitReason_WAIT_REASON_BACKEND_UNAVAILABLE
	waitBackoff   = pb.WaitReason_WAIT_REASON_RETRY_BACKOFF
	waitReconcile = pb.WaitReason_WAIT_REASON_RECONCILING
	waitReserved  = pb.WaitReason_WAIT_REASON_RESOURCE_RESERVED
	waitOperator  = pb.WaitReason_WAIT_REASON_OPERATOR_HOLD
	waitRetention = pb.WaitReason_WAIT_REASON_RETENTION

	codeNone = pb.ErrorCode_ERROR_CODE_UNSPECIFIED
)

var roles = []pb.ParticipantRole{roleSource, roleTarget}

func isTerminal(s pb.JobState) bool { return s >= stateCompleted }

// Texts of enums: lower case, without the prefix.
func stateText(s pb.JobState) string         { return plain(s.String(), "JOB_STATE_") }
func stepText(s pb.JobStep) string           { return plain(s.String(), "JOB_STEP_") }
func waitReason(r pb.WaitReason) string      { return plain(r.String(), "WAIT_REASON_") }
func roleText(r pb.ParticipantRole) string   { return plain(r.String(), "PARTICIPANT_ROLE_") }
func codeText(c pb.ErrorCode) string         { return plain(c.String(), "ERROR_CODE_") }
func kindText(k pb.JobEventKind) string      { return plain(k.String(), "JOB_EVENT_KIND_") }
func operationText(o pb.JobOperation) string { return plain(o.String(), "JOB_OPERATION_") }
func dispositionText(d pb.ReconcileDisposition) string {
	return plain(d.String(), "RECONCILE_DISPOSITION_")
}

func plain(s, prefix string) string { return strings.ToLower(strings.TrimPrefix(s, prefix)) }

// explainCode says in one sentence what a code means where nobody said more.
func explainCode(c pb.ErrorCode) string {
	if s := codeWords[c]; s != "" {
		return s
	}
	return "the daemon reported " + strings.ReplaceAll(codeText(c), "_", " ")
}

var codeWords = map[pb.ErrorCode]string{
	pb.ErrorCode_ERROR_CODE_COMMAND_CONFLICT:   "the daemon has a different payload with the id of a command",
	pb.ErrorCode_ERROR_CODE_STALE_REVISION:     "the server and the daemon are at different revisions of the job",
	pb.ErrorCode_ERROR_CODE_STALE_SEQUENCE:     "the server and the daemon are at different positions in the job's events",
	pb.ErrorCode_ERROR_CODE_STALE_LEASE:        "an event arrived for a command that is not active",
	pb.ErrorCode_ERROR_CODE_EVENT_CONFLICT:     "two different events claim the same place in the job's history",
	pb.ErrorCode_ERROR_CODE_BUSY:               "another job or command uses what this one needs",
	pb.ErrorCode_ERROR_CODE_CANCELLED:          "ended by request",
	pb.ErrorCode_ERROR_CODE_UNSAFE_STATE:       "the daemon's state of the job contradicts the server's record",
	pb.ErrorCode_ERROR_CODE_COMMIT_CONFLICT:    "the server and the daemons disagree about whether the job was committed",
	pb.ErrorCode_ERROR_CODE_MANUAL_REQUIRED:    "the job is held for a user",
	pb.ErrorCode_ERROR_CODE_STATE_LOST:         "one side has forgotten what it had acknowledged: a database was lost or restored",
	pb.ErrorCode_ERROR_CODE_PROTOCOL_VIOLATION: "the daemon violated the protocol",
	pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT:   "a value is invalid",
	pb.ErrorCode_ERROR_CODE_INTERNAL:           "an unclassified fault",
}

func failure(code pb.ErrorCode, message string) *pb.ErrorDetail {
	return &pb.ErrorDetail{Code: code, Retryable: archive.Retryable(code), Message: message}
}
