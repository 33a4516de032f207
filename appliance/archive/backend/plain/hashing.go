package plain

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/verify"
)

// scopes names, for every file of a torrent, what a proof about it rests on: the torrent, its place in it, and the state
// of the files that share its pieces. In an aligned torrent those are the file alone, else all files.
func (s *snapshot) scopes() func(i int) [sha256.Size]byte {
	prefix := append([]byte("archive proof 1\x00"), s.m.InfoV1[:]...)
	prefix = append(prefix, s.m.InfoV2[:]...)
	if !s.m.Aligned {
		h := sha256.New()
		h.Write(prefix)
		var b []byte
		for i := range s.files {
			f := s.files[i]
			if f.kind != archivepb.FileKind_FILE_KIND_REGULAR || f.logical == 0 {
				continue
			}
			b = append(b[:0], boolByte(f.usable()))
			h.Write(appendKey(b, hashcache.KeyOf(f.stat)))
		}
		prefix = h.Sum(nil)
	}
	return func(i int) [sha256.Size]byte {
		b := binary.BigEndian.AppendUint64(prefix[:len(prefix):len(prefix)], uint64(i))
		return sha256.Sum256(appendKey(b, hashcache.KeyOf(s.files[i].stat)))
	}
}

// needed lists the files that the cache has to know about: those with bytes that are there.
func (s *snapshot) needed(i int) bool {
	f := s.files[i]
	if f.kind != archivepb.FileKind_FILE_KIND_REGULAR {
		return false
	}
	return s.m == nil || (f.usable() && f.logical > 0)
}

// recall fills in what the cache knows and returns the indices of the files that it does not.
func (b *Backend) recall(ctx context.Context, s *snapshot) (missing []int, err error) {
	var scope func(int) [sha256.Size]byte
	if s.m != nil {
		scope = s.scopes()
	}
	var at []int
	var keys []hashcache.Key
	ask := func() error {
		err := b.o.Cache.Get(ctx, keys, func(k int, v hashcache.Value) {
			if _, outdated := b.unrest.outdated.Load(keys[k]); outdated {
				return
			}
			f := s.files[at[k]]
			if scope == nil {
				f.digest, f.known, f.completed = v.SHA256, v.Digested, f.logical
			} else {
				f.completed, f.known = v.Proof(scope(at[k]))
				f.digest = v.SHA256
			}
		})
		for _, i := range at {
			if !s.files[i].known {
				missing = append(missing, i)
			}
		}
		at, keys = at[:0], keys[:0]
		return err
	}
	for i := range s.files {
		f := s.files[i]
		if !s.needed(i) {
			f.known = true // nothing is there: 0 bytes are complete
			continue
		}
		if f.known && s.m == nil {
			continue
		}
		at, keys = append(at, i), append(keys, hashcache.KeyOf(f.stat))
		if len(keys) == hashcache.MaxBatch {
			if err := ask(); err != nil {
				return nil, err
			}
		}
	}
	err = ask()
	if s.m != nil && !s.m.Aligned && len(missing) > 0 {
		// Neighbours share pieces: all that is there is read again.
		missing = missing[:0]
		for i := range s.files {
			if s.needed(i) {
				missing = append(missing, i)
			}
		}
	}
	return missing, err
}

// opener opens the files of a snapshot by their index in what is verified.
type opener struct {
	s  *snapshot
	at func(i int) int
}

func (o opener) OpenFile(_ context.Context, i int) (verify.File, error) {
	return o.s.root.Open(o.s.diskName(o.s.files[o.at(i)]))
}

// hash reads the files and puts what they prove into the cache and the snapshot. Long work is cut into parts, so that
// what is done survives an interruption; an unaligned torrent can only be proven as a whole.
func (b *Backend) hash(ctx context.Context, s *snapshot, missing []int, asked backend.TreeOptions) error {
	missing, sameAs := s.oneNameEach(missing)
	var stale error
	total := verify.Progress{TotalFiles: len(missing)}
	for _, i := range missing {
		total.TotalBytes += s.files[i].logical
	}
	done := total
	done.Bytes, done.Files = 0, 0
	for _, part := range s.parts(missing, total.TotalBytes) {
		o := b.o.Verify
		o.PassUnreadable = s.m == nil
		if rate := asked.BytesPerSecond; rate > 0 {
			o.BytesPerSecond = min(rate, cmp.Or(o.BytesPerSecond, rate))
		}
		o.Progress = func(p verify.Progress) {
			if asked.Progress != nil {
				p.Bytes, p.Files = p.Bytes+done.Bytes, p.Files+done.Files
				p.TotalBytes, p.TotalFiles = total.TotalBytes, total.TotalFiles
				asked.Progress(p)
			}
		}
		_, err := b.verifyPart(ctx, s, part, o)
		if s.m == nil && (errors.As(err, new(outdated)) || backend.CodeOf(err) == archivepb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT) {
			stale = cmp.Or(stale, err) // the other files need not wait for this one
		} else if err != nil {
			return err
		}
		for _, i := range part {
			done.Bytes += s.files[i].logical
		}
		done.Files += len(part)
	}
	for i, first := range sameAs {
		s.files[i].known, s.files[i].digest = s.files[first].known, s.files[first].digest
	}
	return stale
}

// oneNameEach leaves one name of each inode of a plain tree to be read, and tells for the others which it is.
func (s *snapshot) oneNameEach(missing []int) (read []int, sameAs map[int]int) {
	sameAs = map[int]int{}
	first := map[hashcache.Key]int{}
	for _, i := range missing {
		if f := s.files[i]; f.extra().group != 0 {
			key := hashcache.KeyOf(f.stat)
			if j, seen := first[key]; seen {
				sameAs[i] = j
				continue
			}
			first[key] = i
		}
		read = append(read, i)
	}
	return read, sameAs
}

const partBytes = 4 << 30

// parts cuts the work.
func (s *snapshot) parts(missing []int, total int64) [][]int {
	files, size := len(missing), int64(partBytes)
	switch {
	case s.m == nil:
		files = 5000
	case s.m.Aligned:
		size = max(size, total/16) // every part costs a pass over the whole file list
	default:
		return [][]int{missing}
	}
	var out [][]int
	from, sum := 0, int64(0)
	for k, i := range missing {
		sum += s.files[i].logical
		if sum >= size || k-from+1 >= files {
			out = append(out, missing[from:k+1])
			from, sum = k+1, 0
		}
	}
	if from < len(missing) {
		out = append(out, missing[from:])
	}
	return out
}

// verifyPart reads some files. For a torrent the result's indices are those of its files, for a tree those of part.
func (b *Backend) verifyPart(ctx context.Context, s *snapshot, part []int, o verify.Options) (*verify.Result, error) {
	var c verify.Content
	op := opener{s, func(i int) int { return i }}
	if s.m != nil {
		asked := make([]bool, len(s.files))
		for _, i := range part {
			asked[i] = true
		}
		c.Torrent, c.Selected = s.m, func(i int) bool { return asked[i] }
	} else {
		c.Files = make([]verify.Entry, len(part))
		for k, i := range part {
			c.Files[k] = verify.Entry{Path: s.files[i].path, Bytes: s.files[i].logical}
		}
		op.at = func(k int) int { return part[k] }
	}
	stood, err := disk.WaitForAge(ctx, b.o.Clock, len(part), func(k int) hashcache.Key { return hashcache.KeyOf(s.files[part[k]].stat) })
	if err != nil {
		return nil, err
	}
	r, err := verify.Run(ctx, c, op, o)
	if err != nil {
		return nil, err
	}
	return r, b.learn(ctx, s, part, r, stood)
}

// outdated is the error of a reading after which a new snapshot will do: files are gone, cannot be read, or were touched.
type outdated struct{ error }

func (o outdated) Unwrap() error { return o.error }

// spoilt tells why the reading of a file proves nothing about the snapshot, nil if it does.
func (s *snapshot) spoilt(f *diskFile, got *verify.FileResult) error {
	switch {
	case got.State == verify.Unreadable:
		if s.unreadable == nil {
			s.unreadable = map[hashcache.Key]error{}
		}
		s.unreadable[hashcache.KeyOf(f.stat)] = got.Err
		return outdated{changed(f.path)}
	case s.m == nil && got.State == verify.Absent:
		return outdated{changed(f.path)}
	case got.State == verify.Changed, !got.Stat.Unchanged(f.stat), s.m == nil && got.State != verify.Complete:
		return changed(f.path)
	case hashcache.KeyOf(got.Stat) != hashcache.KeyOf(f.stat):
		// Only the ctime has moved, as it does when a job that has ended removes its links. Reading again tells whether that is all.
		return outdated{backend.Fail("BUSY", "links or attributes of the file %s changed while it was read", shown(f.path)).With("path", shown(f.path))}
	}
	return nil
}

// learn takes over what reading has proven. A file that is not as it was in the snapshot is an error. Of a torrent nothing
// is kept then, for a proof about a mix of states is worth nothing; in a plain tree each file stands for itself. stood tells
// that the snapshot is older than any tick by the time it was read.
func (b *Backend) learn(ctx context.Context, s *snapshot, part []int, r *verify.Result, stood bool) error {
	var scope func(int) [sha256.Size]byte
	if s.m != nil {
		scope = s.scopes()
	}
	var proven []hashcache.Entry
	var corrected bool // a file has other bytes in the same state
	var stale error
	for k, i := range part {
		got, f := &r.Files[s.at(k, i)], s.files[i]
		if err := s.spoilt(f, got); err != nil {
			stale = cmp.Or(stale, err)
			continue
		}
		v := hashcache.Value{SHA256: got.SHA256, Digested: got.Digested}
		corrected = corrected || scope == nil && f.digest != got.SHA256 && f.digest != [sha256.Size]byte{}
		f.completed, f.known, f.digest = f.logical, true, got.SHA256
		if scope != nil {
			v.Proofs, f.completed = []hashcache.Proof{{Scope: scope(i), GoodBytes: got.GoodBytes}}, got.GoodBytes
		}
		key := hashcache.KeyOf(f.stat)
		if stood || got.Stood || disk.Youth(key, got.OpenedAt) == 0 {
			proven = append(proven, hashcache.Entry{Key: key, Value: v})
		}
	}
	if stale != nil && s.m != nil {
		return stale
	}
	if corrected {
		defer b.forgetDigests(s.res.id)
	}
	for batch := range slices.Chunk(proven, hashcache.MaxBatch) {
		if err := b.o.Cache.Put(ctx, batch); err != nil {
			return err
		}
		for _, e := range batch {
			b.unrest.outdated.Delete(e.Key)
		}
	}
	return stale
}

// at is the place of a file in a result.
func (s *snapshot) at(k, i int) int {
	if s.m != nil {
		return i
	}
	return k
}

func changed(p string) error {
	return backend.Fail("STALE_FINGERPRINT", "the file %s changed while it was read; %s", shown(p), letItRest).With("path", shown(p))
}

// fingerprint is the tree fingerprint, "" if a digest is not known.
func (s *snapshot) fingerprint() (string, error) {
	t := torrent.NewTreeFingerprint()
	if len(s.files) == 0 {
		t.Symlink(s.res.name, "") // which no link gives; or all trees without files would be the same content
	}
	for i := range s.files {
		f := s.files[i]
		switch {
		case !f.known:
			return "", nil
		case f.kind == archivepb.FileKind_FILE_KIND_SYMLINK:
			t.Symlink(f.path, archive.LinkIdentity(f.extra().target, f.extra().text))
		default:
			t.File(f.path, uint64(f.logical), f.digest)
		}
	}
	return t.Sum()
}
