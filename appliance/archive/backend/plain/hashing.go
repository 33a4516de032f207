package plain

import (
	"cmp"
	"context"
	"errors"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/content"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/verify"
)

// hash reads the files. Long work is cut into parts, so that what is done survives an interruption.
func (b *Backend) hash(ctx context.Context, s *snapshot, missing []int, asked backend.TreeOptions) (stale error) {
	done := verify.Progress{TotalFiles: len(missing), TotalBytes: s.bytesOf(missing)}
	p := b.prover
	p.Options.PassUnreadable = true
	if rate := asked.BytesPerSecond; rate > 0 {
		p.Options.BytesPerSecond = min(rate, cmp.Or(p.Options.BytesPerSecond, rate))
	}
	p.Options.Progress = func(part verify.Progress) {
		if now := done; asked.Progress != nil {
			now.Bytes, now.Files = done.Bytes+part.Bytes, done.Files+part.Files
			asked.Progress(now)
		}
	}
	for _, part := range s.parts(missing) {
		_, err := p.Read(ctx, &s.State, part)
		if err != nil && (s.Meta != nil || !s.isOvertaken(err)) {
			return err
		}
		stale = cmp.Or(stale, err) // the other files of a folder need not wait for that one
		done.Bytes, done.Files = done.Bytes+s.bytesOf(part), done.Files+len(part)
	}
	return stale
}

// isOvertaken reports the error of a reading after which a new snapshot may do.
func (s *snapshot) isOvertaken(err error) bool {
	return errors.As(err, new(content.Outdated)) || s.Meta == nil && backend.CodeOf(err) == archivepb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT
}

func (s *snapshot) bytesOf(indices []int) (n int64) {
	for _, i := range indices {
		n += s.Files[i].Logical
	}
	return n
}

const partBytes = 4 << 30

// parts cuts the work. An unaligned torrent can only be proven as a whole. The names of one inode stay in one part, which reads it once.
func (s *snapshot) parts(missing []int) [][]int {
	files, size := len(missing), int64(partBytes)
	switch {
	case s.Meta == nil:
		files = 5000
	case s.Meta.Aligned:
		size = max(size, s.bytesOf(missing)/16) // every part costs a pass over the whole file list
	default:
		return [][]int{missing}
	}
	out, partOf, sum := [][]int{nil}, map[uint32]int{}, int64(0)
	for _, i := range missing {
		group := s.Files[i].Extra().Group
		if k, seen := partOf[group]; seen && group != 0 {
			out[k] = append(out[k], i)
			continue
		}
		if sum >= size || len(out[len(out)-1]) >= files {
			out, sum = append(out, nil), 0
		}
		last := len(out) - 1
		out[last], partOf[group], sum = append(out[last], i), last, sum+s.Files[i].Logical
	}
	return out
}

// learnProven takes over what VERIFY read, for files that are still as they were. Losing some of it costs only time.
func (b *Backend) learnProven(ctx context.Context, id string, r *verify.Result) error {
	if r == nil {
		return nil
	}
	b.memory(id).takeBackProven(r)
	s, err := b.current(ctx, id, false)
	if err != nil {
		return err
	}
	defer b.noteCorrection(s)
	if _, err := b.prover.Recall(ctx, &s.State); err != nil { // so that a correction shows
		return err
	}
	return b.prover.Learn(ctx, &s.State, s.Fitting(r))
}

// noteCorrection follows a reading of files that were hashed already. One may have other bytes in the same state, as after it was
// replaced on exFAT by one of the same size and mtime.
func (b *Backend) noteCorrection(s *snapshot) {
	if s.Corrected {
		b.memory(s.res.id).forgetSummary()
	}
}

// Check implements backend.Backend. Beside the selected files it reads unselected ones that are there, for pieces that
// they share.
func (b *Backend) Check(ctx context.Context, id string, progress func(verify.Progress)) (*backend.CheckResult, error) {
	s, err := b.current(ctx, id, false)
	if err != nil {
		return nil, err
	}
	unlock, err := b.hashing.Lock(ctx, id)
	if err != nil {
		return nil, err
	}
	defer unlock()
	defer b.noteCorrection(s)
	p := b.prover
	p.Options.Progress = progress
	if _, err := p.Recall(ctx, &s.State); err != nil {
		return nil, err
	}
	r, err := p.Read(ctx, &s.State, s.ToRead())
	if err != nil {
		return nil, err
	}
	identity, err := s.identity()
	return s.Conclude(r, s.Revision(identity)), err
}

// identity returns the torrent's identity, or the folder's. That has no fingerprint while a digest is not known.
func (s *snapshot) identity() (id *archivepb.ResourceIdentity, err error) {
	if s.Meta != nil {
		return s.Meta.Identity(), nil
	}
	id, t := &archivepb.ResourceIdentity{DisplayName: torrent.DisplayName(s.res.name)}, torrent.NewTreeFingerprint()
	if len(s.Files) == 0 {
		t.Symlink(s.res.name, "") // which no link gives; or all trees without files would be the same content
	}
	for _, f := range s.Files {
		switch {
		case f.Kind == content.Symlink:
			t.Symlink(f.Path, archive.LinkIdentity(f.Extra().Target, f.Extra().Text))
		case !f.Known:
			return id, nil
		default:
			t.File(f.Path, uint64(f.Logical), f.Digest)
		}
	}
	id.TreeFingerprint, err = t.Sum()
	return id, err
}
