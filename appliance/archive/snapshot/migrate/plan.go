package migrate

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"

	"signalbox/appliance/archive/files/beneath"
)

// plan says which backup each folder and each job of a root goes into. Making it reads no content.
type plan struct {
	old
	root  *beneath.Root
	facts Facts
	isOwn bool // the root is one backup's
	// isSalvage is set after a failure. What can be read then goes into backups that show nothing and move nothing.
	isSalvage bool

	foreign map[string]bool
	jobs    map[string]*job
	parts   map[string]*part // by name
	homes   map[string]*part // by the path of each known folder; nil: it is in no backup
}

// part is what goes into one backup.
type part struct {
	Backup
	// isShown is false for the backup of unknown source. It only keeps versions: jobs and users go on changing its folders.
	isShown bool
	linked  map[beneath.FileID][]*version // those that have another name
}

func setOf[T comparable](list []T) map[T]bool {
	set := map[T]bool{}
	for _, v := range list {
		set[v] = true
	}
	return set
}

func newPlan(ctx context.Context, root *beneath.Root, facts Facts, isSalvage bool) (p *plan, err error) {
	p = &plan{root: root, facts: facts, isSalvage: isSalvage, isOwn: facts.Name(Source{}) == "", foreign: setOf(facts.Foreign), parts: map[string]*part{},
		homes: map[string]*part{}}
	if p.jobs, err = listJobs(root); err != nil {
		return nil, err
	}
	if err := p.read(root); err != nil && !isSalvage {
		return nil, err
	}
	byLogDir, err := p.findFolders(ctx)
	if err != nil {
		return nil, err
	}
	mirrored := setOf(facts.Mirrored)
	for _, name := range slices.Sorted(maps.Keys(p.homes)) {
		source, isKnown := facts.Sources[name]
		if o := p.origins[name]; o != nil && !isKnown {
			source = Source{o.Daemon, o.SourceRoot, o.SourceRootPath}
		}
		if p.isOwn || source != (Source{}) && (!isKnown || mirrored[name]) {
			p.homes[name] = p.partOf(source)
		}
	}
	if p.isOwn {
		p.partOf(Source{})
	}
	folders := map[string]string{} // by job
	for dir, logs := range p.logs {
		for _, l := range logs {
			folders[l.Job] = cmp.Or(byLogDir[dir], l.Folder)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(p.jobs)) {
		if err := p.placeJob(p.jobs[id], folders[id]); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (p *plan) partOf(source Source) *part {
	name := p.facts.Name(source)
	if p.parts[name] == nil {
		p.parts[name] = &part{Backup: Backup{Name: name}, isShown: p.isOwn || source != Source{}, linked: map[beneath.FileID][]*version{}}
	}
	p.parts[name].Source = cmp.Or(p.parts[name].Source, source)
	return p.parts[name]
}

func (p *plan) sortedParts() []*part {
	return slices.SortedFunc(maps.Values(p.parts), func(a, b *part) int { return cmp.Compare(a.Name, b.Name) })
}

// findFolders enters them in homes, and returns their paths by the directories of their logs. Those have only a hash of the path, so
// the root is searched for a folder that nothing else names.
func (p *plan) findFolders(ctx context.Context) (map[string]string, error) {
	byLogDir := map[string]string{}
	isLogged := func(name string) bool {
		_, has := p.logs[logDirOf(name)]
		if has {
			byLogDir[logDirOf(name)], p.homes[name] = name, nil
		}
		return has
	}
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(p.origins)), maps.Keys(p.facts.Sources)) {
		p.homes[name] = nil
		isLogged(name)
	}
	for _, logs := range p.logs {
		for _, l := range logs {
			isLogged(l.Folder)
		}
	}
	for dirs := []string{""}; len(dirs) > 0 && len(byLogDir) < len(p.logs) && ctx.Err() == nil; dirs = dirs[1:] {
		err := p.root.ReadDir(dirs[0], func(e beneath.Entry) error {
			name := path.Join(dirs[0], e.Name)
			if !isLogged(name) && e.Type.IsDir() && name != beneath.ControlDir && !p.foreign[name] {
				dirs = append(dirs, name)
			}
			return nil
		})
		if err != nil && dirs[0] == "" { // what else cannot be listed, such as lost+found, is not ours
			return nil, err
		}
	}
	return byLogDir, context.Cause(ctx)
}

// placeJob gives the versions of a job to the backup of its folder, which is "" without a log. A folder that is in none goes with its
// versions into that of unknown source.
func (p *plan) placeJob(j *job, folder string) error {
	var tops []string
	for dirs := []string{""}; len(dirs) > 0 && (folder == "" || dirs[0] == ""); dirs = dirs[1:] {
		err := p.root.ReadDir(path.Join(j.trash(), dirs[0]), func(e beneath.Entry) error {
			name := path.Join(dirs[0], e.Name)
			if name == beneath.ControlDir {
				return nil
			}
			if _, isFolder := p.homes[name]; isFolder {
				folder = cmp.Or(folder, name)
			} else if e.Type.IsDir() {
				dirs = append(dirs, name)
			}
			if dirs[0] == "" {
				tops = append(tops, name)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	if len(tops) == 0 {
		return nil
	}
	folder = cmp.Or(folder, slices.Min(tops))
	if j.part = p.homes[folder]; j.part == nil {
		if j.part = p.partOf(Source{}); !p.isOwn {
			p.homes[folder] = j.part
		}
	}
	return nil
}

// homeOf returns the backup of the nearest folder at or above a path; nil if it is in none.
func (p *plan) homeOf(name string) *part {
	if p.isOwn {
		return p.parts[""]
	}
	for ; name != "."; name = path.Dir(name) {
		if home, isFolder := p.homes[name]; isFolder {
			return home
		}
	}
	return nil
}
