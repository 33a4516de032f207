package preflight

import (
	"fmt"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/term"
)

// omitDiffering leaves out what the copy has in another version, with all below it, so that new files arrive all the same and
// the older versions stay in their places.
func (f *Facts) omitDiffering() {
	there := f.standing()
	if !f.AddOnly || f.Refresh || there == nil {
		return
	}
	at, differs := there.byPath(), map[string]bool{}
	for s := range f.SourceTree.entries {
		if t := at.get(s.Path); t != nil && !sameContent(s, t) && !f.ignores(s) {
			differs[s.Path] = true
		}
	}
	for s := range f.SourceTree.entries {
		name := s.Path
		for name != "" && !differs[name] {
			name = parentOf(name)
		}
		if _, out := f.leftOut[s.Index]; out || name == "" {
			continue
		}
		f.leftOut[s.Index] = omission{pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, "the copy has another version"}
		f.allDirectories = f.allDirectories && s.Kind != kindDirectory
		f.differs = true
	}
}

// checkAdds refuses a job that may only add and has nothing to add: it would read the whole copy for nothing.
func checkAdds(f *Facts) *pb.ErrorDetail {
	if !f.AddOnly || !f.delta().Empty() || f.lacksDirectory() {
		return nil
	}
	what := "also files that are gone at the source"
	next := "to update it and keep the old versions, use " + term.NamePolicy(term.RefreshPolicy, f.policy)
	if _, text := f.omissions(); text != "" {
		what = "not " + text
	}
	return failure(pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, next,
		fmt.Sprintf("the copy at daemon %s has every new file, but %s", f.Target.Name, what), "daemon", f.Target.Name)
}
