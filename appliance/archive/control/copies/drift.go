package copies

import (
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// DriftOutdated reports a comparison whose source has been listed with other attributes since. It still says which files the copy has.
// One listing causes one comparison at most, because the times of a busy directory never rest.
func (c *Comparison) DriftOutdated(source *pb.ResourceSummary, listedAt time.Time) bool {
	return c.Holds() && !c.Renamed && source.GetAttributesRevision() != c.SourceRevision && !listedAt.Equal(c.SourceListedAt)
}

// drift is what a comparison has found, before it is held against the record of the copy.
type drift struct {
	folder.Drift
	source   string // its folder.AttributeSum; "": nothing was compared
	unseen   bool   // the copy's tree could not be had
	ofBackup bool
}

// findDrift looks only at a copy that no job is due for anyway, and at a source whose lists show changes of attributes.
func findDrift(source, copied *loadedFolder, terms folder.Terms, history *folder.History, d *folder.Difference) drift {
	if source.attributes == "" || !d.Holds() || d.Deleted.Count > 0 || !d.Adopted || d.Renamed {
		return drift{}
	}
	return drift{folder.FindDrift(&source.Listing, &copied.Listing, terms, history), source.AttributeSum(terms.Ignore), copied == source,
		history.IsBackup}
}

// due is the drift that a refresh is to remove.
func (d drift) due(tx *store.Tx, copied place) (none folder.Drift, err error) {
	if !d.Any() && !d.unseen {
		return none, nil
	}
	recorded, err := selectSourceAttributes(tx, copied)
	switch {
	case err != nil || recorded == d.source:
		return none, err
	case recorded == "" && d.Rewrites && !d.ofBackup: // Nothing is known to have changed, so an upgrade or an adoption must not copy files again.
		return none, putSourceAttributes(tx, copied, d.source)
	case recorded != "" && d.unseen:
		d.Entries.Add("", 0)
	}
	return d.Drift, nil
}
