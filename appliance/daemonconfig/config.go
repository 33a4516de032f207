// Package daemonconfig holds the settings of an archive daemon: one TOML file with what the machine has and may do.
//
// No token or password is ever in it: it names the files that hold them (archive 8.7).
package daemonconfig

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/pelletier/go-toml/v2"

	"signalbox/appliance/config"
	"signalbox/appliance/kit/input"
)

// SocketFile is the socket in the data directory on which a running daemon tells its status.
const SocketFile = "daemon.sock"

// MaxSocketAddress is the longest path that fits into a socket address. Only Linux has a way around it.
const MaxSocketAddress = len(syscall.RawSockaddrUnix{}.Path) - 1

// maxFile bounds a file that is taken for a configuration.
const maxFile = 256 << 10

// Config is the whole configuration of a daemon. Load returns it checked, with every path absolute.
type Config struct {
	// Control is the URL of Archive Control: wss://host/daemon/v2, or ws:// on loopback.
	Control string `toml:"control"`
	// ClientID is this daemon for good, a UUID: it outlives the database.
	ClientID string `toml:"client_id"`
	// Name is shown to people.
	Name string `toml:"name"`
	// Role is source, target or source_and_target.
	Role string `toml:"role"`
	// DataDir holds the daemon's database and its status socket.
	DataDir string `toml:"data_dir"`
	// TokenFile holds the shared token; only its owner may read it.
	TokenFile string `toml:"token_file"`
	// AllowPlain permits ws:// to another machine.
	AllowPlain bool `toml:"allow_plain"`
	// Destination is a directory in which the server may have content roots created, one for each directory that is backed up to it.
	Destination string `toml:"destination"`

	TLS     TLS     `toml:"tls"`
	Listen  Listen  `toml:"listen"`
	Log     Log     `toml:"log"`
	Backend Backend `toml:"backend"`
	Work    Work    `toml:"work"`
	Publish Publish `toml:"publish"`
	Roots   []Root  `toml:"root"`
	Shared  []Share `toml:"shared"`

	SSHKeys []SSHKey `toml:"ssh_key"`

	file string
}

// File is the absolute path that it was loaded from; "" if there is none.
func (c *Config) File() string { return c.file }

// TLS is the [tls] section. Without either key the system's roots decide.
type TLS struct {
	// CAFile is a PEM file with the roots to trust instead of the system's.
	CAFile string `toml:"ca_file"`
	// CertificateSHA256 pins control's certificate: the SHA-256 of its DER form, 64 hex digits.
	CertificateSHA256 string `toml:"certificate_sha256"`
	// ServerName is the name that the certificate must have; empty: the host of Control.
	ServerName string `toml:"server_name"`
}

// Log is the [log] section.
type Log struct {
	Level  config.LogLevel  `toml:"level"`
	Format config.LogFormat `toml:"format"`
}

// Backend is the [backend] section: who holds the content.
type Backend struct {
	// Kind is Directory, QBittorrent or Transmission.
	Kind string `toml:"kind"`
	// URL is the web interface of a torrent client. It and the keys up to Paths are for clients, the others for a directory.
	URL  string `toml:"url"`
	User string `toml:"user"`
	// PasswordFile and APIKeyFile hold the client's secret; only their owner may read them.
	PasswordFile string `toml:"password_file"`
	APIKeyFile   string `toml:"api_key_file"`
	// TorrentsDir is where this machine sees the torrent files of a client that does not hand them out; empty: where the client
	// says, mapped.
	TorrentsDir string `toml:"torrents_dir"`
	// Paths map the client's directories to this machine's. What none covers has the same path on both sides.
	Paths []PathMap `toml:"path"`
	// MetainfoDir holds *.torrent files that describe content below the content roots; may be empty.
	MetainfoDir string `toml:"metainfo_dir"`
	// LibraryDir takes the torrent file of content that COMMIT activates; may be empty. Whoever watches it starts it whole:
	// content with unselected files is not put there.
	LibraryDir string `toml:"library_dir"`
	// LibraryMode are the octal permission bits of torrent files there. They may hold private announce keys.
	LibraryMode string `toml:"library_mode"`
	// SearchDepth is how many directories deep below a content root the content of torrents is looked for; 0: only in the
	// root itself.
	SearchDepth int `toml:"search_depth"`
	// CheckOpenFiles also looks whether a process has the content open for writing before it is staged.
	CheckOpenFiles bool `toml:"check_open_files"`
	// QuietTime is how far apart the two scans are that must be equal before content is staged.
	QuietTime config.Duration `toml:"quiet_time"`
}

// The kinds of backends.
const (
	Directory    = "directory"
	QBittorrent  = "qbittorrent"
	Transmission = "transmission"
)

// IsClient reports whether a torrent client holds the content.
func (b *Backend) IsClient() bool { return b.Kind == QBittorrent || b.Kind == Transmission }

// PathMap is a [[backend.path]]: one directory as a client in a container names it, and as this machine does.
type PathMap struct {
	Client string `toml:"client"`
	Local  string `toml:"local"`
}

// Work is the [work] section: how much the daemon does at a time.
type Work struct {
	// TransfersPerRoot and VerifiesPerRoot bound the steps at work on one root.
	TransfersPerRoot int `toml:"transfers_per_root"`
	VerifiesPerRoot  int `toml:"verifies_per_root"`
	// ReadRate bounds the bytes per second that staging and, for itself, verification read, WriteRate what transfers and
	// publishing copy; without it ReadRate bounds that too. 0 means no bound.
	ReadRate  config.Size `toml:"read_rate"`
	WriteRate config.Size `toml:"write_rate"`
}

// KeepMode as a mode of Publish gives each file or directory the mode that it has at the source.
const KeepMode = "keep"

// Publish is the [publish] section: what published files look like.
type Publish struct {
	// FileMode and DirectoryMode are KeepMode or octal permission bits.
	FileMode      string `toml:"file_mode"`
	DirectoryMode string `toml:"directory_mode"`
	// Group owns published files when set: a name or a number.
	Group string `toml:"group"`
}

// RootKind says what a root is for.
type RootKind string

// The kinds of roots (archive 1).
const (
	Content RootKind = "content"
	Receive RootKind = "receive"
	Outbox  RootKind = "outbox"
)

// Root is a [[root]]: one directory that the daemon may use.
type Root struct {
	// ID is stable: jobs and routes name it.
	ID   string   `toml:"id"`
	Kind RootKind `toml:"kind"`
	Path string   `toml:"path"`
	// Disk names the disks below a content root where the daemon cannot see them. Roots of any daemons share a disk if they
	// have the same name, and do not if they have different ones.
	Disk string `toml:"disk"`
	// StateDir stands for .archive-control of a content root, outside it and on its file system; empty: that lies in the root.
	StateDir string `toml:"state_dir"`
	// Before is a shell command that runs in a content root before each of its backups.
	Before string `toml:"before"`
}

// Share is a [[shared]]: where this machine sees the outbox of another one.
type Share struct {
	// Marker is the name that routes give to the shared outbox.
	Marker string `toml:"marker"`
	Path   string `toml:"path"`
}

// Default returns the settings without those that only the operator knows.
func Default() *Config {
	return &Config{
		Role:    "source_and_target",
		Listen:  Listen{Address: ListenAuto, Advertise: []string{}},
		Log:     Log{Level: config.LevelInfo, Format: config.FormatAuto},
		Backend: Backend{Kind: Directory, LibraryMode: "0600", SearchDepth: 3, QuietTime: config.Duration(5 * time.Second)},
		Work:    Work{TransfersPerRoot: 1, VerifiesPerRoot: 1},
		Publish: Publish{FileMode: KeepMode, DirectoryMode: KeepMode},
	}
}

// Load reads and checks the file. Every problem is collected; the error is then a *config.InvalidError. Relative paths
// are relative to the directory of the file.
func Load(file string) (*Config, error) {
	data, err := input.ReadBytes(file, maxFile)
	if large, ok := errors.AsType[*input.TooLargeError](err); ok {
		return nil, &config.InvalidError{Problems: []config.Problem{{Path: file, Msg: large.Error()}}}
	}
	if err != nil {
		return nil, fmt.Errorf("read the daemon's configuration: %w", err)
	}
	dir, err := filepath.Abs(filepath.Dir(file))
	if err != nil {
		return nil, fmt.Errorf("read the daemon's configuration: %w", err)
	}
	c, err := Parse(data, file, dir)
	if err != nil {
		return nil, err
	}
	c.file = filepath.Join(dir, filepath.Base(file))
	return c, nil
}

// Parse is Load for a text: name stands for the file in messages, dir is what relative paths are relative to.
func Parse(data []byte, name, dir string) (*Config, error) {
	data, err := input.Decode(data)
	if err == nil {
		err = config.CheckTOMLLimits(data)
	}
	if err != nil {
		return nil, &config.InvalidError{Problems: []config.Problem{{Path: name, Msg: err.Error()}}}
	}
	c := Default()
	d := toml.NewDecoder(bytes.NewReader(data)).DisallowUnknownFields()
	problems := durationProblems(data, name)
	if err := d.Decode(c); err == nil {
		problems = append(problems, c.resolve(dir)...)
		problems = append(problems, c.problems()...)
	} else if problems == nil {
		problems = decodeProblems(data, name, err)
	}
	if len(problems) > 0 {
		return nil, &config.InvalidError{Problems: problems}
	}
	return c, nil
}

// durationProblems reads durations as signalbox.toml does: the decoder would take an integer for nanoseconds.
func durationProblems(data []byte, name string) []config.Problem {
	var written struct {
		Backend struct {
			QuietTime any `toml:"quiet_time"`
		} `toml:"backend"`
	}
	if toml.Unmarshal(data, &written) != nil || written.Backend.QuietTime == nil {
		return nil
	}
	if err := new(config.Duration).SetTOML(written.Backend.QuietTime); err != nil {
		const key = "backend.quiet_time"
		origin := config.Origin{Kind: config.FromFile, Name: name, Line: config.KeyLines(data)[key]}
		return []config.Problem{{Path: key, Origin: origin.String(), Msg: err.Error()}}
	}
	return nil
}

// resolve makes the paths absolute, and refuses those that were written for a shell unless they exist as written.
func (c *Config) resolve(dir string) []config.Problem {
	var v validator
	resolve := func(key string, path *string) {
		written := *path
		if written != "" && !filepath.IsAbs(written) {
			*path = filepath.Join(dir, written)
		}
		if odd := input.BarePath(written); odd != nil {
			if _, err := os.Lstat(*path); err != nil {
				v.add(key, "%s, got %q", odd, written)
			}
		}
	}
	resolve("data_dir", &c.DataDir)
	resolve("token_file", &c.TokenFile)
	resolve("destination", &c.Destination)
	resolve("tls.ca_file", &c.TLS.CAFile)
	resolve("backend.password_file", &c.Backend.PasswordFile)
	resolve("backend.api_key_file", &c.Backend.APIKeyFile)
	resolve("backend.torrents_dir", &c.Backend.TorrentsDir)
	for i := range c.Backend.Paths {
		resolve(fmt.Sprintf("backend.path %d local", i+1), &c.Backend.Paths[i].Local)
	}
	resolve("backend.metainfo_dir", &c.Backend.MetainfoDir)
	resolve("backend.library_dir", &c.Backend.LibraryDir)
	for i, r := range c.Roots {
		resolve(fmt.Sprintf("root %d (%s) path", i+1, r.ID), &c.Roots[i].Path)
		resolve(fmt.Sprintf("root %d (%s) state_dir", i+1, r.ID), &c.Roots[i].StateDir)
	}
	for i, s := range c.Shared {
		resolve(fmt.Sprintf("shared %d (%s) path", i+1, s.Marker), &c.Shared[i].Path)
	}
	for i, k := range c.SSHKeys {
		resolve(fmt.Sprintf("ssh_key %d (%s) file", i+1, k.Name), &c.SSHKeys[i].File)
	}
	return v.all
}

// decodeProblems turns what the decoder found into problems with their places.
func decodeProblems(data []byte, name string, err error) []config.Problem {
	if strict, ok := errors.AsType[*toml.StrictMissingError](err); ok {
		var out []config.Problem
		for _, e := range strict.Errors {
			row, _ := e.Position()
			out = append(out, config.Problem{Path: strings.Join(e.Key(), "."), Origin: fmt.Sprintf("%s:%d", name, row), Msg: "is not a known key"})
		}
		return out
	}
	place := name
	if decode, ok := errors.AsType[*toml.DecodeError](err); ok {
		row, col := decode.Position()
		place = fmt.Sprintf("%s:%d:%d", name, row, col)
		if key := strings.Join(decode.Key(), "."); key != "" {
			return []config.Problem{{Path: key, Origin: place, Msg: config.TOMLMistake(data, err)}}
		}
	}
	return []config.Problem{{Path: place, Msg: config.TOMLMistake(data, err)}}
}
