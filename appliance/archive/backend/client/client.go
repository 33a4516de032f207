// Package client is the backend over a torrent client. What differs between qBittorrent and Transmission is behind Driver.
//
// # Whose word counts
//
// A client's "100 %" is never evidence: both say it of wrong bytes. A torrent is handed over as complete, and started, only
// after this package or VERIFY has read it. Where nothing has been read yet, a tree gives the client's word, cut down to what
// is on disk, so that a preview need not wait and the source is read once; whatever was read overrules it.
//
// # What a client is never let do
//
// It is never told to move or delete content, and gets no torrent with an incomplete folder or automatic management. It checks
// only content that is proven, for a check renames or moves what it finds incomplete. It starts only what both hold complete.
//
// # What is written
//
// Below .archive-control/client of a content root: a note while a torrent is being added or held still, and the torrent file
// where the client cannot give it back. In a job's trash: all that RestoreEntry needs. And for a moment, once for each mapped
// directory, a probe that the client must find.
package client

import (
	"context"
	"encoding/hex"
	"strings"
	"sync"
	"sync/atomic"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/content"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/verify"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
)

// Root is a content root.
type Root = disk.Root

// Options say what a backend works on. The driver and the directories stay the caller's.
type Options struct {
	Driver Driver
	Roots  []Root
	// Paths map the client's paths to this machine's. What none covers is the same on both sides.
	Paths []Mapping
	// TorrentsDir is where the client's folder of torrent files is on this machine; "": where the client says, mapped.
	TorrentsDir string
	Cache       hashcache.Cache // nil: one in memory
	Clock       clock.Clock     // nil: the system's
	// Verify limits reading: only BytesPerSecond is used.
	Verify verify.Options
}

// Backend implements backend.Backend. It is safe for concurrent use.
type Backend struct {
	o        Options
	prover   content.Prover
	changing disk.KeyLock // by resource
	reading  disk.KeyLock // by resource
	probing  disk.KeyLock // by the client's directory
	listing  disk.KeyLock // has one key
	memory   memory
	files    fileIndex
	latest   atomic.Pointer[[]Torrent] // list of all torrents; never changed

	mu      sync.Mutex
	about   *About               // as last told
	proven  map[string]bool      // the client's directories in which it found a file of ours
	stopped map[string]bool      // resources that ran before Quiesce, should the disk have no room for a note
	edges   map[string]edgeProof // by resource
}

var _ backend.Backend = (*Backend)(nil)

// New makes a backend. It does not talk to the client yet.
func New(o Options) (*Backend, error) {
	if o.Driver == nil {
		return nil, fault.Field("driver", "is required")
	}
	if err := disk.CheckRoots(o.Roots); err != nil {
		return nil, err
	}
	var err error
	if o.Paths, err = cleanPaths(o.Paths); err != nil {
		return nil, err
	}
	if o.Cache == nil {
		o.Cache = hashcache.NewMemory()
	}
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	o.Verify = verify.Options{BytesPerSecond: o.Verify.BytesPerSecond, Clock: o.Clock}
	return &Backend{o: o, prover: content.Prover{Cache: o.Cache, Options: o.Verify},
		proven: map[string]bool{}, stopped: map[string]bool{}, edges: map[string]edgeProof{}}, nil
}

// Describe implements backend.Backend.
func (b *Backend) Describe(ctx context.Context) (backend.Description, error) {
	if err := disk.VerifyRoots(b.o.Roots); err != nil {
		return backend.Description{}, err
	}
	a, err := b.ask(ctx)
	if err != nil {
		return backend.Description{}, err
	}
	d := a.Description
	d.Client, d.AsideDir = true, a.UnwantedDir
	d.Capabilities = []string{archive.CapAddVerified, archive.CapExportMetainfo}
	if !d.NoV2Only {
		d.Capabilities = append(d.Capabilities, archive.CapV2)
	}
	d.Capabilities = append(d.Capabilities, archive.CapVerifyPieces)
	return d, nil
}

// ask has the client tell about itself.
func (b *Backend) ask(ctx context.Context) (*About, error) {
	a, err := b.o.Driver.About(ctx)
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.about = &a
	return &a, nil
}

// told is ask where the last answer will do.
func (b *Backend) told(ctx context.Context) (*About, error) {
	b.mu.Lock()
	a := b.about
	b.mu.Unlock()
	if a != nil {
		return a, nil
	}
	return b.ask(ctx)
}

// id is the resource ID, which is the same in every backend.
func (t *Torrent) id() string { return disk.TorrentID(t.V1, t.V2) }

// hashOf is the infohash in a resource ID; ok is false for what is no ID of this backend.
func hashOf(id string) (hash string, ok bool) {
	hash, ok = strings.CutPrefix(id, "torrent:")
	_, err := hex.DecodeString(hash)
	return hash, ok && err == nil && (len(hash) == 40 || len(hash) == 64)
}

// find asks the client for a resource.
func (b *Backend) find(ctx context.Context, id string) (Torrent, error) {
	list, err := b.byID(ctx, []string{id})
	if err != nil {
		return Torrent{}, err
	}
	for _, t := range list {
		if t.id() == id {
			return t, nil
		}
	}
	return Torrent{}, notFound(id)
}

// holding asks the client for a torrent by both of its hashes.
func (b *Backend) holding(ctx context.Context, m *torrent.Metainfo) (Torrent, bool, error) {
	list, err := b.o.Driver.Get(ctx, handlesOf(m.V1Hex(), m.V2Hex())...)
	for _, t := range list {
		if t.is(m) {
			b.memory.met(t)
			return t, true, err
		}
	}
	return Torrent{}, false, err
}

func (t *Torrent) is(m *torrent.Metainfo) bool {
	return m.HasV1 && t.V1 == m.V1Hex() || m.HasV2 && t.V2 == m.V2Hex()
}

// state is the backend state; complete tells that nothing known here speaks against the client.
func (t *Torrent) state(complete bool) archivepb.BackendState {
	switch {
	case t.Activity == Checking:
		return archivepb.BackendState_BACKEND_STATE_CHECKING
	case t.Activity == Moving:
		return archivepb.BackendState_BACKEND_STATE_MOVING
	case t.Activity == Broken:
		return archivepb.BackendState_BACKEND_STATE_ERROR
	case t.Activity == Running && t.Complete:
		return archivepb.BackendState_BACKEND_STATE_SEEDING
	case t.Activity == Running:
		return archivepb.BackendState_BACKEND_STATE_DOWNLOADING
	case t.Complete && complete:
		return archivepb.BackendState_BACKEND_STATE_STOPPED_COMPLETE
	}
	return archivepb.BackendState_BACKEND_STATE_STOPPED_INCOMPLETE
}

func notFound(id string) error {
	return backend.Fail("NOT_FOUND", "there is no resource %q", shown(id)).With("resource_id", shown(id))
}

func isNotFound(err error) bool {
	return backend.CodeOf(err) == archivepb.ErrorCode_ERROR_CODE_NOT_FOUND
}

func shown(s string) string { return archive.Clip(s, 300) }
