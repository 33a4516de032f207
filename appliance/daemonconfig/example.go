package daemonconfig

import (
	"cmp"
	"fmt"
	"strings"
)

// Example are the values that Render fills into a new file.
type Example struct {
	Control, ClientID, Name, Role, DataDir, TokenFile string
	CAFile, CertificateSHA256, ServerName             string
	Destination                                       string
	AllowPlain                                        bool
	Client                                            Backend // without a kind: a directory
	Roots                                             []Root
	Shared                                            []Share
	Listen                                            Listen
	SSHKeys                                           []SSHKey
}

// Render writes a configuration file with every key, its meaning and its default or the given value.
func Render(e Example) []byte {
	d := Default()
	if e.Role == "" {
		e.Role = d.Role
	}
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("# Configuration of a Signalbox archive daemon. Relative paths are relative to this file's directory.")
	line("# Check it with: signalbox daemon check --config FILE")
	line("")
	line("# URL of the server. ws:// is for loopback only, unless allow_plain is true.")
	line("control = %q", e.Control)
	line("allow_plain = %t", e.AllowPlain)
	line("# Permanent ID by which the server knows this daemon. Do not copy it to another machine.")
	line("client_id = %q", e.ClientID)
	line("# Display name of this machine.")
	line("name = %q", e.Name)
	line("# What this machine may be in a job: source, target or source_and_target.")
	line("role = %q", e.Role)
	line("# Directory of the daemon's database. If it is lost, running jobs are held for a user; content is not touched.")
	line("data_dir = %q", e.DataDir)
	line("# File with the token that all daemons share; mode 0600.")
	line("token_file = %q", e.TokenFile)
	line("# Directory that takes backups: the server may have a content root created at MACHINE/DIRECTORY in it for each.")
	if e.Destination == "" {
		line("# destination = \"/mnt/backup\"")
	} else {
		line("destination = %q", e.Destination)
	}
	line("")
	line("[tls]")
	line("# PEM file of roots to trust instead of the system's; empty: the system's.")
	line("ca_file = %q", e.CAFile)
	line("# SHA-256 of the server's certificate, 64 hex digits: only that one is then accepted. Empty: not pinned.")
	line("certificate_sha256 = %q", e.CertificateSHA256)
	line("# Name that the server's certificate must have. Empty: the host of the URL.")
	line("server_name = %q", e.ServerName)
	line("")
	e.Listen.render(line)
	line("[log]")
	line("# trace, debug, info, warn or error; auto, text or json.")
	line("level = %q", string(d.Log.Level))
	line("format = %q", string(d.Log.Format))
	line("")
	line("[backend]")
	line("# What manages the content: directory, qbittorrent or transmission.")
	line("kind = %q", cmp.Or(e.Client.Kind, d.Backend.Kind))
	renderClient(line, &e.Client)
	line("# The keys from here to quiet_time are for the kind directory.")
	line("# Directory of *.torrent files that describe content below the content roots; empty: none.")
	line("metainfo_dir = \"\"")
	line("# Directory that takes the torrent file of content that a job has brought here; empty: none.")
	line("library_dir = \"\"")
	line("# Permission bits of torrent files in library_dir: they may hold private keys. A client of another user needs 0640.")
	line("library_mode = %q", d.Backend.LibraryMode)
	line("# How many directories deep below a content root to search for the content of torrents.")
	line("search_depth = %d", d.Backend.SearchDepth)
	line("# Also check whether a process has content open for writing before it is staged.")
	line("check_open_files = %t", d.Backend.CheckOpenFiles)
	line("# Two scans this far apart must be equal before content is staged.")
	line("quiet_time = %q", d.Backend.QuietTime.String())
	renderPaths(line, &e.Client)
	line("")
	line("[work]")
	line("# Concurrent steps per root.")
	line("transfers_per_root = %d", d.Work.TransfersPerRoot)
	line("verifies_per_root = %d", d.Work.VerifiesPerRoot)
	line("# Bytes per second that staging and verification read; 0: no limit.")
	line("read_rate = %q", d.Work.ReadRate.String())
	line("# Bytes per second that transfers and publishing copy; 0: as read_rate.")
	line("write_rate = %q", d.Work.WriteRate.String())
	line("")
	line("[publish]")
	line("# Modes of published files and directories. keep: as at the source; or octal bits for all, such as 0644 and 0755.")
	line("file_mode = %q", d.Publish.FileMode)
	line("directory_mode = %q", d.Publish.DirectoryMode)
	line("# One group for all of them; empty: as at the source, as far as the daemon may set it.")
	line("group = \"\"")
	line("")
	line("# Directories that the daemon may use. content: final content; receive: where jobs arrive, best on the file system of the")
	line("# content; outbox: where jobs are staged, best on the file system of the content. IDs are stable: jobs and routes name them.")
	for _, r := range e.Roots {
		line("")
		line("[[root]]")
		line("id = %q", r.ID)
		line("kind = %q", string(r.Kind))
		line("path = %q", r.Path)
		if r.Kind == Content {
			line("# A name for its disks where the daemon cannot see them, as below NFS, SMB or FUSE. Copies on differently named disks are apart.")
			line("disk = %q", r.Disk)
			line("# Holds the daemon's files (trash, work areas) outside the root, on the same mount. Empty: .archive-control in the root.")
			line("state_dir = %q", r.StateDir)
			line("# A shell command that runs in the root before each of its backups, such as a database's dump.")
			line("before = %q", r.Before)
		}
	}
	line("")
	line("# Where this machine sees the outbox of another one: a mounted export, or a directory of the same machine.")
	if len(e.Shared) == 0 {
		line("# [[shared]]")
		line("# marker = \"nas-outbox\"")
		line("# path = \"/mnt/nas/outbox\"")
	}
	for _, s := range e.Shared {
		line("[[shared]]")
		line("marker = %q", s.Marker)
		line("path = %q", s.Path)
	}
	renderSSHKeys(line, e.SSHKeys)
	return []byte(b.String())
}
