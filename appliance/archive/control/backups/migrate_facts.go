package backups

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/archive/snapshot/migrate"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// oldRoot collects what only the server knows of the copies in a root.
type oldRoot struct {
	migrate.Facts
	tx    store.Reader
	at    place
	rules []oldRule

	copiesOf map[oldResource][]string // the paths of those of each source folder
	paths    map[string]string        // by the resource IDs of the copies
	doubtful map[snapshot.Hash]bool
}

// factsOf fails with Unavailable while a job writes a folder there, since its trash is part of its journal.
func factsOf(tx store.Reader, at place) (_ migrate.Facts, err error) {
	r := &oldRoot{tx: tx, at: at, copiesOf: map[oldResource][]string{}, paths: map[string]string{}, doubtful: map[snapshot.Hash]bool{}}
	var open string
	if r.KnownJobs, open, err = selectJobsInto(tx, at); err != nil || open != "" {
		return r.Facts, cmp.Or(err, error(fault.New(fault.Unavailable,
			"the old versions in %s:%s are converted to snapshots when job %s has ended", at.daemon.Name, at.root, open)))
	}
	if err := r.addCopies(); err != nil {
		return r.Facts, err
	}
	held, err := selectHeld(tx, at.daemon.No)
	for _, source := range held {
		r.Held = append(r.Held, r.copiesOf[source]...)
	}
	doubtful, failure := selectDoubtful(tx, at.daemon.No)
	r.doubt(doubtful)
	evictions, unread := selectOldEvictions(tx)
	err = cmp.Or(err, failure, unread)
	for i := 0; i < len(evictions) && err == nil; i++ {
		err = r.addEviction(evictions[i])
	}
	r.Doubtful = slices.Collect(maps.Keys(r.doubtful))
	return r.Facts, err
}

func (p oldPlace) split() (root, below string) {
	root, below, _ = strings.Cut(p.path, "/")
	return root, below
}

func (p oldPlace) resource() oldResource {
	return oldResource{p.daemonNo, archive.FolderID(p.split())}
}

func (r *oldRoot) addCopies() error {
	all, err := selectOldCopies(r.tx)
	if err != nil {
		return err
	}
	if r.rules, err = selectOldRules(r.tx); err != nil {
		return err
	}
	owners := map[oldPlace]oldCopy{}
	for _, c := range slices.Backward(all) {
		owners[c.oldPlace] = c
	}
	r.Sources = map[string]migrate.Source{}
	directories := map[oldPlace]string{} // of the sources' roots
	for _, c := range all {
		root, name := c.split()
		if c.daemonNo != r.at.daemon.No || root != r.at.root {
			continue
		}
		r.paths[c.resource().id] = name
		first := r.originalOf(c, owners)
		for _, source := range slices.Compact([]oldPlace{c.source, first.source}) {
			r.copiesOf[source.resource()] = append(r.copiesOf[source.resource()], name)
		}
		if c.isDoubtful {
			r.DoubtfulFolders = append(r.DoubtfulFolders, name)
		}
		if owners[c.oldPlace] != c {
			continue
		}
		sourceRoot, _ := first.source.split()
		key := oldPlace{first.source.daemonNo, sourceRoot}
		if _, isKnown := directories[key]; !isKnown {
			source, err := sourceOf(r.tx, &batch.Machine{No: key.daemonNo}, sourceRoot)
			if directories[key] = source.GetDirectory(); err != nil {
				return err
			}
		}
		if r.Sources[name] = (migrate.Source{Daemon: first.sourceName, Root: sourceRoot, Path: directories[key]}); r.isMirrored(c) {
			r.Mirrored = append(r.Mirrored, name)
		}
	}
	return nil
}

// originalOf follows a copy of a copy back to the first one, because it goes on as a replica of that one's backup.
func (r *oldRoot) originalOf(c oldCopy, owners map[oldPlace]oldCopy) oldCopy {
	for seen := map[oldPlace]bool{c.oldPlace: true, c.source: true}; ; seen[c.source] = true {
		earlier, isCopy := owners[c.source]
		if !isCopy || seen[earlier.source] || !r.isMirrored(earlier) {
			return c
		}
		c = earlier
	}
}

// isMirrored reports a copy that a policy with --refresh keeps. Of several that select its source, those that name its daemon decide.
func (r *oldRoot) isMirrored(c oldCopy) bool {
	root, below := c.source.split()
	dir, name := path.Split(below)
	source := &pb.ResourceSummary{ContentRootId: root, RelativeDir: strings.TrimSuffix(dir, "/"),
		Resource: &pb.ResourceRef{ResourceId: c.source.resource().id, Identity: &pb.ResourceIdentity{DisplayName: name}}}
	var isRefreshed, isOnlyAddedTo bool
	for _, rule := range r.rules {
		if rule.Source != c.daemons[0] || !rule.Selection.Fits(source) || rule.Selection.Excludes(source) {
			continue
		}
		var namesIt bool
		for _, p := range slices.Concat(rule.On, rule.To) {
			namesIt = namesIt || p.Daemon == c.daemons[1]
		}
		if rule.Refresh && namesIt {
			return true
		}
		isRefreshed, isOnlyAddedTo = isRefreshed || rule.Refresh && len(rule.To) == 0, isOnlyAddedTo || namesIt
	}
	return isRefreshed && !isOnlyAddedTo
}

func (r *oldRoot) doubt(files []folder.File) {
	for _, f := range files {
		if f.Kind == folder.Regular && f.Size > 0 {
			r.doubtful[f.Digest] = true
		}
	}
}

func without(files, others []folder.File) []folder.File {
	set := map[folder.File]bool{}
	for _, f := range others {
		set[f] = true
	}
	return slices.DeleteFunc(slices.Clone(files), func(f folder.File) bool { return set[f] || f.Kind == folder.Directory })
}

// addEviction also protects its contents wherever else they lie in the root, as after the rename of a folder.
func (r *oldRoot) addEviction(e oldEviction) error {
	files, err := selectEvicted(r.tx, e)
	if len(files) == 0 {
		r.DoubtfulFolders = append(r.DoubtfulFolders, r.copiesOf[e.source]...)
		return err
	}
	back, failure := copies.RestoredAfter(r.tx, e.source.daemonNo, e.source.id, e.jobNo)
	superseded, unread := selectSuperseded(r.tx, e)
	checks, unchecked := selectOldChecks(r.tx, e, r.at.daemon.No)
	if err := cmp.Or(err, failure, unread, unchecked); err != nil {
		return err
	}
	r.doubt(without(files, back))
	ended := slices.Concat(back, superseded)
	eviction := migrate.Eviction{ID: e.id.String(), Time: e.at}
	add := func(dir string, files []folder.File, isExpected func(folder.File) bool) {
		for _, f := range without(files, ended) {
			file := migrate.EvictedFile{File: migrate.File{Path: path.Join(dir, f.Path), Hash: f.Digest}}
			if f.Kind == folder.Regular && f.Distinctive() && isExpected(f) {
				file.ExpectedBytes = int64(f.Size)
			}
			eviction.Files = append(eviction.Files, file)
		}
	}
	r.paths[archive.FolderID(r.at.root, e.name)] = e.name // a copy by hand may never have been compared
	for _, c := range checks {
		excused := map[string]bool{}
		for _, f := range slices.Concat(c.dismissed, c.edits) {
			excused[f.Path] = true
		}
		if c.share == nil {
			c.share = files
		}
		if dir, isHere := r.paths[c.resourceID]; isHere {
			add(dir, slices.Concat(c.share, c.edits), func(f folder.File) bool { return !excused[f.Path] })
		}
	}
	if len(eviction.Files) == 0 { // it has relied on another copy
		for _, dir := range r.copiesOf[e.source] {
			add(dir, files, func(folder.File) bool { return false })
		}
	}
	if len(eviction.Files) > 0 {
		r.Evictions = append(r.Evictions, eviction)
	}
	return nil
}
