package litestream

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"signalbox/transport/s3"
)

const hourlyLevel, snapshotLevel = 3, 9

// oldVersions makes up for Litestream's not reading them.
type oldVersions struct {
	work   string
	say    func(format string, args ...any)
	chains map[int][]storedFile // by generation
}

type storedFile struct {
	file
	level   int
	version s3.Version
}

// ReadOldVersions makes Generations and Restore find the files that were deleted from a versioned off-site store. They are
// downloaded to work.
func (r *Replica) ReadOldVersions(work string, say func(format string, args ...any)) {
	r.old = &oldVersions{work: work, say: say, chains: map[int][]storedFile{}}
}

// NeedsOldVersions reports whether a generation that Generations has listed is restored from them.
func (r *Replica) NeedsOldVersions(generation int) bool {
	return len(r.old.chain(generation)) > 0
}

func (o *oldVersions) chain(generation int) []storedFile {
	if o == nil {
		return nil
	}
	return o.chains[generation]
}

// hasVersions finds a used generation that no record at hand names, as after a recovery from a file. The key may lack the
// permission, which must not stop replication.
func (r *Replica) hasVersions(ctx context.Context, generation int) bool {
	if r.bucket == nil {
		return false
	}
	beginnings, _ := r.versionsAt(ctx, generation, txid(1).String(), 0, snapshotLevel)
	return len(beginnings) > 0
}

// inspectWithOld turns to old versions for a generation that is empty or has a gap.
func (r *Replica) inspectWithOld(ctx context.Context, generation int) (Generation, error) {
	present, err := r.inspect(ctx, generation)
	if err == nil && r.old != nil && !present.At.IsZero() && !present.whole { // a compaction between two listings looks like a gap
		present, err = r.inspect(ctx, generation)
	}
	if err != nil || present.whole || r.old == nil || r.bucket == nil {
		return present, err
	}
	defer r.bucket.Close()
	chain, err := r.findChain(ctx, generation, time.Time{})
	if err != nil {
		r.old.say("warning: deleted files of %s cannot be looked for: %v", r.Name(generation), err)
	}
	if len(chain) == 0 {
		return present, nil
	}
	r.old.chains[generation] = chain
	var files []file
	for _, f := range chain {
		files = append(files, f.file)
	}
	// The file of the last transaction alone has the time of its arrival. Its older versions are an earlier database's.
	last, err := r.versionsAt(ctx, generation, chain[len(chain)-1].Last.fileName(), 0)
	if len(last) > 0 {
		files = append(files, last[0].file)
	}
	return summarize(generation, files), err
}

// findChain returns files that lead from the first transaction as far as possible, of those that had arrived by limit unless that
// is zero. The lower levels may have millions of old versions, so they are only asked for the file that comes next.
func (r *Replica) findChain(ctx context.Context, generation int, limit time.Time) (chain []storedFile, err error) {
	tooLate := func(f storedFile) bool { return !limit.IsZero() && f.At.After(limit) }
	coarse, err := r.versionsAt(ctx, generation, "", snapshotLevel, hourlyLevel)
	if err != nil {
		return nil, err
	}
	// An emptied generation may have been begun again, and the earlier database's files must not be mixed in.
	beginnings, err := r.versionsAt(ctx, generation, txid(1).fileName(), 0)
	if err != nil {
		return nil, err
	}
	beginnings = slices.DeleteFunc(beginnings, tooLate)
	var begun time.Time
	if len(beginnings) > 0 {
		begun = beginnings[0].version.At
	}
	for next := txid(1); ; {
		fine, err := r.versionsAt(ctx, generation, next.String(), 2, 1, 0)
		if err != nil {
			return nil, err
		}
		var best storedFile
		for _, f := range slices.Concat(coarse, fine) {
			if f.First <= next && f.Last > best.Last && !f.version.At.Before(begun) && !tooLate(f) {
				best = f
			}
		}
		if best.Last < next {
			return chain, nil
		}
		chain = append(chain, best)
		next = best.Last + 1
	}
}

func (r *Replica) versionsAt(ctx context.Context, generation int, prefix string, levels ...int) (all []storedFile, err error) {
	for _, level := range levels {
		versions, err := r.bucket.Versions(ctx, r.levelDir(generation, level)+prefix)
		if err != nil {
			return nil, err
		}
		for _, v := range versions {
			if f, ok := parseName(path.Base(v.Name)); ok {
				f.At = v.At.Truncate(time.Second) // as Litestream lists it
				all = append(all, storedFile{f, level, v})
			}
		}
	}
	return all, nil
}

// source is the URL to restore a generation from, after downloading the chain of old versions, if any.
func (r *Replica) source(ctx context.Context, generation int, chain []storedFile) (string, error) {
	if len(chain) == 0 {
		return r.address(generation), nil
	}
	defer r.bucket.Close()
	r.old.say("warning: files of %s were deleted in the bucket; reading old versions", r.Name(generation))
	staged := url.URL{Scheme: "file", Path: filepath.Join(r.old.work, strconv.Itoa(generation))}
	if err := os.RemoveAll(staged.Path); err != nil { // another chain's files
		return "", err
	}
	for _, f := range chain {
		to := filepath.Join(staged.Path, "ltx", strconv.Itoa(f.level), path.Base(f.version.Name))
		if err := writeDated(to, f.version.At, func(out *os.File) error { return r.bucket.Download(ctx, f.version, out) }); err != nil {
			return "", fmt.Errorf("download %s: %w", f.version.Name, err)
		}
	}
	return staged.String(), nil
}
