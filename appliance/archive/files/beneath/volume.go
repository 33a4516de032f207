package beneath

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"
)

// Volume identifies the root's directory on its disk, whatever the disk's device number. A copy of the directory has the same owner
// file, so it adds what a copy would not have: the inode and its birth, or on FAT and FUSE the size of the disk.
func (r *Root) Volume() (string, error) {
	owner, err := r.ReadFile(OwnerFile, maxOwner)
	if IsNotFound(err) {
		return r.Fingerprint(), nil
	}
	if err != nil {
		return "", err
	}
	text := fmt.Sprintf("type %x owner %.8x", r.fsType, sha256.Sum256(owner))
	switch {
	case slices.Contains(keepsInodes, r.fsType):
		fd, err := r.hold()
		if err != nil {
			return "", r.fail(OpStat, "", err)
		}
		defer r.drop()
		return fmt.Sprintf("%s inode %d born %d", text, r.ino, birth(fd)), nil
	case slices.Contains(renumbered, r.fsType) && onBlockDevice(r.dev):
		size, _, err := r.Space()
		return fmt.Sprintf("%s size %d", text, size), err
	}
	return text, nil
}

// onBlockDevice tells a disk of this machine from a pool or a share, whose devices have the major number 0.
func onBlockDevice(device uint64) bool { return unix.Major(device) != 0 }

// FlushDisk writes out all that waits for the root's file system, whoever wrote it. A FUSE driver does not get that call, but
// ntfs-3g and exfat-fuse flush their device with a directory.
func (r *Root) FlushDisk() error {
	fd, err := r.hold()
	if err != nil {
		return r.fail(OpSync, "", err)
	}
	defer r.drop()
	if err := retryErr(func() error { return syncfs(fd) }); err != nil {
		return r.fail(OpSync, "", err)
	}
	_, err = r.SyncDir("")
	return err
}
