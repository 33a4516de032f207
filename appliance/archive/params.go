package archive

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
)

// Proof is the evidence of one completed step, with its EvidenceDigest.
type Proof struct {
	Message *pb.StepEvidence
	SHA256  string
}

// ExecuteStepCommand makes the command that starts a step, from the definition and the evidence of the steps before it.
// notBefore is for PURGE.
func ExecuteStepCommand(def *pb.JobDefinition, step pb.JobStep, attempt uint32, proofs map[pb.JobStep]Proof, notBefore time.Time) (c *pb.ExecuteStepCommand, err error) {
	need := func(s pb.JobStep) Proof {
		p, ok := proofs[s]
		if !ok {
			err = fault.New(fault.Internal, "%s of job %s needs the evidence of %s, which is not there", Word(step), def.GetJobId(), Word(s))
		}
		return p
	}
	var staged *pb.StageEvidence
	if def.GetOperation() == pb.JobOperation_JOB_OPERATION_TRANSFER && step != pb.JobStep_JOB_STEP_STAGE && step != pb.JobStep_JOB_STEP_COMMIT {
		staged = need(pb.JobStep_JOB_STEP_STAGE).Message.GetStage()
	}
	c = &pb.ExecuteStepCommand{Step: step, StepAttempt: attempt}
	switch step {
	case pb.JobStep_JOB_STEP_STAGE:
		c.Params = &pb.ExecuteStepCommand_Stage{Stage: &pb.StageParams{ExpectedContentRevision: def.GetSourceContentRevision()}}
	case pb.JobStep_JOB_STEP_TRANSFER:
		c.Params = &pb.ExecuteStepCommand_Transfer{Transfer: &pb.TransferParams{ManifestSha256: staged.GetManifestSha256(), JobDir: staged.GetJobDir()}}
	case pb.JobStep_JOB_STEP_MATERIALIZE:
		params := &pb.MaterializeParams{ManifestSha256: staged.GetManifestSha256(), JobDir: staged.GetJobDir()}
		if def.GetOperation() == pb.JobOperation_JOB_OPERATION_ADOPT {
			params.AdoptContentRevision = def.GetSourceContentRevision()
		}
		c.Params = &pb.ExecuteStepCommand_Materialize{Materialize: params}
	case pb.JobStep_JOB_STEP_VERIFY:
		params := &pb.VerifyParams{ManifestSha256: staged.GetManifestSha256()}
		if def.GetOperation() != pb.JobOperation_JOB_OPERATION_EVICT {
			params.MaterializeEvidenceSha256 = need(pb.JobStep_JOB_STEP_MATERIALIZE).SHA256
		}
		c.Params = &pb.ExecuteStepCommand_Verify{Verify: params}
	case pb.JobStep_JOB_STEP_COMMIT:
		c.Params = &pb.ExecuteStepCommand_Commit{Commit: &pb.CommitParams{VerifyEvidenceSha256: need(pb.JobStep_JOB_STEP_VERIFY).SHA256}}
	case pb.JobStep_JOB_STEP_RELEASE:
		c.Params = &pb.ExecuteStepCommand_Release{Release: &pb.ReleaseParams{TargetCommit: def.GetEviction().GetTargetCommit(),
			ReverifyEvidenceSha256: need(pb.JobStep_JOB_STEP_VERIFY).SHA256, ExpectedContentRevision: def.GetSourceContentRevision()}}
	case pb.JobStep_JOB_STEP_PURGE:
		c.Params = &pb.ExecuteStepCommand_Purge{Purge: &pb.PurgeParams{ReleaseEvidenceSha256: need(pb.JobStep_JOB_STEP_RELEASE).SHA256,
			NotBefore: timestamppb.New(notBefore)}}
	case pb.JobStep_JOB_STEP_RESTORE:
		c.Params = &pb.ExecuteStepCommand_Restore{Restore: &pb.RestoreParams{}}
	default:
		return nil, fault.New(fault.Internal, "no parameters for step %v", step)
	}
	return c, err
}
