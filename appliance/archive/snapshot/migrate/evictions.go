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

// evictions returns the server's, then the folders that only their origins say are evicted, and then the doubtful versions.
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
		var files []*version
		for _, f := range e.Files {
			if v := cmp.Or(m.found[f], m.found[File{Hash: f.Hash}]); v != nil {
				files = append(files, v)
			} else {
				m.result.Missing = append(m.result.Missing, f)
			}
		}
		if err := add(e.ID, e.Time, files); err != nil {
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
	var doubtful []*version
	for _, id := range slices.Sorted(maps.Keys(m.jobs)) {
		if slices.Contains(m.facts.KnownJobs, id) {
			continue
		}
		for _, v := range m.jobs[id].versions {
			if v.Size > 0 && !m.evicted[fileOf(v.path, v.Entry)] {
				doubtful = append(doubtful, v)
			}
		}
	}
	err := add("doubtful", m.now, doubtful)
	return all, err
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
