package preflight

import (
	"crypto/sha256"
	"fmt"
	"path"

	known "signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/files/folder"
)

// Baseline is what a transfer of a plain tree started from. Policies judge later refreshes against it.
type Baseline struct {
	Disks     *Disks `json:"disks,omitempty"` // of the source; nil: unknown
	CopyFiles int64  `json:"copy_files,omitempty"`
	CopyBytes int64  `json:"copy_bytes,omitempty"`
	// GitFiles and GitBytes are the part of the copy that is in .git directories.
	GitFiles int64 `json:"git_files,omitempty"`
	GitBytes int64 `json:"git_bytes,omitempty"`
	// LostHeads lists the HEAD file of each git repository that a refresh removes.
	LostHeads []string `json:"lost_heads,omitempty"`
	// SourcePath is the root, directory and name of the source.
	SourcePath string `json:"source_path,omitempty"`
	// KnownRoot: the source has had the same files as the copy on this root, as after it was restored onto a new disk.
	KnownRoot bool `json:"known_root,omitempty"`
	// Truncated lists the first files that are shorter at the source than in the copy, but have the same mtime.
	Truncated []string `json:"truncated,omitempty"`
	// Altered lists the first new files that look like a gone one under another name, but for their bytes.
	Altered []Alteration `json:"altered,omitempty"`
	// Garbled are the files that a backup's destination lacks, and that no longer look like what was backed up.
	Garbled folder.Group `json:"garbled,omitzero"`
	// Conflicts are the files of unknown origin that a policy's refresh replaces.
	Conflicts folder.Group `json:"conflicts,omitzero"`
	// Leftovers are those that it removes (folder.History.IsLeftover).
	Leftovers folder.Group `json:"leftovers,omitzero"`
	// Evicted are the files that a policy's refresh replaces or removes although they are as they were evicted.
	Evicted folder.Group `json:"evicted,omitzero"`
	// EvictedSHA256 covers all of those, so that an approval does not extend to others.
	EvictedSHA256 string `json:"evicted_sha256,omitempty"`
	// LastCopies: the job retires files that were evicted, or may have been. They are stored when it starts.
	LastCopies bool `json:"last_copies,omitempty"`
	// Unrelated: a policy finds other files under the folder's name, and none that the source has.
	Unrelated bool `json:"unrelated,omitempty"`
	// KeepsFiles: a refresh changes only directories, attributes and hard links.
	KeepsFiles bool `json:"keeps_files,omitempty"`
}

// foreign reports a copy that is not adopted before a user has approved the job.
func (b *Baseline) foreign() bool { return b.Unrelated || b.Conflicts.Count > 0 }

const maxTruncated = 100

// Disks is the stored form of the message of that name.
type Disks struct {
	RootMark        string   `json:"root_mark,omitempty"`
	RootFingerprint string   `json:"root_fingerprint,omitempty"`
	Mounts          []string `json:"mounts,omitempty"`
}

func baselineOf(f *Facts) (b Baseline) {
	if f.mirror != nil {
		b.SourcePath = f.mirror.Source.Path
	}
	d := f.SourceTree.Header.GetDisks()
	if d != nil {
		b.Disks = &Disks{RootMark: d.GetRootMark(), RootFingerprint: d.GetRootFingerprint(), Mounts: d.GetMounts()}
	}
	b.Garbled = f.garbledWithoutCopy()
	if f.compared == nil {
		return b
	}
	b.KnownRoot = f.guarded() && f.mirror.SameDisks(known.DisksOf(f.SourceTree.Header))
	b.KeepsFiles = f.keepsFiles()
	b.Altered = f.alterations()
	b.LostHeads = f.lostHeads()
	b.Conflicts, b.Leftovers = f.retiredForeign()
	b.Unrelated = f.unrelated()
	b.LastCopies = len(f.lastCopies.evicted)+len(f.lastCopies.doubtful) > 0
	if evicted := f.retiredEvicted(); len(evicted) > 0 {
		for _, file := range evicted {
			b.Evicted.Add(path.Join(f.SourceTree.top(), file.Path), file.Size)
		}
		b.EvictedSHA256 = fmt.Sprintf("%x", sha256.Sum256(folder.Encode(evicted)))
	}
	for i := range f.compared.tree.Files {
		// Other people's files would make the same loss look smaller.
		if t := &f.compared.tree.Files[i]; !f.guarded() || !f.mirror.Adopted || f.follows(t) {
			b.CopyFiles++
			b.CopyBytes += int64(t.Logical)
			if InGitDir(t.Path) {
				b.GitFiles++
				b.GitBytes += int64(t.Logical)
			}
		}
	}
	for i := range f.SourceTree.Files {
		s := &f.SourceTree.Files[i]
		if f.Refresh && len(b.Truncated) < maxTruncated && f.takes(s) && truncated(s, f.compared.at.get(s.Path)) {
			b.Truncated = append(b.Truncated, s.Path)
		}
	}
	return b
}

func truncated(source, copied *File) bool {
	return copied != nil && !copied.other() && !source.other() && source.Logical < copied.Logical &&
		folder.KeptMtime(source.version().Mtime, copied.version().Mtime)
}

// displacedBytes is PlannedFile.OldBytes for the entries that the source and the copy have under one name; either may be nil.
func displacedBytes(source, copied *File) *int64 {
	if copied == nil || copied.other() || source != nil && sameContent(source, copied) {
		return nil
	}
	return new(int64(copied.Logical))
}
