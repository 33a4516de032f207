package batch

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/preflight"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

// putOff is how long an item waits whose preview said "not now".
var putOff = loop.Backoff{Initial: 30 * time.Second, Cap: time.Hour}

var (
	errNotNow   = fault.New(fault.Conflict, "the item may no longer start")
	errUnwanted = fault.New(fault.Conflict, "its policy no longer wants the item")
)

func (q *Queue) beginItem(ctx context.Context, b Batch, it Item, board *board) {
	req, routes := it.Request, board.routes
	if req.Operation == transferJob {
		req.Route, _ = board.route(it.lane(), req.Route)
	}
	q.mu.Lock()
	q.checking[it.No] = it.lane()
	q.mu.Unlock()
	q.background(ctx, func() error { return q.start(ctx, &b, &it, req, routes) }, func() { delete(q.checking, it.No) })
}

// start makes the item's fresh preview, and then its job. What stands in the way is written into the item; the error is the
// database's.
func (q *Queue) start(ctx context.Context, b *Batch, it *Item, req job.Request, routes []route.View) error {
	if d, err := q.refusalForGroup(ctx, it); err != nil {
		return err
	} else if d != nil {
		return q.setBack(ctx, it, d)
	}
	p, err := q.freshPreview(ctx, b, req)
	if err != nil {
		return q.setBack(ctx, it, detailOf(err))
	}
	if p.State != preflight.Passed {
		return q.setBack(ctx, it, p.Error)
	}
	if b.Operation == OfPolicy {
		if dropped, err := q.warden.Review(ctx, it, &p); err != nil || dropped {
			return err
		}
		if err := q.warden.Prepare(ctx, it); err != nil {
			return q.setBack(ctx, it, &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_UNAVAILABLE, Retryable: true, Message: fault.Message(err)})
		}
	} else if why := it.Agreed.exceeded(agreedOf(&p), req.Refresh); why != "" {
		return q.setBack(ctx, it, &pb.ErrorDetail{Message: "it has changed since the preview: " + why})
	}
	take := func(tx *store.Tx, jobNo int64) error {
		return q.take(tx, it.No, jobNo, p.Draft.GetSource().GetIdentity(), routes)
	}
	_, err = q.o.Jobs.Start(ctx, p.ID, job.StartOptions{Within: take}, job.By{Principal: b.StartedBy})
	switch {
	case err == nil, errors.Is(err, errNotNow):
		return nil
	case errors.Is(err, errUnwanted):
		return q.setBack(ctx, it, &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_BUSY, Retryable: true, Message: fault.Message(errUnwanted)})
	}
	return q.setBack(ctx, it, detailOf(err)) // changes nothing if the job was made after all
}

// freshPreview has a policy's copy made of bytes of its own, since one made of links would not count.
func (q *Queue) freshPreview(ctx context.Context, b *Batch, req job.Request) (preflight.Preview, error) {
	preview := func() (preflight.Preview, error) {
		id, err := q.o.Previews.PreviewFiles(ctx, req, nil, b.StartedBy)
		if err != nil {
			return preflight.Preview{}, err
		}
		return q.o.Previews.Wait(ctx, id)
	}
	p, err := preview()
	if err != nil || b.Operation != OfPolicy || !p.Summary.SharesBytes {
		return p, err
	}
	policies := &pb.JobPolicies{StageMethods: []pb.MaterializeMethod{pb.MaterializeMethod_MATERIALIZE_METHOD_COPY_SPARSE}}
	proto.Merge(policies, req.Policies)
	req.Policies = policies
	return preview()
}

// detailOf tells a request that can never pass from trouble that does.
func detailOf(err error) *pb.ErrorDetail {
	if fault.Is(err, fault.Invalid) || fault.Is(err, fault.NotFound) {
		return &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, Message: fault.Message(err)}
	}
	return &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_UNAVAILABLE, Retryable: true, Message: fault.Message(err)}
}

// take gives the job to the item, unless a person or a policy has thought better of it during the preview.
func (q *Queue) take(tx *store.Tx, itemNo, jobNo int64, previewed *pb.ResourceIdentity, routes []route.View) error {
	it, ok, err := itemByNo(tx, itemNo)
	if err != nil {
		return err
	}
	if !ok || it.State != Queued {
		return errNotNow
	}
	b, err := ByNo(tx, it.BatchNo)
	if err != nil {
		return err
	}
	board, err := selectBoard(tx, routes, jobNo)
	if err != nil {
		return err
	}
	it.RetryAt = time.Time{} // another item's setback does not count against a preview that passed
	if board.waits(&b, &it).String() != "" {
		return errNotNow
	}
	if b.Operation == OfPolicy {
		if ok, err := q.warden.Admit(tx, &it, jobNo, previewed); err != nil {
			return err
		} else if !ok {
			return errUnwanted
		}
	}
	it.State, it.JobNo, it.Detail, it.Holder = Running, jobNo, "", uuid.Nil
	q.Changed(tx)
	if _, err = updateItem(tx, &it, Queued); err != nil {
		return err
	}
	return bringMembersForward(tx, &it)
}

// setBack ends an item that did not start, or puts it off. Where the cause is not its own, those behind it are put off too:
// otherwise each of thousands would ask the daemons only to hear the same.
func (q *Queue) setBack(ctx context.Context, it *Item, d *pb.ErrorDetail) error {
	if ctx.Err() != nil {
		return nil
	}
	return q.update(ctx, "set_back", func(tx *store.Tx) error {
		now, code := tx.Now(), d.GetCode()
		switch {
		case preflight.NothingToCarry(d):
			it.end(Skipped, atTarget, now)
		case !d.GetRetryable():
			it.end(Failed, d.GetMessage(), now)
		case d.GetDetails()["check"] == "1": // a daemon has just gone, which the board tells and sees the end of
			return nil
		default:
			it.Detail, it.RetryAt = d.GetMessage(), now.Add(putOff.Delay(it.Tries))
			it.Tries++
			it.Holder, _ = uuid.Parse(d.GetDetails()["job_id"]) // none unless a job is in the way
		}
		if ok, err := updateItem(tx, it, Queued); err != nil || !ok || it.State != Queued || code == pb.ErrorCode_ERROR_CODE_BUSY {
			return err
		}
		if code == pb.ErrorCode_ERROR_CODE_NO_SPACE {
			return putOffLane(tx, it, it.RootBytes, fmt.Sprintf("daemon %s had no space for %s, which is no larger",
				d.GetDetails()["daemon"], it.Name), it.RetryAt)
		}
		// They come first next time, so that a cause which is the item's own after all does not stop them.
		return putOffLane(tx, it, 0, it.Name+" could not start: "+it.Detail, now.Add(it.RetryAt.Sub(now)/2))
	})
}
