package policy

import (
	"fmt"
	"path"
	"time"

	"signalbox/appliance/archive/control/preflight"
	"signalbox/appliance/archive/files/sniff"
	"signalbox/store"
)

// An attack rarely begins just after a check, so its first part may be far below any limit.

// encryption describes files that were replaced by others with a further suffix; "" if they are few. Renamed files are not among the
// changes, and compressed ones are smaller.
func encryption(changes []preflight.PlannedFile) string {
	removed := map[string]uint64{}
	for _, f := range changes {
		if f.Change == preflight.Gone && f.Logical > 0 && !preflight.InGitDir(f.Path) {
			removed[f.Path] = f.Logical
		}
	}
	count, example := 0, ""
	for _, f := range changes {
		for _, name := range sniff.WithoutSuffixes(f.Path) {
			size, isRemoved := removed[name]
			if f.Change == preflight.Added && isRemoved && f.Logical >= size && !sniff.IsCompressed(f.Path) {
				count, example = count+1, path.Base(f.Path)
			}
		}
	}
	if count <= fewTogether {
		return ""
	}
	return fmt.Sprintf("%d files were replaced by ones such as %q, so they may have been encrypted", count, example)
}

// takenSince returns when the copy began to take changes that may belong to a hold; zero if it has taken none. Those are the counted
// refreshes, and any that closely precede them or the hold and may have damaged several files. recent has the newest first.
func takenSince(tx store.Reader, r *Rule, heldAt time.Time, recent []pastTransfer, counted int) (since time.Time, err error) {
	next := heldAt
	for i, past := range recent {
		if i >= counted && next.Sub(past.endedAt) > r.togetherWindow() {
			break
		}
		changes, err := preflight.ChangedFiles(tx, past.previewNo)
		if err != nil {
			return since, err
		}
		if mayBeDamaged(changes) > fewTogether || i < counted && displaced(changes) > 0 {
			since, next = past.createdAt, past.createdAt
		}
	}
	return since, nil
}

// mayBeDamaged counts the files that were replaced by ones not known to be edits of them. A user's own edits and deletions just before an
// attack must not be rolled back with it.
func mayBeDamaged(changes []preflight.PlannedFile) (files int) {
	namedAfter := map[string]bool{}
	for _, f := range changes {
		if f.Change != preflight.Added {
			continue
		}
		for _, name := range sniff.WithoutSuffixes(f.Path) {
			namedAfter[name] = true
		}
	}
	for _, f := range changes {
		switch {
		case f.OldBytes == nil || preflight.InGitDir(f.Path):
		case f.Change == preflight.Gone && (namedAfter[f.Path] || namedAfter[sniff.WithoutExtension(f.Path)]):
			files++
		case f.Change != preflight.Gone && f.Verdict != sniff.Revised:
			files++
		}
	}
	return files
}

func displaced(changes []preflight.PlannedFile) (files int) {
	for _, f := range changes {
		if f.OldBytes != nil && !preflight.InGitDir(f.Path) {
			files++
		}
	}
	return files
}

// AsOf is a time as `versions restore --as-of` takes it.
func AsOf(t time.Time) string { return t.UTC().Format(time.RFC3339) }
