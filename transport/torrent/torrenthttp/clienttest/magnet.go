package clienttest

import "net/url"

// magnet is the torrent's magnet link, with a passkey for each tracker.
func (h *held) magnet() string {
	link := "magnet:?xt=urn:btih:" + h.handle + "&dn=" + url.QueryEscape(h.m.Name)
	for _, host := range h.m.Trackers {
		link += "&tr=" + url.QueryEscape("https://"+host+"/0123456789abcdef-passkey/announce")
	}
	return link
}
