package versions

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/wire/valid"
)

const (
	// linksFile has the history of the links of the roots that the copies came from.
	linksFile = beneath.ControlDir + "/links.json"
	// maxLinkRecords bounds that of one root. The links that ended first make room.
	maxLinkRecords = 3 * archive.MaxRootLinks
)

// linkRecord is a link for as long as its root had it.
type linkRecord struct {
	Path     string     `json:"path"`
	SameAs   string     `json:"same_as,omitempty"`
	LinkText string     `json:"link_text,omitempty"`
	Symlink  Attributes `json:"symlink,omitzero"`
	Since    time.Time  `json:"since"`
	Until    time.Time  `json:"until,omitzero"`
}

func newLinkRecord(l *pb.RootLink, since time.Time) linkRecord {
	r := linkRecord{Path: l.GetPath(), SameAs: l.GetSameAs(), LinkText: l.GetLinkText(), Since: since}
	if o := l.GetOwnership(); r.LinkText != "" {
		r.Symlink = Attributes{Mode: o.GetMode(), UID: o.GetUid(), GID: o.GetGid(), Mtime: l.GetMtime().AsTime()}
	}
	return r
}

func (r *linkRecord) message() *pb.RootLink {
	l := &pb.RootLink{Path: r.Path, SameAs: r.SameAs, LinkText: r.LinkText, Since: timestamppb.New(r.Since)}
	if a := r.Symlink; r.LinkText != "" {
		l.Ownership, l.Mtime = &pb.Ownership{Mode: a.Mode, Uid: a.UID, Gid: a.GID}, timestamppb.New(a.Mtime)
	}
	return l
}

// readLinks takes what is damaged for unknown, as Origins does.
func readLinks(root *beneath.Root) (map[string][]linkRecord, error) {
	text, err := root.ReadFile(linksFile, maxLog)
	if err != nil && !beneath.IsNotFound(err) {
		return nil, err
	}
	var all map[string][]linkRecord
	if json.Unmarshal(text, &all) != nil || all == nil {
		return map[string][]linkRecord{}, nil
	}
	return all, nil
}

// RecallLinks lists the links that a source root had at a time.
func RecallLinks(root *beneath.Root, q *pb.LinkRequest) (list []*pb.RootLink, err error) {
	all, err := readLinks(root)
	at := q.GetAt().AsTime()
	for _, r := range all[sourceRootKey(q.GetDaemon(), q.GetSourceRootId())] {
		existed := !r.Since.After(at) && (r.Until.IsZero() || r.Until.After(at))
		if l := r.message(); existed && valid.Message(l) == nil {
			list = append(list, l)
		}
	}
	slices.SortStableFunc(list, func(a, b *pb.RootLink) int { return cmp.Compare(a.GetSameAs(), b.GetSameAs()) })
	return list, err
}

// RecordLinks notes which links a source root has now. It writes nothing if that is no news.
func RecordLinks(root *beneath.Root, q *pb.LinkRequest, links []*pb.RootLink) error {
	changingOrigins.Lock()
	defer changingOrigins.Unlock()
	all, err := readLinks(root)
	if err != nil {
		return err
	}
	key := sourceRootKey(q.GetDaemon(), q.GetSourceRootId())
	records, changed := mergeLinks(all[key], links, q.GetAt().AsTime(), q.GetAddOnly())
	if !changed {
		return nil
	}
	all[key] = records
	text, err := json.Marshal(all)
	if err != nil {
		return err
	}
	return replaceFile(root, linksFile, text)
}

func mergeLinks(records []linkRecord, links []*pb.RootLink, now time.Time, addOnly bool) (_ []linkRecord, changed bool) {
	news := map[string]*pb.RootLink{}
	for _, l := range links {
		news[l.GetPath()] = l
	}
	for i := range records {
		r := &records[i]
		switch l := news[r.Path]; {
		case !r.Until.IsZero(), l == nil && addOnly:
		case l != nil && archive.SameLink(l, r.message()):
			delete(news, r.Path)
		default:
			r.Until, changed = now, true
		}
	}
	for _, l := range links {
		if news[l.GetPath()] == l {
			records, changed = append(records, newLinkRecord(l, now)), true
		}
	}
	if excess := len(records) - maxLinkRecords; excess > 0 {
		end := func(r linkRecord) time.Time { return cmp.Or(r.Until, archive.Latest) }
		slices.SortStableFunc(records, func(a, b linkRecord) int { return end(a).Compare(end(b)) })
		records = records[excess:]
	}
	return records, changed
}
