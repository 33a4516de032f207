package layout

import (
	"path"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/wire/frame"
)

// withoutTreePlan reports a job that is known to have none.
func (e Expect) withoutTreePlan() bool { return e.Definition != nil && e.Definition.Tree == nil }

// checkTreeFields refuses what only a job with a tree plan carries, and what only a plain tree has.
func checkTreeFields(m *pb.TransferManifest, exp Expect) error {
	if exp.withoutTreePlan() && len(m.Directories) > 0 {
		return invalid(ManifestFile, "directories: must be empty for a job without a tree plan")
	}
	for i, f := range m.Files {
		switch {
		case exp.withoutTreePlan() && f.Ownership != nil:
			return invalid(ManifestFile, "files[%d].ownership: must not be set for a job without a tree plan", i)
		case strict(m, exp) && f.LinkText != "":
			return invalid(ManifestFile, "files[%d].link_text: must be set only for a plain tree in a job with a tree plan", i)
		}
	}
	return nil
}

// strict reports content whose names and links are held to the rules of torrents.
func strict(m *pb.TransferManifest, exp Expect) bool { return exp.withoutTreePlan() || isTorrent(m) }

func isTorrent(m *pb.TransferManifest) bool {
	id := m.Source.GetResource().GetIdentity()
	return m.Torrent != nil || id.GetInfohashV1()+id.GetInfohashV2() != ""
}

func top(name string) string {
	first, _, _ := strings.Cut(name, "/")
	return first
}

// ContentName is the name under which the content of a manifest stands in its directory.
func ContentName(m *pb.TransferManifest) string {
	switch {
	case len(m.GetFiles()) > 0:
		return top(m.GetFiles()[0].GetPath())
	case len(m.GetDirectories()) > 0:
		return top(m.GetDirectories()[0].GetPath())
	}
	return ""
}

// checkInside keeps a manifest to the content of its job. The target links to the files that it names and sets the attributes of
// its directories, so none may belong to a neighbour at the destination.
func checkInside(m *pb.TransferManifest, exp Expect) error {
	if exp.Definition.GetTree() == nil {
		return nil
	}
	name := ContentName(m)
	if want := m.Source.Resource.GetIdentity().GetDisplayName(); torrent.DisplayName(name) != want {
		return invalid(ManifestFile, "files[0].path: must begin with the name of the job's content, %q", want)
	}
	for i, f := range m.Files {
		if top(f.Path) != name {
			return invalid(ManifestFile, "files[%d].path: must lie in %q", i, name)
		}
	}
	listed := make(map[string]bool, len(m.Directories))
	for i, d := range m.Directories {
		if d.Path != name && !listed[path.Dir(d.Path)] {
			return invalid(ManifestFile, "directories[%d].path: must be %q or lie in a directory listed before it", i, name)
		}
		listed[d.Path] = true
	}
	return nil
}

// checkLinkGroups makes sure that the members of a group describe one file, and that its bytes come from one place: a member
// that is present at the target, or else the payload of the first.
func checkLinkGroups(m *pb.TransferManifest, exp Expect) error {
	requested := indices(m.Requested)
	present, firsts := map[uint32]bool{}, map[uint32]*pb.ManifestFile{}
	for _, f := range m.Files {
		if f.Action == pb.DeltaAction_DELTA_ACTION_PRESENT_AT_TARGET {
			present[f.LinkGroup] = true
		}
	}
	for i, f := range m.Files {
		if f.LinkGroup == 0 {
			continue
		}
		if exp.withoutTreePlan() { // the group is only a remark then
			if f.Kind == pb.FileKind_FILE_KIND_REGULAR && f.Action == pb.DeltaAction_DELTA_ACTION_TRANSFER && f.Payload == "" {
				return invalid(ManifestFile, "files[%d].payload: is required for TRANSFER in a job without a tree plan", i)
			}
			continue
		}
		if firsts[f.LinkGroup] == nil {
			firsts[f.LinkGroup] = f
		}
		switch first := firsts[f.LinkGroup]; {
		case f.Kind != pb.FileKind_FILE_KIND_REGULAR || !requested.Contains(f.Index) || f.Sha256 == "":
			return invalid(ManifestFile, "files[%d].link_group: must be set only for a requested regular file with a digest", i)
		case f.Sha256 != first.Sha256 || f.LogicalBytes != first.LogicalBytes || !frame.Equal(f.Ownership, first.Ownership) ||
			!f.Mtime.AsTime().Equal(first.Mtime.AsTime()):
			return invalid(ManifestFile, "files[%d].link_group: its members must have one digest, size, ownership and time", i)
		case (f.Payload != "") != (f == first && !present[f.LinkGroup]):
			return invalid(ManifestFile, "files[%d].payload: must be set for the first file of a link group that the target lacks, and for no other", i)
		}
	}
	return nil
}
