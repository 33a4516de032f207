package scrub

import (
	"testing"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/store"
)

func (r *rig) hashed(id string) *backend.Tree {
	tree, err := r.ContentTree(r.t.Context(), id, backend.TreeOptions{})
	r.must(err)
	return tree
}

func (r *rig) send(tree *backend.Tree) error {
	return r.StagedFolder(r.t.Context(), tree, func(uint32) bool { return true })
}

// retag changes a file's bytes and ctime, and keeps its size and mtime.
func (r *rig) retag(name string, at int) {
	r.flip(name, at, 0)
	r.link(name)
}

func TestAcceptanceCoversOnlyWhatWasShown(t *testing.T) {
	bubble(t, func(r *rig) {
		id := r.films()
		r.must(r.send(r.hashed(id)))
		corruptAfterAccepting := func(count uint32) uint32 {
			r.must(r.db.Update(r.t.Context(), "order", func(tx *store.Tx) error {
				return r.Order(tx, &pb.ScrubCopies{ResourceIds: []string{id}, AcceptCount: count})
			}))
			r.kill()
			r.start()
			return r.after(time.Hour, id).RottenCount
		}
		refused := func() {
			r.t.Helper()
			if err := r.send(r.hashed(id)); backend.CodeOf(err) != pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE {
				r.t.Fatalf("sending corrupt files: %v", err)
			}
		}
		r.retag("films/a", 0)
		r.retag("films/b", 0)
		refused()
		if n := corruptAfterAccepting(1); n != 2 {
			r.t.Errorf("%d corrupt files after accepting fewer than were found", n)
		}
		if n := corruptAfterAccepting(2); n != 0 {
			r.t.Errorf("%d corrupt files after accepting both", n)
		}
		r.must(r.send(r.hashed(id)))
		r.retag("films/a", 1)
		refused()
	})
}

func TestEditWhileSendingIsNoCorruption(t *testing.T) {
	bubble(t, func(r *rig) {
		id := r.films()
		tree := r.hashed(id)
		r.flip("films/a", 0, time.Hour)
		r.must(r.send(tree))
		r.must(r.send(r.hashed(id)))
		r.scrubbed(id)
	})
}

func TestListingFindsAndClearsCorruption(t *testing.T) {
	bubble(t, func(r *rig) {
		id := r.films()
		r.must(r.send(r.hashed(id)))
		defer r.GiveWay()() // so that no scrub finds it
		for _, want := range []uint32{1, 0} {
			r.retag("films/b", 0)
			r.hashed(id)
			r.listed(true)
			if got := r.after(time.Second, id); got.RottenCount != want {
				r.t.Errorf("want %d corrupt files: %v", want, got)
			}
		}
	})
}
