package preflight

import (
	"path"

	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/sniff"
	"signalbox/appliance/term"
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

// doubledMailWarning is for a restore that keeps newer files. A mail program renames a message when it is read or flagged, so the
// restore puts the old name beside the new one.
func (f *Facts) doubledMailWarning() (out term.Sentences) {
	if !f.AsOf || !f.KeepOthers || f.compared == nil || f.compared.tree == nil {
		return nil
	}
	present := map[folder.Mail]bool{}
	for t := range f.compared.tree.entries {
		if m, isMail := folder.MailAt(t.Path); isMail {
			present[m] = true
		}
	}
	for s := range f.SourceTree.entries {
		m, isMail := folder.MailAt(s.Path)
		if !isMail || !f.Requested.Contains(s.Index) || f.compared.at.get(s.Path) != nil {
			continue
		}
		// Where new is a folder of its own, cur is another one, which this preview does not see.
		if present[m] || path.Dir(s.Path) == "new" {
			out.Addf("mail_doubled", "messages that were read or flagged since then will be there twice, as %s may be; "+
				"restore beside the folder, or have the restore delete newer files, which includes newer mail", quote(s.Path))
			break
		}
	}
	return out
}
