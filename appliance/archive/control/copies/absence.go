package copies

import (
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
)

// Alert is how grave the absence of a copy is; "" needs nobody.
type Alert string

// The alerts.
const (
	AlertMissing Alert = "missing" // a copy lacks files, or a copy that mattered is gone
	AlertLost    Alert = "lost"    // the last copy is gone
)

// finding is what is known of a copy that is no longer listed intact.
type finding string

// Values of archive_absences.state, and noLoss, for which the row is deleted.
const (
	unconfirmed finding = "unconfirmed" // there is no evidence yet
	unlisted    finding = "unlisted"    // its files are on disk, or cannot be checked
	lacking     finding = "lacking"     // some files are missing or resized
	gone        finding = "gone"
	noLoss      finding = ""
)

// due says when the daemon is to be asked about an absence.
type due int

// Values of archive_absences.due.
const (
	notDue due = iota
	dueNow
	dueLater // its daemon or torrent client is reading or moving it
)

// absence is a row of archive_absences.
type absence struct {
	place
	key      string
	was      *pb.ResourceSummary // when it was last intact
	archived bool
	state    finding
	due      due
	alert    Alert
	since    time.Time
}

// sighting is what a daemon says of the place of an absent copy.
type sighting struct {
	listed  *pb.ResourceSummary // nil: it is not listed
	hashing bool                // it is left out of the list until it is hashed
	trace   *pb.Trace           // nil: the daemon was not asked about the disk
	// asCommitted: it is listed with the files that the last transfer left there.
	asCommitted bool
	// unchecked: evicted files that it had are being looked for.
	unchecked bool
	// lacksEvicted: some are nowhere, and this absence is to report that.
	lacksEvicted bool
	// isCovered: the files that it alone has are evicted ones, which are checked by content.
	isCovered bool
	// scrubbedChanges: its last scrub found files edited or removed, and has recorded a version other than the absent one.
	scrubbedChanges bool
}

// intact reports a resource that has all of its selected files.
func intact(s *pb.ResourceSummary) bool {
	return s.GetContentRootId() != "" && s.GetSelectedBytes() > 0 && s.GetCompletedSelectedBytes() >= s.GetSelectedBytes() &&
		s.GetBackendState() != pb.BackendState_BACKEND_STATE_ERROR && !inFlux(s)
}

// inFlux reports a torrent whose byte counts mean nothing at the moment.
func inFlux(s *pb.ResourceSummary) bool {
	return unhashed(s) || s.GetBackendState() == pb.BackendState_BACKEND_STATE_CHECKING || s.GetBackendState() == pb.BackendState_BACKEND_STATE_MOVING
}

func keyOfSummary(s *pb.ResourceSummary) string { return KeyOf(s.GetResource().GetIdentity()) }

func (a *absence) isTree() bool { return plain(a.was.GetResource().GetIdentity()) }

func (a *absence) relocated(now *pb.ResourceSummary) bool {
	return now.GetContentRootId() != a.was.GetContentRootId() || now.GetRelativeDir() != a.was.GetRelativeDir()
}

// judge decides what an absence is.
func (a *absence) judge(see sighting) (finding, due) {
	state, due := a.judgeCopy(see)
	isSplit := a.was.GetLogicalBytes() < a.was.GetSelectedBytes() // some of its evicted files were found in other folders
	switch {
	case due != notDue:
	case see.unchecked && state != unlisted:
		return a.state, notDue
	case see.lacksEvicted && (state == noLoss || state == gone && isSplit):
		return lacking, notDue
	case see.lacksEvicted && state == unlisted && a.was.GetFootprint() == nil:
		return gone, notDue
	}
	return state, due
}

// judgeCopy takes a copy for gone only when its daemon has checked the disk: a list can lack it for many reasons.
func (a *absence) judgeCopy(see sighting) (finding, due) {
	now := see.listed
	broken := now.GetBackendState() == pb.BackendState_BACKEND_STATE_ERROR
	switch {
	case intact(now) && keyOfSummary(now) == a.key:
		return noLoss, notDue
	case a.was.GetSeeding() != nil && !intact(a.was):
		return a.judgeByClient(now)
	case a.state == gone && a.isTree() && see.hashing: // it may be back
		return gone, dueLater
	case a.state == gone && a.isTree(): // other content may have taken its place
		return gone, notDue
	case see.hashing && !a.archived: // an edit raises no alert, so the next list is soon enough
		return a.state, notDue
	case see.hashing, now != nil && inFlux(now):
		return a.state, dueLater
	case now == nil, broken:
	case outside(now) && now.GetCompletedSelectedBytes() >= now.GetSelectedBytes(): // its old place says nothing about it
		return unlisted, notDue
	case a.isTree() && (now.GetLogicalBytes() > 0 || AllBusy(now)):
		// An edit makes other content of a folder. Only an archived one is expected to keep its files.
		shrunk := now.GetFileCount() < a.was.GetFileCount() || now.GetLogicalBytes() < a.was.GetLogicalBytes()
		if a.archived && shrunk && !see.asCommitted && a.lacksFiles(see) {
			return lacking, notDue
		}
		return noLoss, notDue
	case now.GetCompletedSelectedBytes() == 0 && a.relocated(now): // a client that forgets a location forgets the selection too
	case !a.isTree() && now.GetSelectedBytes() != a.was.GetSelectedBytes(): // somebody has selected other files
		return noLoss, notDue
	case now.GetCompletedSelectedBytes() > 0:
		return lacking, notDue
	}
	return a.judgeByDisk(now, broken, see.trace)
}

// lacksFiles reports that more than litter is gone from a folder that has shrunk. A scrub records the remaining files as read, which
// brings none of the others back.
func (a *absence) lacksFiles(see sighting) bool {
	if state := see.listed.GetReadState(); state != stateAsRead && state != stateTouched {
		return true
	}
	return !see.isCovered && (a.state == lacking || see.scrubbedChanges)
}

// judgeByDisk is for a copy that is not listed, or listed without anything usable.
func (a *absence) judgeByDisk(now *pb.ResourceSummary, broken bool, trace *pb.Trace) (finding, due) {
	footprint := a.was.GetFootprint()
	listsAllFiles := len(footprint.GetMarks()) > 0
	withoutEvidence := lacking
	if now == nil {
		withoutEvidence = unlisted
	} else if broken {
		withoutEvidence = unconfirmed
	}
	switch {
	case trace == nil && a.state == gone && listsAllFiles: // it will be listed when it is back
		return gone, notDue
	case trace == nil && footprint != nil:
		return a.state, dueNow
	case trace.GetUnknown() && a.state == gone:
		return gone, notDue
	case trace == nil, trace.GetUnknown():
		return withoutEvidence, notDue
	case trace.GetMoved():
		return noLoss, notDue
	case trace.GetBytes() == 0:
		return gone, notDue
	case now == nil && listsAllFiles: // its files are now part of another resource
		return noLoss, notDue
	case now == nil && trace.GetBytes() < footprint.GetBytes()/2: // clients leave behind what was not the torrent's
		return gone, notDue
	case now != nil && !a.isTree() && trace.GetBytes() < footprint.GetBytes():
		return lacking, notDue
	}
	return withoutEvidence, notDue
}

// remains is what is left of a piece of content.
type remains struct {
	name      string           // of a listed copy
	intactAt  map[int64]uint64 // by daemon, the bytes of its largest intact copy
	parts     bool             // a listed copy has some of the files
	undecided bool             // a copy that is not listed may still exist
	inClient  map[place]bool   // a torrent client lists it there, with or without its files
}

// alertOf says whom an absence concerns; keep is false for one that concerns nobody any more.
func (r *remains) alertOf(a *absence) (alert Alert, keep bool) {
	replaced := false
	for _, bytes := range r.intactAt {
		replaced = replaced || bytes >= a.was.GetSelectedBytes()
	}
	switch {
	case a.state == lacking:
		return AlertMissing, true
	case a.state != gone:
		return "", true
	case replaced && r.inClient[a.place]: // whoever deletes a torrent on purpose removes it from the client too
		return AlertMissing, true
	// Deleting a source that has a copy is ordinary tidying.
	case replaced && (!a.archived || a.alert == AlertLost || r.intactAt[a.daemonNo] > 0):
		return "", false
	case !a.archived && a.isTree() && a.was.GetFileCount() == 1 && folder.IsTransient(inventory.NameOf(a.was)): // it went before its copy
		return "", false
	case r.undecided && !a.archived && a.alert == "":
		return "", true
	case r.undecided, r.parts:
		return AlertMissing, true
	}
	return AlertLost, true
}
