package valid

import (
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/pathrule"
)

// MaxOriginEvents is the most absences, and the most former names, of one origin.
const MaxOriginEvents = 100

func (c *checker) originList(m *pb.OriginList) {
	each(c, "entries", m.Entries, (*checker).folderOrigin)
	each(c, "roots", m.Roots, (*checker).rootOrigin)
	each(c, "links", m.Links, (*checker).rootLink)
}

func (c *checker) rootLink(m *pb.RootLink) {
	c.spelled("path", m.Path)
	c.fileTime("since", m.Since)
	if m.LinkText == "" {
		c.spelled("same_as", m.SameAs)
		return
	}
	c.must(m.SameAs == "", "same_as", "must be empty for a symbolic link")
	c.must(!strings.Contains(m.Path, "/"), "path", "must be at the top of the root for a symbolic link")
	c.pathRule("link_text", pathrule.CheckLinkText(m.LinkText))
	required(c, "ownership", m.Ownership, (*checker).ownership)
	c.must(m.Mtime != nil, "mtime", "is required")
	c.fileTime("mtime", m.Mtime)
}

func (c *checker) linkRequest(m *pb.LinkRequest) {
	chosen(c, "action", m.Action, pb.LinkAction_name)
	c.size("root_id", m.RootId, 1, 128)
	if m.Action == pb.LinkAction_LINK_ACTION_RECORD || m.Action == pb.LinkAction_LINK_ACTION_RECALL {
		c.size("daemon", m.Daemon, 1, 255)
		c.size("source_root_id", m.SourceRootId, 1, 128)
		c.must(m.At != nil, "at", "is required")
	}
	c.fileTime("at", m.At)
	each(c, "links", m.Links, (*checker).rootLink)
	c.pathOrEmpty("dir", m.Dir)
}

func (c *checker) directoryState(m *pb.DirectoryState) {
	if m.Path != "" {
		c.spelled("path", m.Path)
	}
	required(c, "ownership", m.Ownership, (*checker).ownership)
	c.must(m.Mtime != nil, "mtime", "is required")
	c.fileTime("mtime", m.Mtime)
}

func (c *checker) rootOrigin(m *pb.RootOrigin) {
	c.size("root_id", m.RootId, 1, 128)
	c.size("daemon", m.Daemon, 1, 255)
	c.size("source_root_id", m.SourceRootId, 1, 128)
	c.size("source_root_mark", m.SourceRootMark, 0, 512)
	required(c, "state", m.State, (*checker).directoryState)
}

func (c *checker) directoryRequest(m *pb.DirectoryRequest) {
	c.size("root_id", m.RootId, 1, 128)
	required(c, "state", m.State, (*checker).directoryState)
}

func (c *checker) folderOrigin(m *pb.FolderOrigin) {
	c.size("root_id", m.RootId, 1, 128)
	c.spelled("path", m.Path)
	c.size("daemon", m.Daemon, 1, 255)
	c.size("source_root_id", m.SourceRootId, 1, 128)
	c.size("source_root_path", m.SourceRootPath, 0, 4096)
	c.pathOrEmpty("source_dir", m.SourceDir)
	c.hashOrEmpty("fingerprint", m.Fingerprint)
	c.must(len(m.Absences) <= MaxOriginEvents, "absences", "must have at most "+itoa(MaxOriginEvents)+" elements")
	each(c, "absences", m.Absences, (*checker).sourceAbsence)
	c.must(len(m.FormerNames) <= MaxOriginEvents, "former_names", "must have at most "+itoa(MaxOriginEvents)+" elements")
	each(c, "former_names", m.FormerNames, (*checker).formerName)
	c.size("source_root_mark", m.SourceRootMark, 0, 512)
	optional(c, "source_root", m.SourceRoot, (*checker).directoryState)
	c.fileTime("source_root_since", m.SourceRootSince)
	c.fileTime("held_since", m.HeldSince)
	c.fileTime("missing_since", m.MissingSince)
	c.fileTime("copied_at", m.CopiedAt)
}

func (c *checker) sourceAbsence(m *pb.SourceAbsence) {
	c.must(m.Since != nil, "since", "is required")
	c.fileTime("since", m.Since)
	each(c, "directories", m.Directories, (*checker).directoryState)
	c.fileTime("until", m.Until)
}

func (c *checker) formerName(m *pb.FormerName) {
	c.spelled("name", m.Name)
	c.must(m.Until != nil, "until", "is required")
	c.fileTime("until", m.Until)
}
