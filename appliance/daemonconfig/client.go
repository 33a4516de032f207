package daemonconfig

import (
	"errors"
	"fmt"
	"net/url"
	"path"
)

// CheckClientURL tells what is wrong with the address of a torrent client. It never repeats it: it may hold a password.
func CheckClientURL(text string) error {
	switch u, err := url.Parse(text); {
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return errors.New("must be the http:// or https:// URL of the client's web interface, such as http://127.0.0.1:8080")
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return errors.New("must not hold a user, a password, a query or a fragment: the password belongs into a file")
	}
	return nil
}

// client checks that [backend] has the keys of its kind, and no others.
func (v *validator) client(b *Backend) {
	unwanted := func(key string, set bool, kind string) {
		if set {
			v.add("backend."+key, "is only for the kind %s", kind)
		}
	}
	if b.Kind == Directory {
		const clients = QBittorrent + " or " + Transmission
		unwanted("url", b.URL != "", clients)
		unwanted("user", b.User != "", clients)
		unwanted("password_file", b.PasswordFile != "", clients)
		unwanted("api_key_file", b.APIKeyFile != "", QBittorrent)
		unwanted("torrents_dir", b.TorrentsDir != "", clients)
		unwanted("path", len(b.Paths) > 0, clients)
	}
	if !b.IsClient() {
		return
	}
	unwanted("metainfo_dir", b.MetainfoDir != "", Directory)
	unwanted("library_dir", b.LibraryDir != "", Directory)
	unwanted("api_key_file", b.APIKeyFile != "" && b.Kind != QBittorrent, QBittorrent)
	if err := CheckClientURL(b.URL); err != nil {
		v.add("backend.url", "%s", err)
	}
	switch {
	case b.APIKeyFile != "" && b.User+b.PasswordFile != "":
		v.add("backend.api_key_file", "replaces user and password_file: set one or the other")
	case b.User != "" && b.PasswordFile == "":
		v.add("backend.password_file", "must be set with backend.user: the file that holds the password")
	case b.User == "" && b.PasswordFile != "":
		v.add("backend.user", "must be set with backend.password_file")
	}
	clients, locals := map[string]bool{}, map[string]bool{}
	for i, p := range b.Paths {
		at := fmt.Sprintf("backend.path %d", i+1)
		switch {
		case !path.IsAbs(p.Client):
			v.add(at, "client must be an absolute path as the client names it, got %q", p.Client)
		case clients[path.Clean(p.Client)], p.Local != "" && locals[path.Clean(p.Local)]:
			v.add(at, "maps a directory that another entry maps")
		}
		v.require(at+" local", p.Local, "must be set: where this machine sees the directory")
		clients[path.Clean(p.Client)], locals[path.Clean(p.Local)] = true, true
	}
}

// renderClient writes the keys of a torrent client.
func renderClient(line func(string, ...any), b *Backend) {
	line("# Web interface of a torrent client, and who signs in there. The password is in a file of mode 0600; qBittorrent from 5.2 on")
	line("# accepts a file with an API key instead.")
	line("url = %q", b.URL)
	line("user = %q", b.User)
	line("password_file = %q", b.PasswordFile)
	line("api_key_file = %q", b.APIKeyFile)
	line("# Where this machine sees Transmission's folder torrents, or BT_backup of qBittorrent 4.4; empty: where the client says.")
	line("torrents_dir = %q", b.TorrentsDir)
}

// renderPaths writes the path map, which must come after the other keys of its section.
func renderPaths(line func(string, ...any), b *Backend) {
	line("")
	line("# A directory that a torrent client in a container knows by another path than this machine.")
	if len(b.Paths) == 0 {
		line("# [[backend.path]]")
		line("# client = \"/downloads\"")
		line("# local = \"/srv/torrents\"")
	}
	for _, p := range b.Paths {
		line("[[backend.path]]")
		line("client = %q", p.Client)
		line("local = %q", p.Local)
	}
}
