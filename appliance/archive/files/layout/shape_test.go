package layout_test

import (
	"path"
	"strings"
	"testing"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/wire/frame"
)

func directories(paths ...string) (list []*pb.ManifestDirectory) {
	for _, p := range paths {
		list = append(list, &pb.ManifestDirectory{Path: p, Ownership: &pb.Ownership{Mode: 0o755}})
	}
	return list
}

// plainManifest is that of a plain tree, after a change: files 0 and 5 are one inode, and the link, file 4, leads out.
func plainManifest(change func(*pb.TransferManifest, *pb.JobDefinition)) (*pb.TransferManifest, layout.Expect) {
	m, exp := manifest(), expect()
	d := exp.Definition
	d.Tree, d.Source.Identity = &pb.TreePlan{}, &pb.ResourceIdentity{TreeFingerprint: revision, DisplayName: "t"}
	m.Source.Resource, m.Baseline, m.Torrent, m.Artifacts, m.Directories = d.Source, d.Baseline, nil, nil, directories("t", "t/d")
	first, link, twin := m.Files[0], m.Files[4], m.Files[5]
	link.SymlinkTarget, link.LinkText = "", "/elsewhere"
	first.LinkGroup, twin.LinkGroup, twin.Payload, twin.Sha256, twin.LogicalBytes = 1, 1, "", first.Sha256, first.LogicalBytes
	change(m, d)
	settle(m)
	m.Fingerprints.InfoSha256, m.DefinitionSha256 = "", frame.Digest(d)
	return m, exp
}

func TestShapeOfAManifest(t *testing.T) {
	type M = *pb.TransferManifest
	type D = *pb.JobDefinition
	const clash = "a file where the other needs a directory"
	for name, c := range map[string]struct {
		says   string
		change func(M, D)
	}{
		"as it is": {"", func(M, D) {}},
		"odd name": {"", func(m M, _ D) { m.Files[0].Path = `t/Icon\x0d` }},
		"directories that merge": {"", func(m M, _ D) {
			m.Baseline.FilesystemProfile.CaseSensitive, m.Directories = false, directories("t", "t/D", "t/d")
		}},
		"file below a link":            {clash, func(m M, _ D) { m.Files[5].Path = "t/link/x" }},
		"present file below a link":    {clash, func(m M, _ D) { m.Files[2].Path = "t/link/x" }},
		"directory that is a link":     {clash, func(m M, _ D) { m.Directories[1].Path = "t/link" }},
		"directory below a link":       {clash, func(m M, _ D) { m.Directories[1].Path = "t/link/x" }},
		"link in other letters":        {clash, func(m M, _ D) { m.Baseline.FilesystemProfile.CaseSensitive, m.Directories[1].Path = false, "t/LINK" }},
		"directory above":              {"directories[1].path", func(m M, _ D) { m.Directories[1].Path = "t/.." }},
		"directory of a neighbour":     {"directories[1].path", func(m M, _ D) { m.Directories[1].Path = "u" }},
		"directory twice":              {"directories[1].path", func(m M, _ D) { m.Directories[1].Path = "t" }},
		"directory among the files":    {"files[2].kind", func(m M, _ D) { m.Files[2].Kind = pb.FileKind_FILE_KIND_DIRECTORY }},
		"file of a neighbour":          {"files[2].path", func(m M, _ D) { m.Files[2].Path = "u/a" }},
		"other content":                {"files[0].path", func(_ M, d D) { d.Source.Identity.DisplayName = "u" }},
		"hard link to a link":          {"files[4].link_group", func(m M, _ D) { m.Files[4].LinkGroup = 1 }},
		"hard link to an omitted file": {"files[3].link_group", func(m M, _ D) { m.Files[3].LinkGroup = 1 }},
		"members with two digests":     {"files[5].link_group", func(m M, _ D) { m.Files[5].Sha256 = revision }},
		"members with two modes":       {"files[5].link_group", func(m M, _ D) { m.Files[5].Ownership = &pb.Ownership{Mode: 0o777} }},
		"group without bytes":          {"files[0].payload", func(m M, _ D) { m.Files[0].Payload = "" }},
		"group with two payloads":      {"files[5].payload", func(m M, _ D) { m.Files[5].Payload = layout.PayloadName(5) }},
		"payload for a present group":  {"files[0].payload", func(m M, _ D) { m.Files[2].LinkGroup = 1 }},
		"directories without a plan":   {"directories", func(_ M, d D) { d.Tree = nil }},
		"link text without a plan":     {"files[4].link_text", func(m M, d D) { d.Tree, m.Directories = nil, nil }},
		"link text in a torrent":       {"files[4].link_text", func(_ M, d D) { d.Source.Identity = definition().Source.Identity }},
		"odd name in a torrent": {"backslash", func(m M, _ D) {
			m.Torrent, m.Files[4], m.Files[0].Path = manifest().Torrent, manifest().Files[4], `t/Icon\x0d`
		}},
	} {
		err := layout.ValidateManifest(plainManifest(c.change))
		if (err == nil) != (c.says == "") || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v, want %q", name, err, c.says)
		}
	}
}

// FuzzShape looks for an accepted manifest with a name outside its content, or one that is reached through its link.
func FuzzShape(f *testing.F) {
	f.Add("t/d/a", "t/link", "t/d")
	f.Add("t/link/a", "t/link", "t/link")
	f.Add(`t/\x2e\x2e/a`, `t/\x0d`, `t/\x0D`)
	f.Fuzz(func(t *testing.T, file, link, dir string) {
		if layout.ValidateManifest(plainManifest(func(m *pb.TransferManifest, _ *pb.JobDefinition) {
			m.Files[5].Path, m.Files[4].Path, m.Directories[1].Path = file, link, dir
		})) != nil {
			return
		}
		for _, name := range []string{file, dir} {
			if raw := path.Clean(pathrule.Raw(name)) + "/"; !strings.HasPrefix(raw, "t/") || strings.HasPrefix(raw, pathrule.Raw(link)+"/") {
				t.Fatalf("%q was accepted beside the link %q", name, link)
			}
		}
	})
}
