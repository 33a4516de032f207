package inventory

import (
	"context"
	"errors"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// faulted ends an answer that breaks a rule. The request begins anew once (archive 9 row 10).
func (i *Inventory) faulted(tx *store.Tx, r *Request, detail *pb.ErrorDetail) error {
	if r.Faults >= maxFaults {
		return i.fail(tx, r, detail)
	}
	r.Faults++
	return i.again(tx, r)
}

// refused ends an answer that the daemon ended itself. When the inventory changed under a request that is content with any
// revision, it begins anew.
func (i *Inventory) refused(tx *store.Tx, r *Request, detail *pb.ErrorDetail) error {
	stale := detail.GetCode() == pb.ErrorCode_ERROR_CODE_STALE_REVISION && r.Query.GetExpectedRevision() == 0 ||
		detail.GetCode() == pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT && r.Page > 0 && r.Query.GetExpectedContentRevision() == ""
	if stale && r.Restarts < maxRestarts {
		r.Restarts++
		return i.again(tx, r)
	}
	return i.fail(tx, r, detail)
}

// again drops what was staged and asks for the first page with a new query and a new command.
func (i *Inventory) again(tx *store.Tx, r *Request) error {
	if err := i.drop(tx, r); err != nil {
		return err
	}
	r.progress = progress{LastIndex: -1}
	return i.send(tx, r, "")
}

// drop closes the command of the request, which frees its slot, and deletes everything that was staged.
func (i *Inventory) drop(tx *store.Tx, r *Request) error {
	if err := i.o.Commands.Close(tx, r.CommandNo); err != nil {
		return err
	}
	return dropStaged(tx, r.No)
}

// fail ends the request without an answer.
func (i *Inventory) fail(tx *store.Tx, r *Request, detail *pb.ErrorDetail) error {
	if err := i.drop(tx, r); err != nil {
		return err
	}
	return i.end(tx, r, detail)
}

// end stores that the request has ended: complete, unless there is a failure.
func (i *Inventory) end(tx *store.Tx, r *Request, failure *pb.ErrorDetail) error {
	r.State, r.Error = Complete, failure
	if failure != nil {
		r.State = Failed
	}
	no, daemonNo, scope, entries := r.No, r.Daemon.No, r.Scope, r.Entries
	tx.Hint(func() {
		i.o.Hub.Wake(archive.QueryKey(no))
		if failure == nil {
			i.o.Hub.Wake(ViewKey{daemonNo})
		} else if scope == pb.InventoryScope_INVENTORY_SCOPE_RESOURCES {
			i.o.Hub.Wake(FailureKey{})
		}
	})
	tx.AfterCommit(func() {
		if failure == nil {
			i.o.Observer.Completed(scope, entries)
			return
		}
		i.o.Observer.Ended(scope, failure.GetCode())
	})
	return updateRequest(tx, r)
}

func transient(code pb.ErrorCode, message string) *pb.ErrorDetail {
	return &pb.ErrorDetail{Code: code, Retryable: true, Message: message}
}

// outlives reports whether the request is asked again by itself after its connection or process has ended: nobody waits for
// those who could ask again.
func outlives(r *Request) bool {
	return r.Scope == pb.InventoryScope_INVENTORY_SCOPE_ROUTES || r.Purpose == pb.InventoryPurpose_INVENTORY_PURPOSE_RECONCILIATION
}

// interrupt ends requests whose connection or process has ended in the middle of their answers (archive 9 row 9).
func (i *Inventory) interrupt(tx *store.Tx, list []Request, detail *pb.ErrorDetail) (err error) {
	for _, r := range list {
		if outlives(&r) {
			err = i.again(tx, &r)
		} else {
			err = i.fail(tx, &r, detail)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// detachTimeout bounds the write after a disconnect: whoever closed the socket does not wait for it for long.
const detachTimeout = 10 * time.Second

// OnDetach is told that the socket of a link has ended. Answers it owed are discarded; questions that were not sent yet
// stay. What cannot be stored now is made up for by the next registration, or when the daemon is marked offline.
func (i *Inventory) OnDetach(link archive.Link) {
	ctx, cancel := context.WithTimeout(context.Background(), detachTimeout)
	defer cancel()
	err := i.store.Update(ctx, "inventory disconnect", func(tx *store.Tx) error { return i.cut(tx, link.Daemon.No, link.Generation) })
	if err != nil {
		i.o.Observer.Trouble("discard the answers of a closed connection", err)
	}
}

// OnRegister is told of a registration within its transaction: answers that earlier connections owed will not come.
func (i *Inventory) OnRegister(tx *store.Tx, link archive.Link) error {
	return i.cut(tx, link.Daemon.No, link.Generation-1)
}

// Reread asks anew for what is stored of a daemon that came with another or an older database (archive 4.6): its
// resources and its storage, as far as a full view of them was ever stored. Trees are fetched when they are needed.
func (i *Inventory) Reread(tx *store.Tx, daemon archive.DaemonRef, withResources bool) error {
	views, err := selectViews(tx, daemon.No)
	if err != nil {
		return err
	}
	for _, v := range views {
		if (v.Scope != pb.InventoryScope_INVENTORY_SCOPE_RESOURCES || !withResources) && v.Scope != pb.InventoryScope_INVENTORY_SCOPE_STORAGE {
			continue
		}
		_, err := i.Ask(tx, daemon, &pb.InventoryQuery{Scope: v.Scope}, pb.InventoryPurpose_INVENTORY_PURPOSE_RECONCILIATION)
		if err != nil && !errors.Is(err, ErrBusy) {
			return err
		}
	}
	return nil
}

// cut ends what was sent under the generation or an earlier one.
func (i *Inventory) cut(tx *store.Tx, daemonNo, generation int64) error {
	sent, err := sentRequests(tx, daemonNo, generation)
	if err != nil {
		return err
	}
	return i.interrupt(tx, sent, transient(pb.ErrorCode_ERROR_CODE_TIMEOUT, "the connection ended before the response was complete"))
}

// OnOffline is told, in its transaction, that a daemon was marked offline. Questions that somebody waits for fail; others
// wait for the daemon.
func (i *Inventory) OnOffline(tx *store.Tx, daemonNo int64) error {
	open, err := openRequests(tx, daemonNo)
	if err != nil {
		return err
	}
	return i.interrupt(tx, slices.DeleteFunc(open, func(r Request) bool { return outlives(&r) }),
		transient(pb.ErrorCode_ERROR_CODE_UNAVAILABLE, "the daemon went offline before it answered"))
}

// OnForget deletes what is kept of a daemon that is forgotten.
func (i *Inventory) OnForget(tx *store.Tx, daemonNo int64) error {
	open, err := openRequests(tx, daemonNo)
	if err != nil {
		return err
	}
	for _, r := range open {
		tx.Hint(func() { i.o.Hub.Wake(archive.QueryKey(r.No)) })
	}
	return forgetDaemon(tx, daemonNo)
}
