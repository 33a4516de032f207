package preflight

import (
	"context"

	pb "signalbox/appliance/archive/archivepb"
	known "signalbox/appliance/archive/control/copies"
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

// otherMailFolder pairs the directories between which a mail program moves a message.
var otherMailFolder = map[string]string{"new": "cur", "cur": "new"}

// findMovedMail serves the restore of a root that is itself a Maildir. There, new and cur are separate folders, and the job for one of
// them cannot replace a message that has moved to the other. So it passes over a message that is intact there.
func (p *collector) findMovedMail(ctx context.Context, f *Facts) (*pb.ErrorDetail, error) {
	other, isMailFolder := otherMailFolder[f.SourceTree.top()]
	if !isMailFolder || !f.AsOf || !f.KeepOthers || !f.Choice.everything() {
		return nil, nil
	}
	restored := map[folder.Mail]*File{}
	for s := range f.requestedFiles {
		if m, isMail := folder.MailAt(s.Path); isMail {
			restored[m] = s
		}
	}
	if len(restored) == 0 {
		return nil, nil
	}
	at := known.Location{Path: f.Destination.GetContentRootId() + "/" + f.destinationPath(other)}
	there, d, err := p.tree(ctx, &f.Target, at.ResourceID())
	if d.GetCode() == pb.ErrorCode_ERROR_CODE_NOT_FOUND {
		return nil, err
	}
	if d != nil || err != nil {
		return d, err
	}
	f.movedMail = map[string]bool{}
	for t := range there.entries {
		m, isMail := folder.MailAt(t.Path)
		if s := restored[m]; isMail && s != nil && sameContent(s, t) {
			f.movedMail[s.Path] = true
		}
	}
	return nil, nil
}
