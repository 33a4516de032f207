package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"signalbox/appliance/archive/snapshot"
)

// notice enters a file if an eviction asks for it. Users may have moved evicted files within the copy, so a content is enough.
func (m *migration) notice(v *version) {
	exact := fileOf(v.path, v.Entry)
	for _, f := range []File{exact, {Hash: exact.Hash}} {
		if first, isWanted := m.found[f]; isWanted && first == nil && (f == exact || v.Size > 0) {
			m.found[f] = v
		}
	}
}

// evictions returns the server's, and then the folders that only their origins say are evicted.
func (m *migration) evictions() ([]snapshot.Eviction, error) {
	var all []snapshot.Eviction
	add := func(id string, at time.Time, files []*version) (err error) {
		for i, layer := range layers(files) {
			e := snapshot.Eviction{ID: id, Time: at.UTC()}
			if i > 0 {
				e.ID = fmt.Sprint(id, "-", i+1)
			}
			if e.Tree, err = m.treeOf(layer, m.dirs); err != nil {
				return err
			}
			for name, file := range layer {
				m.evicted[fileOf(name, file)] = true
				delete(m.unnamed, fileOf(name, file))
			}
			all = append(all, e)
		}
		return nil
	}
	for _, e := range m.facts.Evictions {
		if err := add(e.ID, e.Time, m.filesOf(e)); err != nil {
			return nil, err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.folders)) {
		f := m.folders[name]
		for _, a := range cmp.Or(f.origin, &origin{}).Absences {
			if a.Evicted && a.Until.IsZero() {
				files, err := m.filesNotEvicted(f)
				if err := cmp.Or(err, add("evicted-"+logDirOf(name)[:8], a.Since, files)); err != nil {
					return nil, err
				}
			}
		}
	}
	return all, nil
}

// filesOf returns the files of an eviction that belong to this backup.
func (m *migration) filesOf(e Eviction) (files []*version) {
	for _, f := range e.Files {
		if !m.part.isShown || m.homeOf(f.Path) != m.part {
			continue
		}
		v := cmp.Or(m.found[f.File], m.found[File{Hash: f.Hash}])
		if v == nil && f.ExpectedBytes > 0 {
			m.result.Missing = append(m.result.Missing, f.File)
			v = &version{path: f.Path, Entry: &snapshot.Entry{Kind: snapshot.File, Hash: f.Hash, Size: f.ExpectedBytes,
				Attrs: snapshot.Attrs{Mode: 0o600, MtimeSec: e.Time.Unix()}}}
		}
		if v != nil {
			files = append(files, v)
		}
	}
	return files
}

// doubts tells what may be the last copy of a file that was evicted.
type doubts struct {
	contents           map[snapshot.Hash]bool
	folders, knownJobs map[string]bool
}

func (m *migration) doubts() doubts {
	return doubts{setOf(m.facts.Doubtful), setOf(m.facts.DoubtfulFolders), setOf(m.facts.KnownJobs)}
}

func (d doubts) has(v *version) bool {
	name := v.path
	for name != "." && !d.folders[name] {
		name = path.Dir(name)
	}
	return v.Size > 0 && (name != "." || d.contents[v.Hash] || v.job != nil && !d.knownJobs[v.job.id])
}

// keepDoubtful names those files in records that never expire. Unlike an eviction, that does not bring them back into the plain copy.
func (r *replayer) keepDoubtful() error {
	doubts := r.doubts()
	keep := func(at time.Time, candidates []*version) error {
		files := map[string]*snapshot.Entry{}
		for _, v := range candidates {
			if doubts.has(v) && !r.evicted[fileOf(v.path, v.Entry)] {
				files[v.path] = v.Entry
				delete(r.unnamed, fileOf(v.path, v.Entry))
			}
		}
		return r.addDeleted(at, files, r.dirs, true)
	}
	if !r.part.isShown { // nothing expires there
		return nil
	}
	for _, j := range r.ownJobs() {
		if err := keep(j.retired, j.versions); err != nil {
			return err
		}
	}
	var present []*version
	for _, f := range r.folders {
		files, err := r.filesNotEvicted(f)
		if err != nil {
			return err
		}
		present = append(present, slices.DeleteFunc(files, func(v *version) bool { return !doubts.has(v) })...)
	}
	return keep(r.facts.Now, present)
}

func (m *migration) filesNotEvicted(f *folder) (files []*version, err error) {
	visit := func(below string, e *snapshot.Entry) error {
		if name := path.Join(f.path, below); !isDir(e) && !m.evicted[fileOf(name, e)] {
			files = append(files, &version{Entry: e, path: name})
		}
		return nil
	}
	if isDir(f.entry) {
		err = m.walk(f.entry.Hash, visit)
	} else {
		err = visit("", f.entry)
	}
	return files, err
}

// layers shares files out so that no two of a layer have one path, and none lies above another.
func layers(files []*version) (all []map[string]*snapshot.Entry) {
	var dirs []map[string]bool
	for _, v := range files {
		i := 0
		for ; i < len(all); i++ {
			there, above := all[i][v.path], path.Dir(v.path)
			for above != "." && all[i][above] == nil {
				above = path.Dir(above)
			}
			if (there == nil || there == v.Entry) && above == "." && !dirs[i][v.path] {
				break
			}
		}
		if i == len(all) {
			all, dirs = append(all, map[string]*snapshot.Entry{}), append(dirs, map[string]bool{})
		}
		all[i][v.path] = v.Entry
		for above := path.Dir(v.path); above != "."; above = path.Dir(above) {
			dirs[i][above] = true
		}
	}
	return all
}
