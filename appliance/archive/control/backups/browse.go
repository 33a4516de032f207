package backups

import (
	"context"
	"io"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/kit/fault"
)

// Located is a path in the backup at one destination.
type Located struct {
	s    *Service
	at   response
	File *pb.SnapshotFile
	// Directory names the top of the backup so that it fits no other.
	Directory string
	Daemon    *batch.Machine
	Holder    string // the daemon as users know it
	// Unasked says why some other destinations were not asked.
	Unasked []string
	// Ambiguity is set if no time was given, and a large change has touched the path.
	Ambiguity error
}

// Locate finds a typed path at one destination or, with uuid.Nil, at the best of all. asOf may be zero.
func (s *Service) Locate(ctx context.Context, typed string, holder uuid.UUID, asOf time.Time) (*Located, error) {
	c, err := s.loadCatalog(ctx, holder)
	if err != nil {
		return nil, err
	}
	f, err := s.ask(ctx, c, typed, pb.BackupTopic_BACKUP_TOPIC_PATH, asOf)
	if err != nil {
		return nil, err
	}
	names, copies := f.byDirectory()
	if len(names) == 0 {
		return nil, fault.New(fault.Conflict, "the destination has named no snapshot")
	} else if len(names) > 1 {
		return nil, errSeveral(typed, names)
	}
	at := best(copies[names[0]], !asOf.IsZero())
	l := &Located{s: s, at: at, File: at.GetFile(), Directory: at.fullPath(""), Daemon: at.daemon, Holder: at.origin().Holder, Unasked: f.unasked}
	_, l.Ambiguity = choose(names[0], copies[names[0]], !asOf.IsZero())
	return l, nil
}

// Query asks about the path.
func (l *Located) Query(ctx context.Context, q *pb.BackupQuery) (*pb.BackupResponse, error) {
	q.Path = l.File.GetPath()
	r, err := l.s.query(ctx, l.at.place, q)
	if _, isOfTime := detailOf(err).GetDetails()[archive.DetailOldest]; isOfTime {
		return nil, errNotThen(l.at.fullPath(q.Path), detailOf(err))
	}
	return r, err
}

// Fetch is a history.Remote. It asks the daemon for more only when the last bytes were read.
func (l *Located) Fetch(ctx context.Context, q *pb.FetchContents) (io.ReadCloser, error) {
	q.Path, q.AsOf = l.File.GetPath(), l.File.GetAsOf()
	request := &pb.BackupRequest{Operation: &pb.BackupRequest_Fetch{Fetch: q}}
	_, end, err := l.s.open(ctx, l.at.place, request)
	if err != nil {
		return nil, err
	}
	return &fetched{end: end, more: func() (*pb.BackupResponse, error) {
		return l.s.call(ctx, l.at.place, &pb.BackupRequest{Operation: &pb.BackupRequest_FetchMore{FetchMore: request.CallId}})
	}}, nil
}

type fetched struct {
	more func() (*pb.BackupResponse, error)
	end  func()
	rest []byte
}

func (f *fetched) Read(into []byte) (int, error) {
	if len(f.rest) == 0 {
		r, err := f.more()
		if err != nil {
			return 0, err
		}
		if f.rest = r.GetData(); len(f.rest) == 0 {
			return 0, io.EOF
		}
	}
	n := copy(into, f.rest)
	f.rest = f.rest[n:]
	return n, nil
}

func (f *fetched) Close() error {
	f.end()
	return nil
}
