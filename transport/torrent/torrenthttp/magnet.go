package torrenthttp

import (
	"encoding/json"
	"net/url"
	"strings"

	"signalbox/appliance/archive"
)

// Trackers decodes a magnet link to the hosts of its trackers, separated by spaces; the passkeys are dropped at once. Both clients
// put all trackers into that link, also while the torrent is stopped.
type Trackers string

// UnmarshalJSON implements json.Unmarshaler.
func (t *Trackers) UnmarshalJSON(b []byte) error {
	var link string
	if err := json.Unmarshal(b, &link); err != nil {
		return err
	}
	var hosts []string
	for part := range strings.SplitSeq(link, "&") {
		if escaped, is := strings.CutPrefix(part, "tr="); is {
			announce, _ := url.QueryUnescape(escaped) // a malformed one has no host
			hosts = archive.AddTracker(hosts, announce)
		}
	}
	*t = Trackers(strings.Join(hosts, " "))
	return nil
}

// Hosts is nil for a torrent without trackers.
func (t Trackers) Hosts() []string {
	if t == "" {
		return nil
	}
	return strings.Fields(string(t))
}
