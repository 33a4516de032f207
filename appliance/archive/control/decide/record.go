package decide

import (
	"fmt"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// Record is what control has written down of a job, as far as later evidence repeats it.
type Record struct {
	Definition *pb.JobDefinition
	Staged     *pb.StageEvidence // nil before STAGE, and in jobs without one
	Verified   *pb.StepEvidence  // nil before VERIFY
}

// claim is one thing that evidence says and control may know.
type claim struct{ field, said, recorded string }

func (r Record) claims(e *pb.StepEvidence) []claim {
	def := r.Definition
	switch e := e.GetEvidence().(type) {
	case *pb.StepEvidence_Transfer:
		return []claim{{"manifest_sha256", e.Transfer.GetManifestSha256(), r.Staged.GetManifestSha256()}}
	case *pb.StepEvidence_Verify:
		return []claim{{"manifest_sha256", e.Verify.GetManifestSha256(), r.Staged.GetManifestSha256()}}
	case *pb.StepEvidence_Release:
		return []claim{{"released_resource_id", e.Release.GetReleasedResourceId(), def.GetSource().GetResourceId()}}
	case *pb.StepEvidence_Commit:
		return r.commitClaims(e.Commit)
	}
	return nil
}

func (r Record) commitClaims(c *pb.CommitEvidence) []claim {
	def := r.Definition
	said, asked := c.GetResource().GetIdentity(), def.GetSource().GetIdentity()
	out := []claim{
		{"job_id", c.GetJobId(), def.GetJobId()},
		{"client_id", c.GetClientId(), def.GetTargetClientId()},
		{"resource.client_id", c.GetResource().GetClientId(), def.GetTargetClientId()},
		{"resource.identity.infohash_v1", said.GetInfohashV1(), asked.GetInfohashV1()},
		{"resource.identity.infohash_v2", said.GetInfohashV2(), asked.GetInfohashV2()},
	}
	// The selection is part of the revision. A COMMIT that extends it reads the copy again, and compares the revision itself.
	if !archive.ExtendsSelection(def) {
		out = append(out, claim{"content_revision", c.GetContentRevision(), r.Verified.GetVerify().GetContentRevision()})
	}
	if r.Verified != nil {
		out = append(out, claim{"verify_evidence_sha256", c.GetVerifyEvidenceSha256(), archive.EvidenceDigest(r.Verified)})
	}
	// A transfer of some files, or into a directory that has others, rightly makes a tree with another fingerprint. So do an undo
	// and a rename.
	if plan := def.GetTree(); def.GetOperation() == pb.JobOperation_JOB_OPERATION_ADOPT && len(plan.GetRefresh().GetUndoes()) == 0 {
		out = append(out, claim{"resource.identity.tree_fingerprint", said.GetTreeFingerprint(), asked.GetTreeFingerprint()})
	}
	return out
}

// judge holds the evidence of an event against the record. What either side leaves empty contradicts nothing.
func (r Record) judge(m *pb.JobEvent) Verdict {
	code := codeUnsafe
	if archive.Commits(m.GetStep()) {
		code = codeCommit
	}
	for _, c := range r.claims(m.GetEvidence()) {
		if differ(c.said, c.recorded) {
			return Verdict{Clash, code, fmt.Sprintf("the evidence of %s has %s %q, and the server's record has %q", archive.Word(m.GetStep()),
				c.field, c.said, c.recorded)}
		}
	}
	return Verdict{Ruling: Accept}
}

func differ(a, b string) bool { return a != "" && b != "" && a != b }

// withPerson reports whether a contradiction is no news: a person has the job, or has decided it.
func (j *Job) withPerson() bool { return j.State == manual || j.EndedByPerson }

// OtherCommit is the reason to hold a job for which ClaimsOtherCommit is true.
const OtherCommit = "the daemon's evidence of its commit differs from the server's"

// ClaimsOtherCommit reports whether a digest of commit evidence, from an event or from the cursor of an acknowledgement, is
// not that of the participant's stored commit, and the job is to be held for it: archive 4.2 row 6 outside a reconciliation.
func (j *Job) ClaimsOtherCommit(role pb.ParticipantRole, digest string) bool {
	return !j.withPerson() && differ(digest, j.Party(role).CommitEvidence)
}

// commitDigest is the digest of the evidence of a completed COMMIT or RELEASE, "" for other events.
func commitDigest(m *pb.JobEvent) string {
	if m.GetKind() != stepCompleted || !archive.Commits(m.GetStep()) {
		return ""
	}
	return archive.EvidenceDigest(m.GetEvidence())
}
