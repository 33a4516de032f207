package scrub

import (
	"context"
	"crypto/sha256"
	"encoding"
	"encoding/hex"
	"errors"
	"io"
	"maps"
	"path"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/files/versions"
	"signalbox/appliance/archive/wire/valid"
)

// maxCorruptVersions bounds the size of a record.
const maxCorruptVersions = 1000

// oldVersions is what a record has of the versions in the trash. They are no part of the copy, so they are no findings either.
// A commit does not make their reading begin anew, or a folder in daily use might never get to the end of a scrub.
type oldVersions struct {
	// Name is the version that is being read. They are read in the order of their names, which are below the root.
	Name    string   `json:"name,omitempty"`
	Offset  int64    `json:"offset,omitempty"`
	Hash    []byte   `json:"hash,omitempty"` // of the bytes before Offset, unfinished
	Corrupt []string `json:"corrupt,omitempty"`
	RootDir string   `json:"root_dir,omitempty"`
}

func (v *oldVersions) report(r *pb.CopyReport) {
	if len(v.Corrupt) > 0 {
		r.CorruptVersionCount = uint32(len(v.Corrupt))
		r.CorruptVersion = archive.Clip(path.Join(v.RootDir, v.Corrupt[0]), valid.MaxDetailValue)
	}
}

// readVersions holds the old versions of a folder against the digests in their logs. One that cannot be judged, as without
// permission, does not keep the copy itself from being verified.
func (p *pass) readVersions(ctx context.Context) error {
	if !p.plain() {
		return nil
	}
	top, err := p.top(ctx)
	if err != nil {
		return err
	}
	logs, err := versions.History(ctx, p.root, path.Join(p.Dir, top))
	if err != nil {
		return p.passOver(ctx, err)
	}
	sound := map[string]versions.Version{}
	for _, v := range versions.List(logs, "") {
		if v.WasSound() {
			sound[v.Name()] = v
		}
	}
	at := &p.Versions
	at.Corrupt = slices.DeleteFunc(at.Corrupt, func(name string) bool { return sound[name].Log == nil })
	for _, name := range slices.Sorted(maps.Keys(sound)) {
		if name < at.Name {
			continue
		}
		if name != at.Name {
			at.Name, at.Offset, at.Hash = name, 0, nil
		}
		if err := p.judgeVersion(ctx, name, sound[name]); err != nil {
			return err
		}
	}
	at.Name, at.Offset, at.Hash = "", 0, nil
	return nil
}

// top is the name of the folder on disk, of which Name may be only a readable form.
func (p *pass) top(ctx context.Context) (name string, err error) {
	name = p.Name
	err = p.access(ctx).eachFile(p.record, func(f *file) error {
		name = folder.Top(f.Path)
		return io.EOF
	})
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return name, err
}

// passOver logs an error, unless it is to interrupt the scrub.
func (p *pass) passOver(ctx context.Context, err error) error {
	if ctx.Err() != nil || beneath.CodeOf(err) == beneath.Internal {
		return err
	}
	if _, away := p.o.Roots.Root(p.Root); away != nil {
		return away
	}
	if !beneath.IsNotFound(err) {
		p.o.Trouble(err)
	}
	return nil
}

func (p *pass) judgeVersion(ctx context.Context, name string, v versions.Version) error {
	got, err := p.versionDigest(ctx, name)
	if err != nil {
		if err := p.passOver(ctx, err); err != nil {
			return err
		}
	}
	at := &p.Versions
	i, wasCorrupt := slices.BinarySearch(at.Corrupt, name)
	isCorrupt := got != "" && got != v.SHA256 && !p.mayBeWritten(v) || beneath.CodeOf(err) == beneath.ReadError
	switch {
	case isCorrupt && !wasCorrupt && len(at.Corrupt) < maxCorruptVersions:
		at.Corrupt, at.RootDir = slices.Insert(at.Corrupt, i, name), pathrule.Spell(p.root.Dir())
		p.o.Rotten(p.id, name)
	case wasCorrupt && !isCorrupt && (err == nil || beneath.IsNotFound(err)):
		at.Corrupt = slices.Delete(at.Corrupt, i, i+1)
	}
	return nil
}

// mayBeWritten reports a version that a program may have changed through another name, which is no fault of the disk. Where the log does not
// tell, a link and a later mtime do.
func (p *pass) mayBeWritten(v versions.Version) bool {
	if v.Linked {
		return true
	}
	st, err := p.root.Lstat(v.Name())
	return err == nil && st.Nlink > 1 && st.Mtime().After(v.Log.At)
}

// versionDigest reads on from the stored place. It is "" for a link.
func (p *pass) versionDigest(ctx context.Context, name string) (string, error) {
	st, err := p.root.Lstat(name)
	if err != nil || !st.Mode.IsRegular() {
		return "", err
	}
	f, err := p.disk.Open(name)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }() // it was only read
	at, sum := &p.Versions, sha256.New()
	if at.Offset > 0 && sum.(encoding.BinaryUnmarshaler).UnmarshalBinary(at.Hash) != nil {
		at.Offset = 0
		sum.Reset()
	}
	for at.Offset < st.Size {
		n := min(st.Size-at.Offset, chunkBytes)
		if err := p.limit.Wait(ctx, int(max(n, leastBytes))); err != nil {
			return "", err
		}
		if err := ctx.Err(); err != nil {
			return "", err
		}
		b, err := f.Read(p.buf, at.Offset, int(n))
		if err == io.EOF { // it was cut off meanwhile
			break
		}
		if err != nil {
			return "", err
		}
		sum.Write(b)
		if at.Hash, err = sum.(encoding.BinaryMarshaler).MarshalBinary(); err != nil {
			return "", err
		}
		at.Offset += int64(len(b))
		if err := p.progressed(); err != nil {
			return "", err
		}
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}
