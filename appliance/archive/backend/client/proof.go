package client

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/verify"
)

// toRead lists the selected files that have bytes on disk.
func (v *view) toRead() (indices []int) {
	for i := range v.files {
		if v.files[i].selected && v.usable(i) && v.m.Files[i].Bytes > 0 {
			indices = append(indices, i)
		}
	}
	return indices
}

// scopes names what a proof about a file rests on beside the file itself: the torrent, its place in it, and unless the torrent is
// aligned, the other selected files. Their times of change are left out, so that a proof outlives a job's hard links; recall
// sees to them.
func (v *view) scopes() func(i int) [sha256.Size]byte {
	h := sha256.New()
	h.Write(slices.Concat([]byte("client proof 1\x00"), v.m.InfoV1[:], v.m.InfoV2[:]))
	if !v.m.Aligned {
		for _, i := range v.toRead() {
			st := v.files[i].stat
			h.Write(appendNumbers(nil, uint64(i), st.Dev, st.Ino, uint64(st.Size), uint64(st.MtimeNS)))
		}
	}
	prefix := slices.Clip(h.Sum(nil))
	return func(i int) [sha256.Size]byte { return sha256.Sum256(appendNumbers(prefix, uint64(i))) }
}

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

// recall fills in what earlier readings have proven.
func (b *Backend) recall(ctx context.Context, v *view) error {
	scope, all := v.scopes(), v.toRead()
	for batch := range slices.Chunk(all, hashcache.MaxBatch) {
		keys := make([]hashcache.Key, len(batch))
		for k, i := range batch {
			keys[k] = hashcache.KeyOf(v.files[i].stat)
		}
		err := b.o.Cache.Get(ctx, keys, func(k int, known hashcache.Value) {
			f := &v.files[batch[k]]
			f.goodInnerBytes, f.read = known.Proof(scope(batch[k]))
			f.digest = known.SHA256
		})
		if err != nil {
			return err
		}
	}
	if !v.m.Aligned && len(v.unread()) > 0 { // neighbours share pieces: it holds for all or for none
		for _, i := range all {
			v.files[i].read = false
		}
	}
	return nil
}

func (v *view) unread() []int {
	return slices.DeleteFunc(v.toRead(), func(i int) bool { return v.files[i].read })
}

// known completes a view without reading more than its edges.
func (b *Backend) known(ctx context.Context, v *view, o backend.TreeOptions) error {
	if err := b.recall(ctx, v); err != nil {
		return err
	}
	if o.RereadEdges {
		b.forgetEdges(v.id)
	}
	return b.proveEdges(ctx, v, o.CachedOnly)
}

// prove reads what is not proven yet, which may take hours. After it nothing in the view rests on the client's word but
// unselected files.
func (b *Backend) prove(ctx context.Context, v *view) error {
	unlock, err := b.reading.Lock(ctx, v.id)
	if err != nil {
		return err
	}
	defer unlock()
	if err := b.known(ctx, v, backend.TreeOptions{}); err != nil {
		return err
	}
	if unread := v.unread(); len(unread) > 0 {
		_, err = b.read(ctx, v, unread, nil)
	}
	return err
}

// OpenFile implements verify.Opener.
func (v *view) OpenFile(_ context.Context, i int) (verify.File, error) {
	f, err := v.root.Open(v.diskPath(i))
	if err != nil {
		return nil, err
	}
	return f, nil
}

// read reads files, given in ascending order, and keeps what that proves in the view and the cache.
func (b *Backend) read(ctx context.Context, v *view, indices []int, progress func(verify.Progress)) (*verify.Result, error) {
	stood, err := disk.WaitForAge(ctx, b.o.Clock, len(indices), func(k int) hashcache.Key { return hashcache.KeyOf(v.files[indices[k]].stat) })
	if err != nil {
		return nil, err
	}
	o := b.o.Verify
	o.Progress = progress
	r, err := verify.Run(ctx, verify.Content{Torrent: v.m, Selected: func(i int) bool {
		_, asked := slices.BinarySearch(indices, i)
		return asked
	}}, v, o)
	if err != nil {
		return nil, err
	}
	for _, i := range indices {
		if !v.fits(i, r) {
			name := shown(v.m.Files[i].Path)
			if got := &r.Files[i]; got.State != verify.NotAsked && got.State != verify.Changed && got.Stat.Unchanged(v.files[i].stat) {
				// Only the ctime has moved, as it does when a job that has ended removes its links.
				return nil, backend.Fail("BUSY", "links or attributes of the file %s changed while it was read", name).With("path", name)
			}
			return nil, backend.Fail("STALE_FINGERPRINT", "the file %s changed while it was read; stop what writes to it", name).With("path", name)
		}
	}
	return r, b.learn(ctx, v, indices, r, stood)
}

// fits reports whether a reading was of the file as it is in the view.
func (v *view) fits(i int, r *verify.Result) bool {
	got := &r.Files[i]
	return got.State != verify.NotAsked && got.State != verify.Changed && hashcache.KeyOf(got.Stat) == hashcache.KeyOf(v.files[i].stat)
}

// learn takes over a reading. stood tells that the view was older than any tick of the file system's clock when it began.
func (b *Backend) learn(ctx context.Context, v *view, indices []int, r *verify.Result, stood bool) error {
	scope := v.scopes()
	var proven []hashcache.Entry
	for _, i := range indices {
		f, got := &v.files[i], &r.Files[i]
		f.read, f.goodInnerBytes, f.digest = true, got.GoodBytes, got.SHA256
		if key := hashcache.KeyOf(f.stat); stood || got.Stood || disk.Youth(key, got.OpenedAt) == 0 {
			proven = append(proven, hashcache.Entry{Key: key, Value: hashcache.Value{SHA256: got.SHA256, Digested: got.Digested,
				Proofs: []hashcache.Proof{{Scope: scope(i), GoodBytes: got.GoodBytes}}}})
		}
	}
	for batch := range slices.Chunk(proven, hashcache.MaxBatch) {
		if err := b.o.Cache.Put(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

// learnProven takes over what VERIFY read, as far as the files are still the same. Losing some of it costs only time.
func (b *Backend) learnProven(ctx context.Context, v *view, r *verify.Result) error {
	if r == nil || len(r.Files) != len(v.files) || len(r.Pieces) != v.m.Pieces {
		return nil
	}
	all := v.toRead()
	same := slices.DeleteFunc(slices.Clone(all), func(i int) bool { return !v.fits(i, r) })
	if !v.m.Aligned && len(same) < len(all) {
		return nil
	}
	if edges := v.edges(); len(edges) > 0 { // it may have counted them, and they rest on other files
		inner := slices.Clone(r.Pieces)
		for _, piece := range edges {
			inner[piece] = torrent.Skipped
		}
		r = &verify.Result{Files: slices.Clone(r.Files)}
		for _, i := range same {
			r.Files[i].GoodBytes = v.m.GoodBytes(i, inner)
		}
	}
	return b.learn(ctx, v, same, r, false)
}

// Check implements backend.Backend by reading here. The client is not asked: its check renames or moves what it finds damaged.
func (b *Backend) Check(ctx context.Context, id string, progress func(verify.Progress)) (*backend.CheckResult, error) {
	unlock, err := b.reading.Lock(ctx, id)
	if err != nil {
		return nil, err
	}
	defer unlock()
	v, err := b.current(ctx, id)
	if err != nil {
		return nil, err
	}
	r, err := b.read(ctx, v, v.toRead(), progress)
	if err != nil {
		return nil, err
	}
	b.forgetEdges(id)
	if err := b.proveEdges(ctx, v, false); err != nil {
		return nil, err
	}
	v.conclude(r)
	out := &backend.CheckResult{Verify: r, ContentRevision: v.revision()}
	b.memory.looked(v, out.ContentRevision, b.o.Clock.Now())
	if i := r.FirstBad; i >= 0 && r.Files[i].State == verify.Unproven {
		name := shown(v.m.Files[i].Path)
		out.Err = backend.Fail("RESOURCE_INCOMPLETE", "the file %s shares a piece with a file that is missing or corrupt", name).With("path", name)
	} else {
		out.Err = r.Err(verify.Content{Torrent: v.m})
	}
	return out, nil
}

// conclude adds to a reading what is known of the edges and of the files that had nothing to read, and finds the file to blame:
// rather one that is wrong by itself than one that is short of a neighbour.
func (v *view) conclude(r *verify.Result) {
	r.FirstBad = -1
	for i, t := range v.m.Files {
		f, got := &v.files[i], &r.Files[i]
		if t.Kind != torrent.Regular || !f.selected {
			continue
		}
		switch got.GoodBytes = v.completed(i); {
		case f.there && f.stat.Size != t.Bytes:
			got.State, got.Stat = verify.SizeDiffers, f.stat
		case got.GoodBytes == t.Bytes:
			got.State, got.Stat = verify.Complete, f.stat
		case !f.there:
			got.State = verify.Absent
		}
		if got.State.Bad() && r.FirstBad < 0 {
			r.FirstBad = i
		}
	}
	if r.FirstBad < 0 {
		r.FirstBad = v.incomplete()
	}
}
