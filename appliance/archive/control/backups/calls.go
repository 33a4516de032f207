package backups

import (
	"context"
	"errors"
	"sync"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/kit/fault"
)

// line is the connection to a daemon.
type line struct {
	send    func(*pb.BackupRequest) error
	closed  chan struct{}
	waiting sync.Map // by the ID of a call: chan *pb.BackupResponse
}

// Connect is told how to reach a daemon, until the function that it returns is called.
func (s *Service) Connect(link archive.Link, send func(*pb.BackupRequest) error) (disconnect func()) {
	l := &line{send: send, closed: make(chan struct{})}
	s.lines.Store(link.Daemon.No, l)
	s.changed()
	return func() {
		s.lines.CompareAndDelete(link.Daemon.No, l)
		close(l.closed)
		s.changed()
	}
}

// lineTo is nil while the daemon is not connected.
func (s *Service) lineTo(m *batch.Machine) *line {
	found, _ := s.lines.Load(m.No)
	l, _ := found.(*line)
	return l
}

// isReady reports a daemon that is connected and has its disks.
func (s *Service) isReady(m *batch.Machine) bool { return m.Online && !m.Barred && s.lineTo(m) != nil }

// Respond hands a response to its caller. One that nobody waits for any more is dropped.
func (s *Service) Respond(link archive.Link, r *pb.BackupResponse) {
	if l := s.lineTo(&batch.Machine{No: link.Daemon.No}); l != nil {
		if waiter, ok := l.waiting.LoadAndDelete(r.GetCallId()); ok {
			waiter.(chan *pb.BackupResponse) <- r
		}
	}
}

// place is a backup, or a root, at a daemon.
type place struct {
	daemon     *batch.Machine
	root, name string
}

// callError is a daemon's response that a call has failed.
type callError struct {
	daemon string
	detail *pb.ErrorDetail
}

func (e *callError) Error() string { return e.daemon + ": " + e.detail.GetMessage() }

// Unwrap gives the fault that users see.
func (e *callError) Unwrap() error {
	code := fault.Conflict
	if e.detail.GetCode() == pb.ErrorCode_ERROR_CODE_NOT_FOUND {
		code = fault.NotFound
	} else if e.detail.GetRetryable() {
		code = fault.Unavailable
	}
	return fault.New(code, "%s", e.Error())
}

// detailOf is nil for an error that no daemon has sent.
func detailOf(err error) *pb.ErrorDetail {
	if e, ok := errors.AsType[*callError](err); ok {
		return e.detail
	}
	return nil
}

// ErrNotConnected is the cause of a call that has not reached its daemon.
var ErrNotConnected = errors.New("not connected")

func errNotConnected(m *batch.Machine) error {
	return fault.Wrap(fault.Unavailable, ErrNotConnected, "daemon %s is not connected", m.Name)
}

// open makes a call and waits for its response. A scan or an offer goes on serving until end is called.
func (s *Service) open(ctx context.Context, at place, q *pb.BackupRequest) (r *pb.BackupResponse, end func(), err error) {
	l := s.lineTo(at.daemon)
	if l == nil {
		return nil, nil, errNotConnected(at.daemon)
	}
	q.CallId, q.RootId, q.Name = uuid.NewString(), at.root, at.name
	response := make(chan *pb.BackupResponse, 1)
	l.waiting.Store(q.CallId, response)
	defer l.waiting.Delete(q.CallId)
	if err := l.send(q); fault.Is(err, fault.TooLarge) {
		return nil, nil, err
	} else if err != nil {
		return nil, nil, errNotConnected(at.daemon)
	}
	end = func() { _ = l.send(&pb.BackupRequest{CallId: q.CallId}) } // a call also ends with its connection
	select {
	case r = <-response:
	case <-l.closed:
		return nil, nil, errNotConnected(at.daemon)
	case <-ctx.Done():
		end()
		return nil, nil, context.Cause(ctx)
	}
	if r.GetError() != nil {
		return nil, nil, &callError{at.daemon.Name, r.GetError()}
	}
	return r, end, nil
}

// call is open for a call that ends with its response.
func (s *Service) call(ctx context.Context, at place, q *pb.BackupRequest) (*pb.BackupResponse, error) {
	r, _, err := s.open(ctx, at, q)
	return r, err
}

func (s *Service) query(ctx context.Context, at place, q *pb.BackupQuery) (*pb.BackupResponse, error) {
	return s.call(ctx, at, &pb.BackupRequest{Operation: &pb.BackupRequest_Query{Query: q}})
}

// serve opens a scan or an offer for the target of a route.
func (s *Service) serve(ctx context.Context, at place, routeID string, q *pb.BackupRequest) (_ *pb.BackupOrigin, end func(), err error) {
	r, end, err := s.open(ctx, at, q)
	return &pb.BackupOrigin{RouteId: routeID, CallId: q.CallId, StateSha256: r.GetStateSha256()}, end, err
}

// offer serves one snapshot of a backup, or with nil all its records.
func (s *Service) offer(ctx context.Context, at place, routeID string, snapshot *pb.SnapshotInfo) (*pb.BackupOrigin, func(), error) {
	return s.serve(ctx, at, routeID, &pb.BackupRequest{Operation: &pb.BackupRequest_Offer{Offer: &pb.OfferBackup{RouteId: routeID, Snapshot: snapshot}}})
}
