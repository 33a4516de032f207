package valid

import pb "signalbox/appliance/archive/archivepb"

// MaxOriginEvents is the most absences, and the most former names, of one origin.
const MaxOriginEvents = 100

func (c *checker) originList(m *pb.OriginList) {
	each(c, "entries", m.Entries, (*checker).folderOrigin)
	each(c, "roots", m.Roots, (*checker).rootOrigin)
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
