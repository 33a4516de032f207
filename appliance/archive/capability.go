package archive

import (
	"slices"

	pb "signalbox/appliance/archive/archivepb"
)

// Capabilities gate what depends on a daemon's backend, platform or configuration (archive 2.4), never on its version. A name that
// is not announced is never assumed.
const (
	CapRouteSharedDirectory = "route.shared_directory"
	CapRouteRsyncSSH        = "route.rsync_ssh"
	CapRouteSyncthing       = "route.syncthing"
	CapRouteDirect          = "route.direct"
	CapRouteRelayed         = "route.relayed"
	CapRouteAutomatic       = "route.automatic"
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
	CapStartsWhole          = "backend.starts_whole" // a torrent is started only with all its files
	CapFolders              = "content.folders"      // content without a torrent, and purges that are proven file by file
	CapDestination          = "content.destination"  // content roots are created on request
	CapSplitPool            = "content.split_pool"   // a content root is a pool that refuses links between its disks
)

var capabilities = []string{CapRouteSharedDirectory, CapRouteRsyncSSH, CapRouteSyncthing, CapRouteDirect, CapRouteRelayed, CapRouteAutomatic,
	CapRouteProvisioning, CapSparse, CapReflink, CapHardlink, CapPartfileCopy, CapPartfileExplode, CapV2, CapPaddingSynthesis, CapEviction,
	CapRestore, CapExportMetainfo, CapAddVerified, CapVerifyPieces, CapStartsWhole, CapFolders, CapDestination, CapSplitPool}

// ExtendSelection, among the required capabilities of a job, marks a transfer that adds files to the selection of a torrent that
// the target has.
const ExtendSelection = "content.extend_selection"

// Bare marks a job of an earlier release that requests no file.
const Bare = "content.bare"

// ExtendsSelection reports such a transfer.
func ExtendsSelection(def *pb.JobDefinition) bool {
	return def.GetTree().GetRefresh() != nil && slices.Contains(def.GetRequiredCapabilities(), ExtendSelection)
}

// EveryDaemonHas reports a required capability that no daemon announces. Stored job definitions have these names, and their digests
// forbid removing them.
func EveryDaemonHas(required string) bool {
	return slices.Contains([]string{ExtendSelection, Bare, "content.tree", "content.groups", "content.scrub", "content.attributes",
		"content.undo_refresh", "content.repair_in_place"}, required)
}

// ConsentDetail is the detail of an error that names the consent which would lift it.
const ConsentDetail = "consent"

// EarliestClock is 2000-01-01 in Unix seconds. No clock may tell an earlier time.
const EarliestClock = 946_684_800

// Capabilities returns every capability that this version knows: a new slice.
func Capabilities() []string { return slices.Clone(capabilities) }

// RouteCapability returns the capability that gates routes of the kind, "" for an unknown one.
func RouteCapability(kind pb.RouteKind) string {
	if word := Word(kind); word != "" {
		return "route." + word
	}
	return ""
}
