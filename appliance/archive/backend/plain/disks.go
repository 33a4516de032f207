package plain

import (
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/wire/valid"
)

// disks describes what a plain tree is stored on.
func (s *snapshot) disks() (*archivepb.Disks, error) {
	mark, err := s.root.Mark()
	d := &archivepb.Disks{RootMark: archive.Clip(mark, 64)}
	if beneath.IsNotFound(err) {
		d.RootFingerprint = s.root.Fingerprint()
	} else if err != nil {
		return nil, err
	}
	inside, mounts, err := s.root.Mounts()
	if err != nil {
		return nil, err
	}
	// Only entries of the tree count: ZFS mounts and unmounts hidden snapshot directories by itself.
	for f := range s.entries() {
		if len(inside) > 0 && slices.Contains(inside, s.res.onDisk(f.path)) {
			mounts = append(mounts, f.path)
		}
	}
	for _, name := range mounts[:min(len(mounts), valid.MaxMounts)] {
		d.Mounts = append(d.Mounts, archive.Clip(name, valid.MaxDetailValue))
	}
	return d, nil
}
