package content

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/verify"
)

// ToRead lists the files that a proof is about. Of a torrent those are the ones with bytes on disk. A directory's unselected files
// count, for the pieces that they share; a client's backend reads such pieces apart.
func (s *State) ToRead() (indices []int) {
	for i, f := range s.Files {
		if f.Usable() && (s.Meta == nil || f.Logical > 0 && (f.Selected || f.InClient == nil)) {
			indices = append(indices, i)
		}
	}
	return indices
}

// unknown lists those of them that are not proven.
func (s *State) unknown() []int {
	return slices.DeleteFunc(s.ToRead(), func(i int) bool { return s.Files[i].Known })
}

// AppendNumbers is how stamps and scopes spell numbers.
func AppendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

// AppendKey spells a key in the same way.
func AppendKey(b []byte, k hashcache.Key) []byte {
	return AppendNumbers(b, k.Device, k.Inode, uint64(k.Size), uint64(k.MtimeNS), uint64(k.CtimeNS))
}

// scopes names what a proof about a file of a torrent rests on: the torrent, the file's place in it, and unless the torrent is
// aligned, the state of all other files. Stored proofs are found by these bytes. It is nil for a folder.
func (s *State) scopes() func(i int) [sha256.Size]byte {
	if s.Meta == nil {
		return nil
	}
	if s.Files[0].InClient != nil {
		return s.clientScopes()
	}
	prefix := slices.Concat([]byte("archive proof 1\x00"), s.Meta.InfoV1[:], s.Meta.InfoV2[:])
	if !s.Meta.Aligned {
		h := sha256.New()
		h.Write(prefix)
		for _, f := range s.Files {
			usable := []byte{0}
			if f.Usable() {
				usable[0] = 1
			}
			if f.Kind == Regular && f.Logical > 0 {
				h.Write(AppendKey(usable, f.Key()))
			}
		}
		prefix = h.Sum(nil)
	}
	return func(i int) [sha256.Size]byte {
		return sha256.Sum256(AppendKey(AppendNumbers(slices.Clip(prefix), uint64(i)), s.Files[i].Key()))
	}
}

// clientScopes leaves the ctimes out, so that a proof outlives a job's hard links; Recall sees to them.
func (s *State) clientScopes() func(i int) [sha256.Size]byte {
	h := sha256.New()
	h.Write(slices.Concat([]byte("client proof 1\x00"), s.Meta.InfoV1[:], s.Meta.InfoV2[:]))
	if !s.Meta.Aligned {
		for _, i := range s.ToRead() {
			st := s.Files[i].Stat
			h.Write(AppendNumbers(nil, uint64(i), st.Dev, st.Ino, uint64(st.Size), uint64(st.MtimeNS)))
		}
	}
	prefix := slices.Clip(h.Sum(nil))
	return func(i int) [sha256.Size]byte { return sha256.Sum256(AppendNumbers(prefix, uint64(i))) }
}

// Prover reads content, and keeps what that proves in its state and in the cache.
type Prover struct {
	Cache hashcache.Cache
	// Options must have a clock.
	Options verify.Options
}

// Recall fills in what earlier readings have proven, and returns the files that are still to be read.
func (p Prover) Recall(ctx context.Context, s *State) (unread []int, err error) {
	scope, asked := s.scopes(), s.ToRead()
	if scope == nil {
		asked = s.unknown()
	}
	for batch := range slices.Chunk(asked, hashcache.MaxBatch) {
		keys := make([]hashcache.Key, len(batch))
		for k, i := range batch {
			keys[k] = s.Files[i].Key()
		}
		err := p.Cache.Get(ctx, keys, func(k int, v hashcache.Value) {
			f := s.Files[batch[k]]
			if f.Digest, f.Known = v.SHA256, v.Digested; scope != nil {
				f.Good, f.Known = v.Proof(scope(batch[k]))
			}
		})
		if err != nil {
			return nil, err
		}
	}
	if unread = s.unknown(); len(unread) == 0 || scope == nil || s.Meta.Aligned {
		return unread, nil
	}
	for _, i := range asked { // neighbours share pieces: it holds for all or for none
		s.Files[i].Known = false
	}
	return asked, nil
}

// opener opens files by their index in what is verified.
type opener struct {
	s     *State
	files []*File
}

func (o opener) OpenFile(_ context.Context, i int) (verify.File, error) {
	return o.s.Root.Open(o.s.DiskPath(o.files[i]))
}

// OpenFile implements verify.Opener for all files.
func (s *State) OpenFile(ctx context.Context, i int) (verify.File, error) {
	return opener{s, s.Files}.OpenFile(ctx, i)
}

// subject is what package verify is to read of some files, given in ascending order. It knows those of a torrent by their indices,
// and those of a folder by their places in part.
func (s *State) subject(part []int) (verify.Content, opener) {
	if s.Meta != nil {
		return verify.Content{Torrent: s.Meta, Selected: func(i int) bool {
			_, asked := slices.BinarySearch(part, i)
			return asked
		}}, opener{s, s.Files}
	}
	entries, files := make([]verify.Entry, len(part)), make([]*File, len(part))
	for k, i := range part {
		entries[k], files[k] = verify.Entry{Path: s.Files[i].Path, Bytes: s.Files[i].Logical}, s.Files[i]
	}
	return verify.Content{Files: entries}, opener{s, files}
}

// Read reads some of ToRead, and learns from it. The result is by index for a torrent, and by place in part for a folder.
func (p Prover) Read(ctx context.Context, s *State, part []int) (*verify.Result, error) {
	stood, err := disk.WaitForAge(ctx, p.Options.Clock, len(part), func(k int) hashcache.Key { return s.Files[part[k]].Key() })
	if err != nil {
		return nil, err
	}
	subject, open := s.subject(part)
	r, err := verify.Run(ctx, subject, open, p.Options)
	if err != nil {
		return nil, err
	}
	found := map[int]*verify.FileResult{}
	for k, i := range part {
		if s.Meta != nil {
			k = i
		}
		r.Files[k].Stood = r.Files[k].Stood || stood
		found[i] = &r.Files[k]
	}
	return r, p.Learn(ctx, s, found)
}

// Fitting picks from what VERIFY has read the results that hold for the files as they are now, by index. Whoever verified a folder
// may have had another list of files, so those are told apart by their keys.
func (s *State) Fitting(r *verify.Result) map[int]*verify.FileResult {
	if r == nil || s.Meta != nil && (len(r.Files) != len(s.Files) || len(r.Pieces) != s.Meta.Pieces) {
		return nil
	}
	byKey, found := map[hashcache.Key]int{}, map[int]*verify.FileResult{}
	for k, got := range r.Files {
		byKey[hashcache.KeyOf(got.Stat)] = k
	}
	for _, i := range s.ToRead() {
		k, read := byKey[s.Files[i].Key()]
		if s.Meta != nil {
			k = i
		}
		if read && s.spoilt(s.Files[i], &r.Files[k]) == nil {
			found[i] = &r.Files[k]
		} else if s.Meta != nil && !s.Meta.Aligned {
			return nil // what shares its pieces was not proven in full
		}
	}
	return found
}

// Outdated is the error of a reading after which a new look will do: files are gone, cannot be read, or were touched.
type Outdated struct{ error }

func (o Outdated) Unwrap() error { return o.error }

// LetItRest is the advice for a file that is being written.
const LetItRest = "stop what writes to it, or wait until it is finished"

// spoilt tells why the reading of a file proves nothing about the state, nil if it does.
func (s *State) spoilt(f *File, got *verify.FileResult) error {
	name := archive.Clip(f.Path, 1000)
	changed := func() error {
		return backend.Fail("STALE_FINGERPRINT", "the file %s changed while it was read; %s", name, LetItRest).With("path", name)
	}
	switch {
	case s.Meta == nil && (got.State == verify.Absent || got.State == verify.Unreadable):
		return Outdated{changed()}
	case got.State == verify.Changed, got.State == verify.NotAsked, !got.Stat.Unchanged(f.Stat), s.Meta == nil && got.State != verify.Complete:
		return changed()
	case hashcache.KeyOf(got.Stat) != f.Key():
		// Only the ctime has moved, as it does when a job that has ended removes its links. Reading again tells whether that is all.
		return Outdated{backend.Fail("BUSY", "links or attributes of the file %s changed while it was read", name).With("path", name)}
	}
	return nil
}

// Learn takes over what reading has found, by index. A file that is not as it is in the state is an error. Of a torrent nothing
// is kept then, for a proof about a mix of states is worth nothing; in a folder each file stands for itself.
func (p Prover) Learn(ctx context.Context, s *State, found map[int]*verify.FileResult) (stale error) {
	scope := s.scopes()
	var proven []hashcache.Entry
	for _, i := range slices.Sorted(maps.Keys(found)) {
		f, got := s.Files[i], found[i]
		if got.State == verify.Unreadable {
			if s.Unreadable == nil {
				s.Unreadable = map[hashcache.Key]error{}
			}
			s.Unreadable[f.Key()] = got.Err
		}
		if err := s.spoilt(f, got); err != nil {
			stale = cmp.Or(stale, err)
			continue
		}
		s.Corrected = s.Corrected || scope == nil && f.Known && f.Digest != got.SHA256
		f.Known, f.Good, f.Digest = true, got.GoodBytes, got.SHA256
		v := hashcache.Value{SHA256: got.SHA256, Digested: got.Digested}
		if scope != nil {
			v.Proofs = []hashcache.Proof{{Scope: scope(i), GoodBytes: got.GoodBytes}}
		}
		if got.Stood || disk.Youth(f.Key(), got.OpenedAt) == 0 {
			proven = append(proven, hashcache.Entry{Key: f.Key(), Value: v})
		}
	}
	if stale != nil && scope != nil {
		return stale
	}
	for batch := range slices.Chunk(proven, hashcache.MaxBatch) {
		if err := p.Cache.Put(ctx, batch); err != nil {
			return err
		}
	}
	return stale
}

// Conclude makes the result of Backend.Check from a Read of all of ToRead. It adds the files that had nothing to read, and finds the
// file to blame: rather one that is wrong by itself than one that is short of a neighbour.
func (s *State) Conclude(r *verify.Result, revision string) *backend.CheckResult {
	subject := verify.Content{Torrent: s.Meta}
	if s.Meta == nil {
		files := make([]verify.FileResult, len(s.Files))
		subject.Files = make([]verify.Entry, len(s.Files))
		for k, i := range s.ToRead() {
			files[i], subject.Files[i] = r.Files[k], verify.Entry{Path: s.Files[i].Path, Bytes: s.Files[i].Logical}
		}
		r.Files = files
	}
	for i, f := range s.Files {
		if f.Kind != Regular || !f.Selected {
			continue
		}
		got := &r.Files[i]
		switch got.GoodBytes = f.Completed(); {
		case f.There && f.Stat.Size != f.Logical:
			got.State, got.Stat = verify.SizeDiffers, f.Stat
		case !f.lacking():
			got.State, got.Stat = verify.Complete, f.Stat
		case !f.There:
			got.State = verify.Absent
		}
	}
	out := &backend.CheckResult{Verify: r, ContentRevision: revision}
	for i, f := range s.Files {
		if f.Selected && r.Files[i].State.Bad() {
			r.FirstBad = i
			out.Err = r.Err(subject)
			return out
		}
	}
	if r.FirstBad = slices.IndexFunc(s.Files, (*File).lacking); r.FirstBad >= 0 {
		name := archive.Clip(s.Files[r.FirstBad].Path, 1000)
		out.Err = backend.Fail("RESOURCE_INCOMPLETE", "the file %s shares a piece with a file that is missing or corrupt", name).With("path", name)
	}
	return out
}
