package backups

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
)

// Located is a path in the backup at one destination.
type Located struct {
	s  *Service
	at response
	// others are the remaining destinations that have the path.
	others []response
	// replaced are backups of an inner directory, from before this one took over.
	replaced []response
	File     *pb.SnapshotFile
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
	f, err := s.ask(ctx, holder, typed, pb.BackupTopic_BACKUP_TOPIC_PATH, asOf)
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
	l := &Located{s: s, Directory: at.fullPath(""), Unasked: f.unasked, replaced: f.replaced}
	_, l.Ambiguity = choose(names[0], copies[names[0]], !asOf.IsZero())
	l.others = slices.DeleteFunc(copies[names[0]], func(r response) bool { return r.place == at.place })
	l.use(at)
	return l, nil
}

func (l *Located) use(at response) {
	l.at, l.File, l.Daemon, l.Holder = at, at.GetFile(), at.daemon, at.origin().Holder
}

// QueryAll asks every destination, since each has a history of its own. The one that lists most responds, and warnings name those that
// list something else.
func (l *Located) QueryAll(ctx context.Context, q *pb.BackupQuery) (most *pb.BackupResponse, warnings []string, err error) {
	if most, err = l.Query(ctx, q); err != nil {
		return nil, nil, err
	}
	all := []response{{l.at.held, most}}
	holders := []string{l.Holder}
	for _, other := range l.others {
		q.Path = other.GetFile().GetPath()
		r, err := l.s.query(ctx, other.place, q)
		if err != nil {
			l.Unasked = append(l.Unasked, fault.Message(err))
			continue
		}
		if all, holders = append(all, response{other.held, r}), append(holders, other.origin().Holder); r.GetTotal() > most.GetTotal() {
			most = r
			l.use(other)
		}
	}
	for i, r := range all {
		isNew := func(f *pb.SnapshotFile) bool {
			return !slices.ContainsFunc(most.GetFiles(), func(m *pb.SnapshotFile) bool { return m.GetPath() == f.GetPath() && m.GetSha256() == f.GetSha256() })
		}
		if slices.ContainsFunc(r.GetFiles(), isNew) {
			warnings = append(warnings, fmt.Sprintf("%s has others; `--from %s` lists them", holders[i], human.ShellWord(holders[i])))
		}
	}
	for _, r := range l.replaced {
		warnings = append(warnings, fmt.Sprintf("an earlier backup of %s at %s is not listed; `signalbox snapshots extract %s --as-of %s --into DIR` gets its files, "+
			"also as of an earlier time", r.fullPath(""), r.origin().Holder, human.ShellWord(r.fullPath(r.GetPath())), Moment(r.origin().AsOf)))
	}
	return most, warnings, nil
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
