package scrub

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// record is what is kept of one copy.
type record struct {
	id      string
	version int64 // raised by each commit: a scrub of an earlier one stores nothing
	wanted  urgency
	state
	pending pending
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

func (f *file) version() folder.Version {
	return folder.Version{Size: f.Size, Mtime: time.Unix(0, f.Mtime), Digest: f.SHA256}
}

// judge says what has become of a recorded file.
func (f *file) judge(now *file, clues folder.Clues) folder.Verdict {
	return folder.Judge(f.version(), now.version(), clues)
}

func (f *file) as(st beneath.Stat) bool {
	return st.Mode.IsRegular() && f.judge(&file{Size: st.Size, Mtime: st.MtimeNS}, folder.Clues{}) == folder.Unchanged
}

func (c *record) plain() bool { return c.V1 == "" && c.V2 == "" }

func (c *record) rotten() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(c.Findings)), func(f finding) bool { return archive.IsRot(f.Kind) })
}

func (c *record) note(f *file, kind pb.FindingKind) {
	if c.Findings == nil {
		c.Findings = map[string]finding{}
	}
	c.Findings[f.Path] = finding{Kind: kind, SHA256: f.SHA256}
}

// Committed records a copy that a job has committed. proven tells which files of the tree the job has read back, with the
// digest if it knows one. Repeating it is harmless.
func (s *Scrubber) Committed(ctx context.Context, tree *backend.Tree, proven func(i int) (digest string, read bool)) error {
	id := tree.Header.GetResource().GetResourceId()
	root, err := s.o.Roots.Root(tree.Location.RootID)
	if err != nil {
		return err
	}
	return s.rewrite(ctx, id, selectRevision, func(c *record) (func(*store.Tx) error, error) {
		if c.Gone {
			c.state = state{}
		}
		mended, found := c.rotten(), maps.Clone(c.Findings)
		var repaired []file
		f := follower{access: s.access(ctx), record: c, root: root, tree: tree, proven: proven, visit: func(f *file) {
			if archive.IsRot(found[f.Path].Kind) && !archive.IsRot(c.Findings[f.Path].Kind) {
				repaired = append(repaired, *f)
			}
		}}
		unread, err := f.follow(f.parts(c))
		if err != nil {
			return nil, err
		}
		others, err := s.repairedToo(ctx, id, root, repaired)
		if err != nil {
			return nil, err
		}
		// What a job has removed or replaced is no news to anybody.
		maps.DeleteFunc(c.Findings, func(_ string, f finding) bool { return c.plain() && !archive.IsRot(f.Kind) })
		c.Place, c.Problem = nil, ""
		return func(tx *store.Tx) error {
			if err := putCommitted(tx, c, unread == 0); err != nil {
				return err
			}
			if err := s.putRepaired(tx, others); err != nil {
				return err
			}
			s.changed(tx, id)
			tx.Hint(func() { s.reconsider(func() {}) })
			if mended && unread > 0 {
				return want(tx, id, atOnce)
			}
			return nil
		}, nil
	})
}

// putRepaired stores what repairedToo has found, and has those copies scrubbed.
func (s *Scrubber) putRepaired(tx *store.Tx, others []*record) error {
	for _, c := range others {
		if err := checkVersion(tx, c.id, c.version); err != nil {
			return err
		}
		if err := cmp.Or(putCommitted(tx, c, false), want(tx, c.id, atOnce)); err != nil {
			return err
		}
		s.changed(tx, c.id)
	}
	return nil
}
