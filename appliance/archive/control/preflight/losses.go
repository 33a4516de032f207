package preflight

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/term"
)

// tally gathers entries under what is to be said of them.
type tally []remark

type remark struct {
	code  string
	text  string
	count int
	paths []string // the first ones
}

func (t *tally) add(s *File, code, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	i := slices.IndexFunc(*t, func(r remark) bool { return r.text == text })
	if i < 0 {
		i, *t = len(*t), append(*t, remark{code: code, text: text})
	}
	r := &(*t)[i]
	if r.count++; r.count <= 5 {
		r.paths = append(r.paths, s.Path)
	}
}

// losses tells where the result of a job will differ from its source.
func losses(f *Facts) (out term.Sentences) {
	if first, text := f.omissions(); first != nil {
		out.Addf(term.CodeLeftOut, "%s will be left out and will stay at daemon %s: %s", entryCount(len(f.leftOut)), f.Source.Name, text)
	}
	var t tally
	present, linked, inodes := f.present(), f.linked(), pairing{}
	for s := range f.SourceTree.entries {
		switch _, omitted := f.leftOut[s.Index]; {
		case omitted:
		case f.ignores(s):
			t.add(s, "ignored", "what is ignored stays at daemon %s", f.Source.Name)
		case s.Kind == kindUncarried:
			t.add(s, "not_carried", "what cannot be carried is no part of the job and stays at daemon %s", f.Source.Name)
		case f.Operation == evict && !f.takes(s) && s.Kind != kindPadding && f.SourceTree.plain():
			t.add(s, "not_requested", "what is not requested stays at daemon %s", f.Source.Name)
		case f.Operation != transfer || !f.takes(s):
		case !f.Refresh && f.compared != nil && f.compared.has(s):
			t.addPresent(f, s, inodes)
		case f.Refresh || !present.Contains(s.Index):
			t.addLosses(f, s, linked.Contains(s.Index))
		}
	}
	t.addUnkept(f)
	for _, s := range f.losingXattrs() {
		t.add(s, "xattrs_lost", "the ACLs or extended attributes at daemon %s are lost with the eviction", f.Source.Name)
	}
	for d := range f.SourceTree.directories {
		if c := f.compared; c != nil && f.Refresh && f.takes(d) && c.change(f, d) == Attributes && !f.mayChange(c.at.get(d.Path)) {
			t.add(d, "directory_not_owned", "daemon %s may not set mode and time of another user's directories, so they keep theirs", f.Target.Name)
		}
	}
	for _, r := range t {
		out.Addf(r.code, "%s (%s): %s", r.text, entryCount(r.count), some(r.paths, r.count))
	}
	switch e := f.Eviction; {
	case e == nil:
	case e.Active && !f.delta().Empty():
		out.Addf("blocks_purge", "job %s rests on the copy at daemon %s as it is now: once files are added, it will not empty its trash "+
			"and will wait for a person", e.Job, f.Target.Name)
	case !f.compared.retired.Empty():
		out.Addf("retires_moved_files", "job %s has moved files to this copy, so what is gone or changed may exist nowhere else; it stays in the "+
			"trash of daemon %s. To only add files, use a transfer instead of a refresh", e.Job, f.Target.Name)
	}
	return out
}

// pairing has for each inode of the source, and of the copy, the first one on the other side that shares a name with it.
type pairing map[sidedInode]uint64

type sidedInode struct {
	ofCopy bool
	inode  uint64
}

// pair notes a name on both sides, and reports whether its hard links agree with those of the names before it.
func (p pairing) pair(s, t *File) bool {
	if s.LinkGroup == 0 && t.LinkGroup == 0 {
		return true
	}
	from, to := sidedInode{false, s.inode()}, sidedInode{true, t.inode()}
	p[from], p[to] = cmp.Or(p[from], to.inode), cmp.Or(p[to], from.inode)
	return p[from] == to.inode && p[to] == from.inode
}

// addPresent notes in what an entry differs that a transfer finds at the target and leaves as it is.
func (t *tally) addPresent(f *Facts, s *File, inodes pairing) {
	there, code, text := *f.compared.at.get(s.Path), "file_attributes_kept", "files that are there already keep their own mode, owner and time until a refresh"
	if s.Kind == kindDirectory {
		there.Mtime, code, text = 0, "directory_attributes_kept", "directories that are there already keep their own mode and owner until a refresh"
	}
	if f.attributesDiffer(s, &there) {
		t.add(s, code, "%s", text)
	}
	if !inodes.pair(s, &there) && f.profile().GetSupportsHardlink() {
		t.add(s, "hard_links_kept", "files that are there already have other hard links than at the source until a refresh")
	}
}

// addUnkept notes what an eviction gives up beside the bytes, which alone it compares.
func (t *tally) addUnkept(f *Facts) {
	if f.Operation != evict || !f.byDigest() || !f.TargetTree.plain() {
		return
	}
	const rounding = int64(2 * time.Second / time.Microsecond) // of FAT
	at, inodes := f.TargetTree.byPath(), pairing{}
	for s := range f.taken {
		there := at.get(s.Path)
		if there == nil {
			continue
		}
		if s.Ownership != there.Ownership || s.Kind != kindDirectory && max(s.Mtime-there.Mtime, there.Mtime-s.Mtime) > rounding {
			t.add(s, "attributes_lost", "the copy has another mode, owner or time, and that of daemon %s is lost", f.Source.Name)
		}
		if !inodes.pair(s, there) {
			t.add(s, "hard_links_lost", "the copy has other hard links, and those of daemon %s are lost", f.Source.Name)
		}
	}
}

// addLosses notes what an entry loses on its way to the target.
func (t *tally) addLosses(f *Facts, s *File, linked bool) {
	target, p := f.Target.Name, f.contentRoot().GetPublishing()
	if s.extra().LeadsOut {
		t.add(s, "symlinks_lead_out", "symbolic links that lead out of the content are copied as links, without what they lead to")
	}
	if s.extra().HardLinked {
		t.add(s, "symlinks_separated", "symbolic links with several names become separate links of the same text")
	}
	if linked && !f.profile().GetSupportsHardlink() {
		t.add(s, "no_hard_links", "the file system of daemon %s has no hard links, so further names of a file become copies", target)
	}
	if p != nil && !p.GetKeepsModes() {
		t.add(s, "no_modes", "the file system of daemon %s keeps neither modes nor owners", target)
	}
	if f.storable(s) != s.extra().Xattrs {
		t.add(s, "no_xattrs", "daemon %s does not keep ACLs or extended attributes", target)
	}
	t.addFarTime(f, s)
	o, setting := f.published(s)
	if !o.Known {
		return
	}
	was := s.Ownership
	if setting != "" && o.Mode != was.Mode {
		code := "file_mode_set"
		if s.Kind == kindDirectory {
			code = "directory_mode_set"
		}
		t.add(s, code, "%s of daemon %s changes the mode to %04o", setting, target, o.Mode)
	}
	if setting == "" && was.Mode&^o.Mode != 0 {
		t.add(s, "set_id_dropped", "set-ID bits are dropped where owner or group cannot be kept")
	}
	if setting == "" && o.Mode&^was.Mode != 0 {
		t.add(s, "made_readable", "the owner gets the right to read, which daemon %s needs", target)
	}
	if o.UID != was.UID {
		t.add(s, "owner_changed", "daemon %s may not give files to other users, so the owner becomes user %d", target, o.UID)
	}
	switch {
	case o.GID == was.GID:
	case p.GetFixedGroup():
		t.add(s, "group_set", "publish.group of daemon %s changes the group to %d", target, o.GID)
	default:
		t.add(s, "group_changed", "daemon %s may give files only to its own groups, so the group becomes %d", target, o.GID)
	}
}

// addFarTime notes a modification time that the target cannot hold.
func (t *tally) addFarTime(f *Facts, s *File) {
	const text = "daemon %s can keep no modification time %s %s, so the copy gets that one"
	p := f.contentRoot().GetPublishing()
	if first := p.GetFirstMtime(); first != nil && s.Mtime != 0 && s.Mtime < first.AsTime().UnixMicro() {
		t.add(s, "time_too_early", text, f.Target.Name, "before", first.AsTime().Format(time.DateOnly))
	}
	if last := p.GetLastMtime(); last != nil && s.Mtime > last.AsTime().UnixMicro() {
		t.add(s, "time_too_late", text, f.Target.Name, "after", last.AsTime().Format(time.DateOnly))
	}
}
