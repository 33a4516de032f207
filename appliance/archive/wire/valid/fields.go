package valid

import (
	"math"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/pathrule"
)

// formats has the format of each field that needs more than that of its type. A name stands for that field of every message, unless
// the table also has it after the name of its message.
var formats = byName([]named[format]{
	// IDs
	{uuid, `backup_id call_id client_id command_id commit_id connection_instance_id correlation_id
		creation_command_id envelope_id event_id fetch_more forget job_id offending_envelope_id open_command_ids
		other_backup_ids parent_job_id query_id restore_id retire_command_ids route_id server_epoch
		server_id settled_command_ids snapshot_id source_client_id state_epoch target_client_id undoes
		update_id`},
	{size(1, MaxResourceID), `resource_id resource_ids released_resource_id group_members outsiders shared_with`},
	{size(1, 128), `root_id unmigrated_root_ids`},
	{size(1, 63), `RootRequest.root_id`},
	{size(0, 128), `BackupRequest.name StoredBackup.name daemon replicated software BackendTraits.version`},
	// Digests, beside the fields whose names end in sha256 or _revision
	{hex(64), `infohash_v2 pieces_root public_key tree_fingerprint`},
	{hex(40), `infohash_v1`},
	{hex(32), `nonce_seen probe_nonce`},
	{hex(16), `acl_digest`},
	{xattrDigests, `xattr_digests`},
	// Paths
	{spelled, `path changed_path renamed_from symlink_target touched_last`},
	{pathBy(pathrule.Check), `relative_dir ManifestArtifact.payload`},
	{pathBy(checkComponent), `beside job_dir`},
	{pathBy(pathrule.CheckLinkText), `link_text`},
	{size(1, pathrule.MaxPath), `BackupScope.paths excludes BackupSource.directory StorageEntry.path`},
	{size(1, 255), `RootRequest.machine RootRequest.directory`},
	// Texts
	{text, `backend_problem before_failure BackupProblem.detail BackupProblem.paths cache_warning ExpiryReport.detail FileUser.name
		GroupMember.name problem scrub_hours UnhashedResource.name warning WayResult.reason words`},
	{size(1, MaxDetailValue), `files_beside links`},
	{size(0, MaxErrorMessage), `ErrorDetail.message`},
	{size(0, 512), `CancelJobCommand.reason carrier_detail display_name`},
	{size(0, 256), `note page_token next_page_token`},
	{size(1, 64), `BackendTraits.kind drives found_state RootDisk.name`},
	{size(1, 8192), `deleting_categories keeping_categories`},
	{size(1, archive.MaxHostBytes), `trackers`},
	{size(32, 512), `token`},
	{both(size(1, 128), printable), `client_name key_ref`},
	{both(size(1, MaxAddressBytes), printable), `addresses`},
	{printable, `device_id folder_id host host_key shared_marker user`},
	{capability, `capabilities required_capabilities`},
	{utcOffset, `utc_offset`},
	{xattrs, `xattrs`},
	// Numbers
	{counter, `last_event_sequence last_sequence lost_files number pinned resulting_revision revision
		ScrubPart.bytes_per_second scrub_rate sequence SnapshotInfo.bytes SnapshotInfo.files
		TakeSnapshot.keep_free_bytes`},
	{mode, `Ownership.mode directory_mode file_mode`},
	{amount, `SeedingFacts.ratio ShareLimit.value`},
	{within(0, math.MaxUint16), `port ScrubPart.from ScrubPart.to`},
	{within(0, 100), `change_limit`},
	{within(1, 2), `meta_version`},
	{within(1, 10_000), `page_size`},
	{within(ManifestFormat, ManifestFormat), `ReadyMarker.format TransferManifest.format`},
	{within(MinActiveCursors, MaxActiveCursors), `max_active_cursors`},
	{within(MinChunkEntries, MaxChunkEntries), `max_chunk_entries`},
	{within(MinEnvelopeBytes, MaxEnvelopeBytes), `max_envelope_bytes`},
	{within(MinOutboundBytes, MaxOutboundBytes), `max_outbound_bytes`},
	{within(MinOutboundEnvelopes, MaxOutboundEnvelopes), `max_outbound_envelopes`},
	// Times, beside those of clocks and durations of up to a day
	{fileTime, `added_at as_of first_mtime last_mtime mtime removed_times BackupQuery.since taken_at SnapshotFile.until`},
	{duration(1, day), `command_retry heartbeat_interval offline_threshold reconnect_cap reconnect_initial
		registration_deadline stable_reset`},
	{duration(0, 90*day), `trash_retention`},
	{duration(0, MaxScrubAge), `scrub_age`},
	{duration(0, 36500*day), `keep_deleted keep_versions`},
})

// longest has the number of elements that a list may have.
var longest = byName([]named[int]{
	{4, `open_command_ids settled_command_ids`},
	{10_000, `forget other_backup_ids`},
	{MaxActiveCursors, `active_jobs control_cursors`},
	{MaxAddresses, `addresses`},
	{MaxCapabilities, `capabilities required_capabilities`},
	{MaxDrives, `drives`},
	{MaxFilesBeside, `files_beside`},
	{MaxFilesPerTree, `ContentTree.files`},
	{MaxFileUsers, `users`},
	{MaxFindings, `findings mends`},
	{MaxGroups, `gids`},
	{MaxLinks, `links`},
	{MaxMarks, `Footprint.marks`},
	{MaxQueryResources, `resource_ids`},
	{MaxReports, `copies roots`},
	{MaxResourceMounts, `mounts`},
	{MaxSearchMarks, `FileSearch.marks Sharing.marks`},
	{MaxUnhashed, `Unhashed.resources`},
	{archive.MaxBusyPaths, `busy`},
	{archive.MaxExpiredTimes, `removed_times`},
	{archive.MaxGroupMembers, `members TargetBaseline.group held_by`},
	{archive.MaxOrigins, `origins`},
	{archive.MaxProblemPaths, `BackupProblem.paths`},
	{archive.MaxTrackers, `trackers`},
	{len(pb.BackupProblemKind_name), `problems`},
	{len(pb.RouteWay_name) - 1, `ProbeResult.ways`},
})

// named is a row of a table: a rule, and the names of the fields that it is for.
type named[T any] struct {
	rule   T
	fields string
}

func byName[T any](rows []named[T]) map[string]T {
	table := map[string]T{}
	for _, row := range rows {
		for name := range strings.FieldsSeq(row.fields) {
			table[name] = row.rule
		}
	}
	return table
}
