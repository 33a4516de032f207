package preflight

import (
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/sniff"
)

// passingMail returns the messages that a policy's refresh removes as a matter of course, so that they do not count towards its limit.
// One that a new file is named after may have been encrypted instead.
func (f *Facts) passingMail() map[string]bool {
	if !f.guarded() || f.compared == nil {
		return nil
	}
	passing := map[string]bool{}
	for _, t := range f.compared.gone {
		if folder.IsPassingMail(t.Path) {
			passing[t.Path] = true
		}
	}
	if len(passing) == 0 {
		return nil
	}
	for s := range f.requestedFiles {
		for _, name := range sniff.WithoutSuffixes(s.Path) {
			delete(passing, name)
		}
	}
	return passing
}
