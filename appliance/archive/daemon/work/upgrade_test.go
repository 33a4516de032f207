//go:build linux

package work_test

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// Release 0.5.0 may have left jobs open of kinds that no longer exist.
func TestJobsOfTheFormerBackupsEndWithTheirFilesIntact(t *testing.T) {
	t.Run("their definitions keep their digests", func(t *testing.T) {
		const stored = "\x7a\x0b\xe0\x03\x01\xf2\x03\x01a\xb2\x04\x01b" // tree: live, rename_to and outer_directory
		def := &pb.JobDefinition{}
		_, err := archive.ReadStored([]byte(stored), def)
		must(t, err)
		if got, want := archive.DefinitionDigest(def), fmt.Sprintf("%x", sha256.Sum256([]byte(stored))); got != want {
			t.Errorf("digest %s, want %s", got, want)
		}
	})
	t.Run("a live refresh whose verification has named no revision", func(t *testing.T) {
		r, had := refreshing(t)
		r.steps(materialize, verifying)
		r.dst.evidence[verifying].GetVerify().ContentRevision = ""
		r.fails(commit, pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT)
		r.cancelledTo(had)
	})
	t.Run("a restore", func(t *testing.T) {
		r := newRig(t)
		r.src.plant(old, "a=1")
		r.start()
		r.transfer("t")
		r.def.Source.ResourceId += "@1700000000000000"
		r.fails(pb.JobStep_JOB_STEP_STAGE, pb.ErrorCode_ERROR_CODE_NOT_FOUND)
	})
	t.Run("a rename", func(t *testing.T) {
		r := newRig(t)
		r.dst.plant(old, "a=1")
		r.start()
		r.adopt("t")
		r.def.Tree = &pb.TreePlan{RenameTo: "u"}
		had := r.dst.portrait()
		r.steps(materialize, verifying, commit)
		same(t, "adopted under its old name", r.dst.portrait(), had)
	})
}
