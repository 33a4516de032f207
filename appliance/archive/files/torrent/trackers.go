package torrent

import (
	"signalbox/appliance/archive"
	"signalbox/appliance/archive/files/bencode"
)

// readTrackers adds the hosts of an announce URL or of lists of them. Anything else is skipped, as clients skip it.
func readTrackers(d *bencode.Decoder, hosts *[]string) error {
	switch kind, _ := d.Kind(); kind { // Skip reports what is malformed
	case bencode.List:
		return d.List(func() error { return readTrackers(d, hosts) })
	case bencode.String:
		announce, err := d.Bytes()
		*hosts = archive.AddTracker(*hosts, string(announce))
		return err
	}
	return d.Skip()
}
