package job

import (
	"fmt"
	"path"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/decide"
	"signalbox/store"
)

// The kinds of a reservation.
const (
	reserveV1          = "infohash_v1"
	reserveV2          = "infohash_v2"
	reserveTree        = "tree"
	reserveResource    = "resource"
	reserveDestination = "destination"
)

// reservations are the names that a job of the definition keeps for itself: every identity it touches at both
// participants, the resources, and the name it builds at the target (archive 3.3 check 4). A draft will do.
func reservations(def *pb.JobDefinition, sourceNo, targetNo int64) []Reservation {
	var out []Reservation
	seen := map[Reservation]bool{}
	add := func(daemonNo int64, kind, name string) {
		r := Reservation{DaemonNo: daemonNo, Kind: kind, Name: name}
		if daemonNo != 0 && name != "" && !seen[r] {
			seen[r] = true
			out = append(out, r)
		}
	}
	for _, ref := range []*pb.ResourceRef{def.GetSource(), def.GetEviction().GetTargetCommit().GetResource()} {
		for _, daemonNo := range []int64{sourceNo, targetNo} {
			id := ref.GetIdentity()
			add(daemonNo, reserveV1, id.GetInfohashV1())
			add(daemonNo, reserveV2, id.GetInfohashV2())
			add(daemonNo, reserveTree, id.GetTreeFingerprint())
		}
	}
	add(sourceNo, reserveResource, def.GetSource().GetResourceId())
	add(targetNo, reserveResource, def.GetEviction().GetTargetCommit().GetResource().GetResourceId())
	add(targetNo, reserveResource, def.GetTree().GetRefresh().GetResourceId())
	if d := def.GetDestination(); d != nil && def.GetSource().GetIdentity().GetDisplayName() != "" {
		name := path.Join(d.GetContentRootId(), d.GetRelativeDir(), def.GetSource().GetIdentity().GetDisplayName())
		if p := def.GetBaseline().GetFilesystemProfile(); p != nil && !p.GetCaseSensitive() {
			name = strings.ToLower(name)
		}
		add(targetNo, reserveDestination, name)
	}
	for _, m := range def.GetBaseline().GetGroup() {
		add(targetNo, reserveDestination, archive.GroupReservation(def.GetSource().GetResourceId()))
		add(targetNo, reserveDestination, archive.GroupReservation(m.GetResourceId()))
	}
	return out
}

// Holder is a job that has a name which another needs.
type Holder struct {
	Job  uuid.UUID
	What string // the name, in words
}

var reservedWords = map[string]string{reserveV1: "the same torrent", reserveV2: "the same torrent", reserveTree: "the same content",
	reserveResource: "the same resource", reserveDestination: "the same destination"}

// HolderOf finds a job that would keep one of this request and draft waiting; nil if there is none.
func HolderOf(tx store.Reader, r Request, draft *pb.JobDefinition, sourceNo, targetNo int64) (*Holder, error) {
	j := Job{Request: r, SourceNo: sourceNo}
	_, h, err := j.claim(tx, reservations(draft, sourceNo, targetNo))
	return h, err
}

// claim returns the names that the job has yet to take, each with its lender if it has one; or else the job that is in the way.
func (j *Job) claim(tx store.Reader, names []Reservation) (missing []Reservation, _ *Holder, err error) {
	for _, r := range names {
		if r.JobNo, err = selectHolder(tx, r); err != nil {
			return nil, nil, err
		}
		if r.JobNo != 0 && r.JobNo == j.No {
			continue
		}
		if missing = append(missing, r); r.JobNo == 0 {
			continue
		}
		if borrows, err := j.borrows(tx, r); err != nil {
			return nil, nil, err
		} else if !borrows {
			other, err := ByNo(tx, r.JobNo)
			h := &Holder{other.ID, reservedWords[r.Kind]}
			if r.Kind == reserveDestination && r.Name[0] == '/' {
				h.What = "a torrent that shares these files"
			}
			return nil, h, err
		}
	}
	return missing, nil, nil
}

// claim is Job.claim for all that the job reserves.
func (jt *jobTx) claim() ([]Reservation, *Holder, error) {
	names, err := jt.wanted()
	if err != nil {
		return nil, nil, err
	}
	return jt.row.claim(jt.rtx, names)
}

// takeName makes a name the job's, whoever has it.
func (jt *jobTx) takeName(r Reservation) error {
	if err := deleteReservation(jt.tx, r); err != nil {
		return err
	}
	r.JobNo = jt.row.No
	return insertReservation(jt.tx, r)
}

// wanted are the names that the job reserves: from its definition, its preview, or the job that it follows.
func (jt *jobTx) wanted() ([]Reservation, error) {
	def := jt.row.Definition
	if def == nil {
		preview, _, err := previewOfJob(jt.rtx, jt.row.No)
		if def = preview.Draft; err != nil {
			return nil, err
		}
	}
	if def == nil && len(jt.row.Request.Undoes) > 0 {
		def = &pb.JobDefinition{Source: &pb.ResourceRef{ResourceId: jt.row.Request.ResourceID}}
	}
	if def == nil && jt.row.ParentNo != 0 {
		parent, commit, err := ParentOf(jt.rtx, jt.row.ParentNo)
		if err != nil {
			return nil, err
		}
		def = &pb.JobDefinition{Source: parent.GetSource(), Eviction: &pb.EvictionBasis{TargetCommit: commit}}
	}
	return reservations(def, jt.row.SourceNo, jt.row.TargetNo), nil
}

// reserveAgain takes back the names of a job that had ended and is now held; a job that has taken one since waits for a
// person.
func (jt *jobTx) reserveAgain() error {
	names, err := jt.wanted()
	if err != nil {
		return err
	}
	displaced := map[int64]bool{}
	for _, r := range names {
		if r.JobNo, err = selectHolder(jt.tx, r); err != nil {
			return err
		}
		if r.JobNo == jt.row.No {
			continue
		}
		if r.JobNo != 0 {
			displaced[r.JobNo] = true
		}
		if err := jt.takeName(r); err != nil {
			return err
		}
	}
	words := fmt.Sprintf("job %s is held and has taken its reservation back", jt.row.ID)
	c := cause{what: words, detail: failure(pb.ErrorCode_ERROR_CODE_BUSY, words)}
	for no := range displaced {
		if err := jt.e.with(jt.tx, no, func(other *jobTx) error { return other.advance(decide.Displaced{}, c) }); err != nil {
			return err
		}
	}
	return nil
}

// release gives the reservations up and lets the jobs that wait for some try again.
func (jt *jobTx) release() error {
	if err := releaseReservations(jt.tx, jt.row.No); err != nil {
		return err
	}
	return jt.wakeWaiting()
}

func (jt *jobTx) wakeWaiting() error {
	waiting, err := jobsWaiting(jt.tx, waitReserved)
	for _, no := range waiting {
		if err == nil && no != jt.row.No {
			err = putRetryAt(jt.tx, no, jt.tx.Now())
			jt.tx.Hint(jt.e.wake)
		}
	}
	return err
}
