package backups

import (
	_ "embed"
	"path/filepath"

	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
)

//go:embed instructions.txt
var instructions []byte

const instructionsFile = "HOW-TO-RESTORE.txt"

// leaveInstructions says on the disk how to get files back. They lie at the top of a destination, above its MACHINE/DIRECTORY. In any
// other root that would be content, so they lie in the control directory. No backup depends on them, and the next run tries again.
func (c *call) leaveInstructions() {
	dir, name := c.root, beneath.ControlDir+"/"+instructionsFile
	if c.o.IsOwnRoot(c.q.GetRootId()) {
		top, err := beneath.Open(filepath.Dir(filepath.Dir(c.root.Dir())), beneath.Options{})
		if err != nil {
			return
		}
		defer top.Close()
		dir, name = top, instructionsFile
	}
	unlock, err := c.writers.Lock(c.ctx, instructionsFile) // the roots of a destination share them
	if err != nil {
		return
	}
	defer unlock()
	if _, err := dir.Lstat(name); !beneath.IsNotFound(err) {
		return
	}
	const temp = beneath.ControlDir + "/" + instructionsFile + ".new"
	_ = dir.Unlink(temp) // a crash may have left it
	if disk.WriteNew(dir, temp, instructions, 0o644) == nil {
		_ = dir.RenameNoReplace(temp, dir, name)
	}
}
