package archive

import (
	"slices"

	pb "signalbox/appliance/archive/archivepb"
)

// Capabilities that gate optional behaviour (archive 2.4). A name that is not announced is never assumed.
const (
	CapRouteSharedDirectory = "route.shared_directory"
	CapRouteRsyncSSH        = "route.rsync_ssh"
	CapRouteSyncthing       = "route.syncthing"
	CapRouteDirect          = "route.direct"
	CapRouteRelayed         = "route.relayed"
	CapRouteAutomatic       = "route.automatic"
	CapRouteLimits          = "route.limits" // bandwidth and hours of a route are kept
	CapRouteProvisioning    = "route.provisioning"
	CapSparse               = "content.sparse"
	CapReflink              = "content.reflink"
	CapHardlink             = "content.hardlink"
	CapPartfileCopy         = "content.partfile_copy"
	CapPartfileExplode      = "content.partfile_explode"
	CapV2                   = "content.v2"
	CapPaddingSynthesis     = "content.padding_synthesis"
	CapEviction             = "resource.eviction"
	CapRestore              = "resource.restore"
	CapExportMetainfo       = "backend.export_metainfo"
	CapAddVerified          = "backend.add_verified"
	CapVerifyPieces         = "verify.pieces"
	CapAnyDate              = "content.any_date"     // dates of files before EarliestClock
	CapStartsWhole          = "backend.starts_whole" // a torrent is started only with all its files
	CapNotes                = "inventory.notes"      // the fields of the inventory that previews and messages draw on
	CapTree                 = "content.tree"         // directories, links, ownership and odd names of plain trees; refresh
)

// CapTorrentState gates share limits, seeding facts, whether a torrent was stopped, and the traits of a torrent client.
const CapTorrentState = "backend.torrent_state"

var capabilities = []string{CapRouteSharedDirectory, CapRouteRsyncSSH, CapRouteSyncthing, CapRouteProvisioning, CapSparse, CapDisks, CapUndoRefresh,
	CapDestination, CapAccept, CapExtendSelection, CapRouteDirect, CapRouteRelayed, CapRouteAutomatic, CapRouteLimits, CapScrub, CapReadState, CapRepairInPlace,
	CapReflink, CapHardlink, CapPartfileCopy, CapPartfileExplode, CapV2, CapPaddingSynthesis, CapEviction, CapExportMetainfo,
	CapAddVerified, CapVerifyPieces, CapVerifyFromDisk, CapRestore, CapAnyDate, CapStartsWhole, CapNotes, CapTree, CapTorrentState, CapLimitDeletion, CapSourceCheck,
	CapTrace, CapGroups, CapUnhashed, CapBackendProblem, CapRootProblem, CapLimitAction, CapTorrentDetails, CapRestoreWarning,
	CapFolders, CapVersions, CapSplitPool, CapRootMark, CapAttributes, CapRootPath,
	CapBare, CapOrigins, CapTrash, CapClasses, CapScrubVersions, CapPackedFiles, CapWholeDirectory, CapBesideTorrents, CapTimeRange, CapSharing, CapMounts}

// CapMounts gates the mounts below its root that a listed resource lies on.
const CapMounts = "inventory.mounts"

// CapSharing gates the queries by which one daemon finds its torrents that use the files of another.
const CapSharing = "content.sharing"

// CapBesideTorrents gates trees that have other resources below them. An older control's policies would evict those.
const CapBesideTorrents = "content.beside_torrents"

// CapFolders gates jobs on folders that are in use, renames, folders of more than 200,000 files, and purges that are proven file
// by file.
const CapFolders = "content.folders"

// CapVersions gates listing, reading and expiring the old versions that refreshes keep.
const CapVersions = "content.versions"

// CapClasses gates what the bytes of a plain tree's files look like.
const CapClasses = "content.classes"

// CapScrubVersions says that scrubs read the old versions too, and gates what reports say of those.
const CapScrubVersions = "content.scrub_versions"

// CapOrigins gates recording and listing where a daemon's copies came from.
const CapOrigins = "content.origins"

// CapTrash gates moving a whole folder to the trash, for a restore as of a time at which it did not exist.
const CapTrash = "content.trash"

// CapWholeDirectory gates what makes the restore of a whole directory exact: folders as their originals were (AsOriginal), and the
// mode, owner and time of a root.
const CapWholeDirectory = "content.whole_directory"

// CapAttributes says that lists show a change of directories, modes, owners, times or hard links, and that versions have those.
const CapAttributes = "content.attributes"

// CapBare gates links at the top of a root as trees, and transfers of those and of trees without files.
const CapBare = "content.bare"

// CapDestination says that a daemon creates content roots on request, in a directory that its configuration sets aside for them.
const CapDestination = "content.destination"

// CapSplitPool says that a content root is a pool which refuses links between its disks.
const CapSplitPool = "content.split_pool"

// CapScrub gates reports of copies, scrubs and mends.
const CapScrub = "content.scrub"

// CapAccept gates naming suspect files to a daemon, and accepting corrupt files of a plain tree as edits.
const CapAccept = "content.accept"

// CapRepairInPlace gates the hard links of findings, and repairs that reach them.
const CapRepairInPlace = "content.repair_in_place"

// CapExtendSelection gates transfers that add files to the selection of a torrent that the target has.
const CapExtendSelection = "content.extend_selection"

// ExtendsSelection reports such a transfer.
func ExtendsSelection(def *pb.JobDefinition) bool {
	return def.GetTree().GetRefresh() != nil && slices.Contains(def.GetRequiredCapabilities(), CapExtendSelection)
}

// CapVerifyFromDisk says that VERIFY syncs the files and reads them past the cache, and gates what its evidence says of that.
const CapVerifyFromDisk = "verify.from_disk"

// CapSourceCheck says that RELEASE and PURGE prove the source's files to be those that were copied.
const CapSourceCheck = "resource.source_check"

// ConsentDetail is the detail of an error that names the consent which would lift it. AllowUnchecked is the consent to evict a
// source that cannot be checked.
const (
	ConsentDetail  = "consent"
	AllowUnchecked = "allow_unchecked"
)

// CapReadState gates how the files of a resource differ from those that were last read.
const CapReadState = "content.read_state"

// CapPackedFiles gates the binary encoding of the entries of a content tree.
const CapPackedFiles = "inventory.packed_files"

// CapUnhashed gates what a list of resources says of those that it leaves out.
const CapUnhashed = "inventory.unhashed"

// CapRootMark gates the mark of a root in the inventory, which shows a replaced disk even if that is empty.
const CapRootMark = "inventory.root_mark"

// CapRootPath gates the path of a content root in the inventory, by which the server understands absolute paths.
const CapRootPath = "inventory.root_path"

// CapTimeRange gates the range of modification times that a content root holds.
const CapTimeRange = "inventory.time_range"

// CapDisks gates what a content tree says about its root and mounts.
const CapDisks = "content.disks"

// CapUndoRefresh gates jobs that undo refreshes.
const CapUndoRefresh = "content.undo_refresh"

// CapTrace gates footprints and traces, with which a daemon checks on disk whether a resource is gone.
const CapTrace = "inventory.trace"

// CapBackendProblem gates what a heartbeat says of the torrent client.
const CapBackendProblem = "backend.problem"

// CapRootProblem gates that a heartbeat puts that problem down to a content root.
const CapRootProblem = "backend.root_problem"

// CapLimitAction gates the action and the mode of share limits.
const CapLimitAction = "backend.limit_action"

// CapLimitDeletion gates which categories and torrents a client deletes at a share limit.
const CapLimitDeletion = "backend.limit_deletion"

// CapTorrentDetails gates the trackers, privacy and selection of a listed torrent, and whether it is unfinished.
const CapTorrentDetails = "inventory.torrent_details"

// CapRestoreWarning gates the warning in the evidence of RESTORE.
const CapRestoreWarning = "resource.restore_warning"

// EarliestClock is 2000-01-01 in Unix seconds. No clock may tell an earlier time, and for a peer without CapAnyDate no file.
const EarliestClock = 946_684_800

// Capabilities returns every capability that this version knows: a new slice.
func Capabilities() []string { return slices.Clone(capabilities) }

// RouteCapability returns the capability that gates routes of the kind, "" for an unknown one.
func RouteCapability(kind pb.RouteKind) string {
	switch kind {
	case pb.RouteKind_ROUTE_KIND_SHARED_DIRECTORY:
		return CapRouteSharedDirectory
	case pb.RouteKind_ROUTE_KIND_RSYNC_SSH:
		return CapRouteRsyncSSH
	case pb.RouteKind_ROUTE_KIND_SYNCTHING:
		return CapRouteSyncthing
	case pb.RouteKind_ROUTE_KIND_DIRECT:
		return CapRouteDirect
	case pb.RouteKind_ROUTE_KIND_RELAYED:
		return CapRouteRelayed
	case pb.RouteKind_ROUTE_KIND_AUTOMATIC:
		return CapRouteAutomatic
	}
	return ""
}
