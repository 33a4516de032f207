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

// renamedMail finds the messages that a restore brings back under an earlier name. A mail program renames a message when it is read
// or flagged, so the file with the later name must be replaced, or the message would be there twice.
func (c *comparison) renamedMail(f *Facts) map[folder.Mail]bool {
	if !f.AsOf {
		return nil
	}
	renamed := map[folder.Mail]bool{}
	for s := range f.requestedFiles {
		if m, isMail := folder.MailAt(s.Path); isMail && c.at.get(s.Path) == nil {
			renamed[m] = true
		}
	}
	return renamed
}

// doubledMailWarning is for a root that is itself a Maildir. There, new and cur are separate folders, and the job that restores one
// of them cannot replace a message that has moved to the other.
func (f *Facts) doubledMailWarning() (out term.Sentences) {
	if !f.AsOf || !f.KeepOthers || f.compared == nil {
		return nil
	}
	for s := range f.requestedFiles {
		_, isMail := folder.MailAt(s.Path)
		if isMail && path.Dir(s.Path) == "new" && f.compared.at.get(s.Path) == nil {
			out.Addf("mail_doubled", "messages that were new then and have been read since will be there twice, as %s may be; "+
				"restore beside the folder, or have the restore delete newer files, which includes newer mail", quote(s.Path))
			break
		}
	}
	return out
}
