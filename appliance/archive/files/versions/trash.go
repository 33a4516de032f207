package versions

import (
	"path"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
)

// Trash makes a whole folder an old version, as if a refresh had removed it. That is one rename, so it needs no journal.
func Trash(root *beneath.Root, folder, trashID string) error {
	st, err := root.Lstat(folder)
	if err != nil {
		return err
	}
	trashed := path.Join(layout.TrashDir(trashID), folder)
	for _, dir := range []string{layout.RefreshMark(trashID), path.Dir(trashed)} {
		if err := makeDir(root, dir); err != nil {
			return err
		}
	}
	if st.Mode.IsDir() {
		_ = root.Rmdir(trashed) // an empty one is the claim of an interrupted RenameDir
		err = root.RenameDir(folder, trashed)
	} else {
		err = root.RenameNoReplace(folder, root, trashed)
	}
	if err != nil {
		return err
	}
	if _, err := root.SyncDir(path.Dir(trashed)); err != nil {
		return err
	}
	_, err = root.SyncDir(path.Dir(folder))
	return err
}
