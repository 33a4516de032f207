package work

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
)

// earlierState is how a copy differed before some refreshes. The oldest refresh that touched a name decides about it.
type earlierState struct {
	files    entries         // old versions; TempName is where they are in a trash
	dirs     map[string]bool // directories that existed
	added    map[string]bool // names that did not exist
	formers  entries         // attributes of directories
	warnings []string
}

func (s *earlierState) decided(name string) bool {
	return s.files[name].Name != "" || s.dirs[name] || s.added[name]
}

func (s *earlierState) warn(names []string, format string) {
	if len(names) > 0 {
		s.warnings = append(s.warnings, fmt.Sprintf(format, names[0]+othersToo(len(names))))
	}
}

// readEarlierState reads the journals of the refreshes. A trash outlasts its journal, and still gives the old versions.
func (m *build) readEarlierState(ctx context.Context) (*earlierState, error) {
	s := &earlierState{files: entries{}, dirs: map[string]bool{}, added: map[string]bool{}, formers: entries{}}
	var forgotten string
	for _, text := range refreshOf(m.job).GetUndoes() {
		id, err := uuid.Parse(text)
		if err != nil {
			return nil, err
		}
		journal := m.job.JournalOf(id)
		begun, _, err := journal.Get(ctx, retiredStep, thing, refreshEntry)
		if err != nil {
			return nil, err
		}
		if begun.State == daemon.Intent {
			err = s.addJournal(ctx, journal)
		} else {
			forgotten = text
			err = s.addTrash(ctx, m.to, layout.TrashDir(text))
		}
		if err != nil {
			return nil, err
		}
	}
	expected := len(s.files)
	if err := m.checkOldVersions(ctx, s); err != nil {
		return nil, err
	}
	if len(s.files) == 0 && (expected > 0 || forgotten != "") {
		return nil, failure(pb.ErrorCode_ERROR_CODE_NOT_FOUND, "the trash has no intact old versions from the refresh, so nothing was changed")
	}
	if forgotten != "" {
		s.warnings = append(s.warnings, "the daemon no longer has its record of job "+forgotten+", so files and attributes from that refresh may remain")
	}
	return s, nil
}

func (s *earlierState) addJournal(ctx context.Context, journal daemon.Journal) error {
	var made []string
	err := journal.List(ctx, func(e daemon.JournalEntry) bool {
		was, hasAttributes := formerIn(e)
		switch {
		case !inForce(e):
		case e.Step == pb.JobStep_JOB_STEP_MATERIALIZE:
			if e.Method != hadBefore {
				made = append(made, e.Name)
			}
		case s.decided(e.Name):
		case e.Step == retiredStep && e.Index != thing:
			s.files[e.Name] = e
		case e.Step == formerStep && hasAttributes && was.dir:
			e.Inode = 0 // a later refresh may have removed it
			s.dirs[e.Name], s.formers[e.Name] = true, e
		}
		return true
	}, pb.JobStep_JOB_STEP_MATERIALIZE, retiredStep, formerStep)
	for _, name := range made {
		if !s.decided(name) {
			s.added[name] = true
		}
	}
	return err
}

func (s *earlierState) addTrash(ctx context.Context, r *beneath.Root, trash string) error {
	return walkTrash(ctx, r, trash, func(name string, dir bool) error {
		switch {
		case s.decided(name) || path.Dir(name) != "." && !s.dirs[path.Dir(name)]:
		case dir:
			s.dirs[name] = true
		default:
			s.files[name] = daemon.JournalEntry{Name: name, TempName: path.Join(trash, name)}
		}
		return nil
	})
}

// checkOldVersions reads the old versions, and leaves out those that were removed or have changed in the trash: one bad file
// must neither pass as verified nor keep the others from coming back.
func (m *build) checkOldVersions(ctx context.Context, s *earlierState) error {
	var size uint64
	for _, e := range s.files {
		size += e.Size
	}
	meter := newMeter(m.t, len(s.files), size, 0)
	c := checker{w: m.w, progress: meter.within}
	var missing, changed []string
	for _, name := range slices.Sorted(maps.Keys(s.files)) {
		e := s.files[name]
		st, there, err := reached(m.to, e.TempName)
		intact := there
		if there && e.SHA256 != "" {
			intact, err = c.unchanged(ctx, m.to, e.TempName, e, st)
		}
		meter.file(e.Size, 0)
		switch {
		case err != nil:
			return err
		case intact:
			s.files[name] = identify(e, st)
			continue
		case there:
			changed = append(changed, name)
		default:
			missing = append(missing, name)
		}
		delete(s.files, name)
	}
	s.warn(missing, "%s is no longer in the trash and was not restored")
	s.warn(changed, "%s has changed in the trash and stays there")
	return nil
}

// displaces reports whether an entry of the copy has to go.
func (s *earlierState) displaces(name string, dir bool) bool {
	for above := name; above != "."; above = path.Dir(above) {
		if s.files[above].Name != "" {
			return true
		}
	}
	return s.added[name] || s.dirs[name] && !dir
}

func (s *earlierState) warning() string { return strings.Join(s.warnings, "; ") }
