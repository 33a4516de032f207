package daemonhost

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"

	"signalbox/appliance/archive/daemon"
)

// knownVolume is the disk on which a root was last seen.
type knownVolume struct {
	Volume string `json:"volume"` // see beneath.Root.Volume
	Device uint64 `json:"device"` // under which journals and the hash cache know it
}

// mountedRoot is what numberDevices needs of a root that is there.
type mountedRoot struct {
	id, volume   string
	device       uint64
	numbersNames bool
}

// numberDevices records the volume of each mounted root, and returns how their device numbers are stored. A root on the volume that
// it was on keeps its stored number.
func (k *knownRoots) numberDevices(mounted []mountedRoot) daemon.Devices {
	stored := map[uint64]uint64{}
	for _, m := range mounted {
		was := k.volumes[m.id]
		if was.Volume == m.volume && stored[m.device] == 0 && !slices.Contains(slices.Collect(maps.Values(stored)), was.Device) {
			stored[m.device] = was.Device
		}
	}
	for _, m := range mounted {
		if stored[m.device] == 0 {
			stored[m.device] = k.newNumber(m)
		}
		k.volumes[m.id] = knownVolume{Volume: m.volume, Device: stored[m.device]}
	}
	devices := daemon.Devices{Known: stored}
	for _, v := range k.volumes {
		devices.Reserved = append(devices.Reserved, v.Device)
	}
	return devices
}

// newNumber is the device's own, under which earlier versions stored it, unless that could mix up two disks. Where inode numbers come
// from names, nothing else tells a file from its namesake on the disk that the root had before.
func (k *knownRoots) newNumber(m mountedRoot) uint64 {
	for id, v := range k.volumes {
		if v.Device == m.device && (id != m.id || m.numbersNames) {
			const madeUp = 1 << 62
			sum := sha256.Sum256([]byte(m.id + "\n" + m.volume))
			return binary.BigEndian.Uint64(sum[:])>>2 | madeUp
		}
	}
	return m.device
}
