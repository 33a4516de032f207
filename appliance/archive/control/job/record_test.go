package job_test

import (
	"strings"
	"testing"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

var otherDigest = strings.Repeat("cd", 32)

func TestCommitEvidenceAgainstTheRecordIsHeld(t *testing.T) {
	t.Parallel()
	for field, change := range map[string]func(*pb.CommitEvidence){
		"job_id":                        func(c *pb.CommitEvidence) { c.JobId = uuid.NewString() },
		"client_id":                     func(c *pb.CommitEvidence) { c.ClientId = uuid.NewString() },
		"resource.client_id":            func(c *pb.CommitEvidence) { c.Resource.ClientId = uuid.NewString() },
		"resource.identity.infohash_v1": func(c *pb.CommitEvidence) { c.Resource.Identity.InfohashV1 = otherDigest[:40] },
		"verify_evidence_sha256":        func(c *pb.CommitEvidence) { c.VerifyEvidenceSha256 = otherDigest },
		"content_revision":              func(c *pb.CommitEvidence) { c.ContentRevision = otherDigest },
	} {
		for _, way := range []string{"event", "snapshot"} {
			t.Run(field+" in "+way, func(t *testing.T) {
				t.Parallel()
				r := newRig(t)
				id := r.begin()
				r.upTo(id, verify)
				r.vault.accept(r.vault.one(archive.ExecuteStep))
				r.vault.does(id, completedEvent, func(e *pb.JobEvent) { e.Evidence.GetVerify().ContentRevision = hex64 })
				r.vault.accept(r.vault.one(archive.ExecuteStep))
				ev := r.vault.emit(id, completedEvent, func(e *pb.JobEvent) { change(e.Evidence.GetCommit()) })
				r.vault.part(id).cursor.CommitEvidenceSha256 = archive.EvidenceDigest(ev.Evidence)
				if way == "snapshot" {
					r.vault.register()
					r.vault.accept(r.vault.one(archive.RequestJobSnapshot))
					r.vault.snapshot(id)
				} else if ack := r.vault.deliver(ev); ack != nil {
					t.Fatalf("acknowledged: %v", ack)
				}
				story := r.story(id)
				if d := r.in(id, manual); d.Steps[4].Evidence != nil || len(d.Reservations) == 0 || !strings.Contains(story, "has "+field+" ") {
					t.Fatalf("%+v\n%s", d, story)
				}
				r.alerted(id, 0, archive.AlertCommitConflict)
				if r.vault.deliver(ev) != nil || r.story(id) != story {
					t.Fatalf("the repetition counted:\n%s", r.story(id))
				}
			})
		}
	}
}

func TestSecondCommitOfACompletedJobIsHeld(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"same event", "new event", "acknowledgement"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			id, ev := r.committed()
			r.vault.deliver(ev)
			r.in(id, completed)
			other := proto.CloneOf(ev)
			other.Evidence.GetCommit().CommitId = uuid.NewString()
			switch way {
			case "acknowledgement":
				r.vault.part(id).cursor.CommitEvidenceSha256 = otherDigest
				r.vault.accept(r.vault.one(archive.CloseJob))
			case "new event":
				other.EventId, other.Sequence = uuid.NewString(), ev.Sequence+1
				fallthrough
			default:
				r.vault.deliver(other)
			}
			r.in(id, manual)
			r.alerted(id, 0, archive.AlertCommitConflict)
		})
	}
}

func TestReleaseOfAnotherResourceIsHeld(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	id := r.move()
	r.vault.step(id, verify)
	r.nas.accept(r.nas.one(archive.ExecuteStep))
	r.nas.deliver(r.nas.emit(id, completedEvent, func(e *pb.JobEvent) { e.Evidence.GetRelease().ReleasedResourceId = "song" }))
	r.in(id, manual)
}

func TestVerificationOfAnotherManifestIsHeld(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	id := r.begin()
	r.upTo(id, verify)
	r.vault.accept(r.vault.one(archive.ExecuteStep))
	r.vault.deliver(r.vault.emit(id, completedEvent, func(e *pb.JobEvent) { e.Evidence.GetVerify().ManifestSha256 = otherDigest }))
	r.in(id, manual)
}
