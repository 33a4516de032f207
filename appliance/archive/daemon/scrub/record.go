package scrub

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/store"
)

// record is what is kept of one copy.
type record struct {
	id      string
	version int64 // raised by each commit: a scrub of an earlier one stores nothing
	wanted  urgency
	state
	files []file

	exists bool
	text   string // of the state as it was loaded
}

// state is the part of a record that a scrub changes as it goes. It is stored as JSON.
type state struct {
	V1        string             `json:"v1,omitempty"`
	V2        string             `json:"v2,omitempty"`
	Tree      string             `json:"tree,omitempty"`
	Name      string             `json:"name,omitempty"`
	Root      string             `json:"root,omitempty"`
	Dir       string             `json:"dir,omitempty"`
	Bytes     int64              `json:"bytes,omitempty"`
	Partial   bool               `json:"partial,omitempty"`   // some selected files are not among the files, or not proven
	Selection string             `json:"selection,omitempty"` // as backend.SelectionToken names it
	ReadAt    time.Time          `json:"read_at,omitzero"`
	EndedAt   time.Time          `json:"ended_at,omitzero"`
	Findings  map[string]finding `json:"findings,omitempty"` // by path
	Problem   string             `json:"problem,omitempty"`
	Gone      bool               `json:"gone,omitempty"`
	Place     *place             `json:"place,omitempty"` // of the scrub that has begun
	// Sent: a job has copied the folder from here. A reading that is made later takes this over.
	Sent bool `json:"sent,omitempty"`
}

type finding struct {
	Kind   pb.FindingKind `json:"kind"`
	SHA256 string         `json:"sha256,omitempty"`
	// FoundState and FoundSHA256 name the damaged version of a torrent's file, as in pb.FileFinding.
	FoundState  string `json:"found_state,omitempty"`
	FoundSHA256 string `json:"found_sha256,omitempty"`
	// Links and Writable are as in pb.FileFinding.
	Links    []string `json:"links,omitempty"`
	Writable bool     `json:"writable,omitempty"`
	// Listed: it was found by the backend's digests, and no scrub has read the file since.
	Listed bool `json:"listed,omitempty"`
	// Earlier: the scrub that has begun has not found it again so far.
	Earlier bool `json:"earlier,omitempty"`
}

// place is how far a scrub is: by digests in a file, or by pieces.
type place struct {
	Began  time.Time `json:"began"`
	Done   int64     `json:"done"`
	Spoilt bool      `json:"spoilt,omitempty"` // a file was not as recorded
	File   int       `json:"file,omitempty"`
	Offset int64     `json:"offset,omitempty"`
	Hash   []byte    `json:"hash,omitempty"` // of the bytes before Offset, unfinished
	Piece  int       `json:"piece,omitempty"`
}

// file is a regular file as it was when its bytes were proven.
type file struct {
	Path   string `json:"p"`
	Disk   string `json:"d"` // below the root
	Size   int64  `json:"s"`
	Mtime  int64  `json:"t"`
	SHA256 string `json:"h,omitempty"` // empty: only the torrent's pieces tell
	// Other is the digest that the backend now has under the same size and time, if it differs. Only in a plain tree.
	Other string `json:"o,omitempty"`
	// Began is how it was when the last scrub began.
	Began fileStat `json:"b,omitzero"`
}

func byPath(a, b file) int { return strings.Compare(a.Path, b.Path) }

func (f *file) looksLike(now *file) bool { return f.Size == now.Size && f.Mtime == now.Mtime }

func (f *file) as(st beneath.Stat) bool {
	return st.Mode.IsRegular() && f.looksLike(&file{Size: st.Size, Mtime: st.MtimeNS})
}

// rottedTo reports other bytes that nothing explains. An edit moves the mtime, and bit rot does not.
func (f *file) rottedTo(now *file) bool {
	return f.looksLike(now) && f.SHA256 != "" && now.SHA256 != "" && f.SHA256 != now.SHA256
}

func (c *record) plain() bool { return c.V1 == "" && c.V2 == "" }

// rotten counts the corrupt files.
func (c *record) rotten() (n int) {
	for _, f := range c.Findings {
		if archive.IsRot(f.Kind) {
			n++
		}
	}
	return n
}

func (c *record) isRotten(path string) bool { return archive.IsRot(c.Findings[path].Kind) }

func (c *record) note(f *file, kind pb.FindingKind) { c.setFinding(f, finding{Kind: kind}) }

func (c *record) setFinding(f *file, x finding) {
	if c.Findings == nil {
		c.Findings = map[string]finding{}
	}
	x.SHA256 = f.SHA256
	c.Findings[f.Path] = x
}

// errReplaced ends the work on a record or reading that somebody else has written meanwhile.
var errReplaced = errors.New("the copy was committed again")

// view reads what is stored of one copy, or of one root.
func view[T any](ctx context.Context, s *Scrubber, read func(store.Reader, string) (T, error), id string) (T, error) {
	return store.Get(ctx, s.o.Store, func(tx store.Reader) (T, error) { return read(tx, id) })
}

// rewrite stores what change makes of a record, an empty one if there is none. change may look at the disk, so it runs outside the
// transaction, and again if somebody else has written meanwhile. It returns the rest of the transaction; nil: nothing is stored.
func (s *Scrubber) rewrite(ctx context.Context, id string, change func(*record) (put func(*store.Tx) error, err error)) error {
	for {
		c, err := view(ctx, s, selectWithFiles, id)
		if err != nil {
			return err
		}
		put, err := change(c)
		if err != nil || put == nil {
			return err
		}
		err = s.o.Store.Update(ctx, "scrub.record", func(tx *store.Tx) error {
			now, err := selectRecord(tx, id)
			if err != nil || now.version != c.version || now.text != c.text {
				return cmp.Or(err, errReplaced)
			}
			s.changed(tx, id)
			tx.Hint(func() { s.reconsider(func() {}) })
			return put(tx)
		})
		if !errors.Is(err, errReplaced) {
			return err
		}
	}
}

// amend stores a record if change reports that it has altered it. It leaves one alone while a refresh is exchanging its files.
func (s *Scrubber) amend(ctx context.Context, id string, change func(*record) (altered bool, err error)) error {
	return s.rewrite(ctx, id, func(c *record) (func(*store.Tx) error, error) {
		if busy, err := view(ctx, s, isRefreshing, id); busy || err != nil {
			return nil, err
		}
		if altered, err := change(c); err != nil || !altered {
			return nil, err
		}
		return func(tx *store.Tx) error {
			if busy, err := isRefreshing(tx, id); busy || err != nil {
				return cmp.Or(err, errReplaced)
			}
			return cmp.Or(putCommitted(tx, c, false), want(tx, id, c.wanted))
		}, nil
	})
}

// isRefreshing reports a copy whose files differ from what is stored only until a job renews that, or rolls back.
func isRefreshing(tx store.Reader, id string) (bool, error) {
	ids, err := daemon.Refreshing(tx)
	return slices.Contains(ids, id), err
}

// Committed records a copy that a job has committed. proven tells which files of the tree the job has read back, with the
// digest if it knows one. Repeating it is harmless.
func (s *Scrubber) Committed(ctx context.Context, tree *backend.Tree, proven func(i int) (digest string, read bool)) error {
	id := tree.Header.GetResource().GetResourceId()
	root, err := s.o.Roots.Root(tree.Location.RootID)
	if err != nil {
		return err
	}
	return s.rewrite(ctx, id, func(c *record) (func(*store.Tx) error, error) {
		if c.Gone {
			c.state = state{}
		}
		was := record{state: state{Findings: maps.Clone(c.Findings)}}
		unread, err := c.follow(root, tree, proven)
		if err != nil {
			return nil, err
		}
		// The others come first: once this record is stored, a repetition no longer sees what was repaired.
		if err := s.repairedToo(ctx, c, root, func(path string) bool { return was.isRotten(path) && !c.isRotten(path) }); err != nil {
			return nil, err
		}
		// What a job has removed or replaced is no news to anybody.
		maps.DeleteFunc(c.Findings, func(_ string, f finding) bool { return c.plain() && !archive.IsRot(f.Kind) })
		c.Place, c.Problem = nil, ""
		return func(tx *store.Tx) error {
			if err := putCommitted(tx, c, unread == 0); err != nil || was.rotten() == 0 || unread == 0 {
				return err
			}
			return want(tx, id, atOnce)
		}, nil
	})
}

// accept records the present bytes of a folder's corrupt files as correct, unless there are more of them than the user was shown
// (archive 11.6).
func accept(tx *store.Tx, id string, shown int) error {
	if shown == 0 {
		return nil
	}
	c, err := selectWithFiles(tx, id)
	if err != nil || !c.plain() || c.rotten() > shown {
		return err
	}
	for i := range c.files {
		if f := &c.files[i]; f.Other != "" && c.Findings[f.Path].Kind == pb.FindingKind_FINDING_KIND_ROTTEN {
			f.SHA256, f.Other = f.Other, ""
			delete(c.Findings, f.Path)
			c.Tree, c.ReadAt = "", time.Time{} // the next scrub or job computes the new fingerprint
		}
	}
	c.Place = nil
	return putCommitted(tx, c, false)
}
