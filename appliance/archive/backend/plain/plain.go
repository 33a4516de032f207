// Package plain is the backend for plain directories: content roots, torrent files that lie beside them, and no
// torrent client (archive 8.2).
//
// # Where torrents come from
//
// Torrent files are read from three places: the metainfo directory and the library directory, if configured, and the
// directory .archive-control/torrents of each content root, where AddStopped puts its own. A file X.torrent may have a
// sidecar X.torrent.json with its place, selection, category, labels and share limits (see Sidecar). Torrent files that are refused
// are named in Listing-independent form by Refused.
//
// # Where content is
//
// A torrent without a place in its sidecar is looked for by name in every directory of the roots down to SearchDepth. A
// place fits if no file there is larger than the torrent says and at least one has the right size; the place where all
// have the right size wins. Two places that fit equally are ambiguous: the resource is listed in state ERROR without a
// place, and its content tree fails with RESOURCE_CONFLICT and names them.
//
// A top-level entry of a root in which no torrent was found is a resource of its own. Its identity is the tree
// fingerprint; it needs the digest of every file, so it is known once ContentTree or Check has read them, and as long as
// the hash cache knows the files. A top-level directory with resources somewhere below is a resource of its other files,
// if it has any.
//
// Only regular files and symbolic links count for the identity. Directories, and what cannot be carried (special files, and
// whatever cannot be read), are listed beside them, so that no single entry keeps a tree from being used.
//
// # What is never done
//
// Symbolic links are not followed. Names beginning with .archive-control at the top of a root are not content. Content is
// only read. What this package writes is: torrent files, sidecars and markers of its own, by the atomic procedure, and
// renames of torrent files into a trash area by RemoveEntry and back by RestoreEntry.
package plain

import (
	"cmp"
	"context"
	"io/fs"
	"sync"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/content"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/verify"
	"signalbox/appliance/kit/clock"
)

// Root is a content root.
type Root = disk.Root

// Options say what a backend works on. The directories stay the caller's, who closes them after the last call.
type Options struct {
	Roots []Root
	// MayBeEmpty allows it to have no roots, as a destination has none before its first backup.
	MayBeEmpty bool
	Metainfo   *beneath.Root // nil: none
	Library    *beneath.Root // nil: Activate only records that a resource is active
	// LibraryMode is the mode of torrent files in the library directory; 0: 0600. They may hold private announce keys.
	LibraryMode uint32
	Cache       hashcache.Cache // nil: one in memory
	Clock       clock.Clock     // nil: the system's
	// QuietTime is the time between the two scans of Quiesce; 0: 5 s.
	QuietTime time.Duration
	// CheckOpenFiles makes Quiesce look into /proc for processes that have a file open for writing. Only processes that
	// this one may inspect are seen.
	CheckOpenFiles bool
	// SearchDepth is how deep below a root the directory may lie that holds a torrent's content; 0: 3. Negative: only
	// the root itself.
	SearchDepth int
	// Verify limits reading: only BytesPerSecond is used.
	Verify verify.Options

	// For tests.
	proven func() // called by Activate between the proof and the effect
}

// Backend implements backend.Backend. It is safe for concurrent use.
type Backend struct {
	o        Options
	prover   content.Prover
	torrents torrentCache
	change   sync.Mutex   // held while files of the backend's own are written or moved
	hashing  disk.KeyLock // by resource: content is hashed by one call at a time

	mu       sync.Mutex
	index    *index             // of the last scan; nil: none yet
	memories map[string]*memory // by resource
	refused  []error
}

const (
	controlDir   = pathrule.ControlDir
	torrentsDir  = controlDir + "/torrents"
	trashDir     = disk.TrashDir
	defaultDepth = 3
	defaultQuiet = 5 * time.Second
)

var (
	_ backend.Backend = (*Backend)(nil)
	_ backend.Folders = (*Backend)(nil)
)

// New makes a backend. It reads nothing yet.
func New(o Options) (*Backend, error) {
	if err := disk.CheckRoots(o.Roots); err != nil && !(o.MayBeEmpty && len(o.Roots) == 0) {
		return nil, err
	}
	if o.Cache == nil {
		o.Cache = hashcache.NewMemory()
	}
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	if o.QuietTime <= 0 {
		o.QuietTime = defaultQuiet
	}
	o.SearchDepth = cmp.Or(o.SearchDepth, defaultDepth)
	o.LibraryMode = cmp.Or(o.LibraryMode, 0o600)
	if o.proven == nil {
		o.proven = func() {}
	}
	o.Verify = verify.Options{BytesPerSecond: o.Verify.BytesPerSecond, Clock: o.Clock}
	return &Backend{o: o, prover: content.Prover{Cache: o.Cache, Options: o.Verify}, memories: map[string]*memory{},
		torrents: torrentCache{byKey: map[hashcache.Key]*torrent.Metainfo{}}}, nil
}

// Describe implements backend.Backend. It fails with UNAVAILABLE when a root is not what it was when it was opened; the description
// holds all the same.
func (b *Backend) Describe(context.Context) (backend.Description, error) {
	return backend.Description{
		Kind:         "directory",
		Version:      "1",
		Capabilities: []string{"backend.export_metainfo", "content.v2", "verify.pieces"},
	}, b.verifyRoots()
}

func (b *Backend) verifyRoots() error {
	if err := disk.VerifyRoots(b.o.Roots); err != nil {
		return err
	}
	for _, d := range []*beneath.Root{b.o.Metainfo, b.o.Library} {
		if d == nil {
			continue
		}
		if err := d.Verify(); err != nil {
			return err
		}
	}
	return nil
}

// Refused returns why torrent files and sidecars were refused in the last scan, at most 100, each by its name.
func (b *Backend) Refused() []error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return append([]error(nil), b.refused...)
}

func (b *Backend) root(id string) (Root, error) { return disk.FindRoot(b.o.Roots, id) }

// torrentID and treeID make resource IDs.
func torrentID(m *torrent.Metainfo) string { return disk.TorrentID(m.V1Hex(), m.V2Hex()) }

func idOfTree(rootID, place string, st beneath.Stat) string {
	if st.Mode&fs.ModeSymlink != 0 {
		return archive.LinkID(rootID, place)
	}
	return archive.FolderID(rootID, place)
}

// join puts a directory and a name together; the directory may be empty.
func join(dir, name string) string {
	if dir == "" {
		return name
	}
	return dir + "/" + name
}
