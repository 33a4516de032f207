package scrub

import (
	"strings"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/capture"
	"signalbox/appliance/archive/files/folder"
)

// writtenSilently reports a file of a folder whose bytes may change under its old mtime, as they do through mmap.
func (c *record) writtenSilently(root *beneath.Root, f *file) bool {
	database, isSHM := strings.CutSuffix(f.Disk, folder.SHM)
	return c.plain() && (isSHM && capture.IsDatabase(root, database) || root.InUse(f.Disk))
}

// setAside tells the backend that its digest of such a file is out of date.
func (p *pass) setAside(f *file) {
	if folders, ok := p.o.Content.(backend.Folders); ok {
		folders.SetAsideMapped(p.id, f.Path)
	}
}
