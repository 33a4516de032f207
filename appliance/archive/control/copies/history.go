package copies

import (
	"path"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// Mirror is the stored history of a folder's copy.
type Mirror struct {
	folder.History

	Copy, Source Location

	revision int64 // 0: it is not stored
}

// FolderPath is where a resource lies: its root, its directory and its name.
func FolderPath(s *pb.ResourceSummary) string {
	return path.Join(s.GetContentRootId(), s.GetRelativeDir(), inventory.NameOf(s))
}

// LoadMirror reads the history of a folder's copy. copyID is "" if nothing is there yet.
func LoadMirror(tx store.Reader, sourceNo int64, of *pb.ResourceSummary, at Location, copyID string) (*Mirror, error) {
	m := &Mirror{Copy: at, Source: Location{sourceNo, FolderPath(of)}}
	err := selectMirror(tx, m)
	if err != nil {
		return nil, err
	}
	source := place{sourceNo, of.GetResource().GetResourceId()}
	evictions, err := selectEvictionsFrom(tx, source)
	if err != nil {
		return nil, err
	}
	files, err := filesOfEvictions(tx, evictions)
	m.Evicted, m.Restored = files.Away, files.Restored
	if err != nil || m.revision > 0 || copyID == "" {
		return m, err
	}
	if recorded, err := selectAnyMirror(tx, at, sourceNo); err != nil || recorded { // the copy may have files of a folder in another root
		return m, err
	}
	// Jobs of earlier versions recorded no paths, and mirrored the whole folder unless they evicted files to it.
	made, unlistedEviction, err := selectEarlierJobs(tx, source, place{at.DaemonNo, copyID})
	m.Adopted, m.MirrorsAll = made, made && !unlistedEviction
	return m, err
}

// HistoryOfCopy is nil unless it tells which files of a copy have come from its source. After an eviction it does not, since users
// may rearrange evicted files.
func HistoryOfCopy(tx store.Reader, at Location) (*folder.History, error) {
	claims, err := ClaimsTo(tx, at)
	if err != nil || len(claims) != 1 {
		return nil, err
	}
	c := claims[0]
	of := c.Source.Summary()
	of.Resource.ResourceId = c.Source.ResourceID()
	m, err := LoadMirror(tx, c.Source.DaemonNo, of, c.Copy, "")
	if err != nil || len(m.Evicted)+len(m.Restored) > 0 {
		return nil, err
	}
	return &m.History, nil
}

// Store writes the history, and reports false if somebody else has since it was read.
func (m *Mirror) Store(tx *store.Tx) (stored bool, err error) {
	return putMirror(tx, m)
}

// evictedPerPart bounds a row, and so a transaction.
const evictedPerPart = 10_000

// EvictedParts cuts what an eviction releases into the parts that StoreEvicted takes.
func EvictedParts(files []folder.File) [][]folder.File {
	return slices.Collect(slices.Chunk(files, evictedPerPart))
}
