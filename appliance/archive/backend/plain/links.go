package plain

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"hash"
	"slices"
	"sync"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/versions"
)

// Each folder is copied on its own, so its tree says nothing of the links that tie it to others. They are listed by root.

// rootLinks are those of one full listing.
type rootLinks struct {
	byRoot    map[int][]*archivepb.RootLink // nil: there has been none
	revisions map[string]string             // by resource
}

// treeName is one entry of a plain tree.
type treeName struct {
	res  *resource
	file *diskFile
}

func (n treeName) path() string { return n.res.onDisk(n.file.path) }

// compareFile is zero for two names of one file in one root. A number that was reused between two walks does not pass for that.
func (n treeName) compareFile(other treeName) int {
	a, b := &n.file.stat, &other.file.stat
	return cmp.Or(cmp.Compare(a.Ino, b.Ino), cmp.Compare(a.Dev, b.Dev), cmp.Compare(n.res.root, other.res.root), cmp.Compare(a.Size, b.Size),
		cmp.Compare(a.MtimeNS, b.MtimeNS))
}

// linkFinder collects the candidates during a listing.
type linkFinder struct{ hard, symbolic []treeName }

func (l *linkFinder) add(s *snapshot) {
	if s.m != nil || s.res.root < 0 {
		return
	}
	for _, f := range s.files {
		switch {
		case f.kind == archivepb.FileKind_FILE_KIND_REGULAR && f.stat.Nlink > 1:
			l.hard = append(l.hard, treeName{s.res, f})
		case f.kind == archivepb.FileKind_FILE_KIND_SYMLINK && f.path == s.res.top():
			l.symbolic = append(l.symbolic, treeName{s.res, f})
		}
	}
}

// links lists one more hard link than archive.MaxRootLinks at most, in an order that depends on the paths alone. Symbolic links do not
// count, since the server drops most of them. The revisions cover all links, or it would not ask for the list of a folder beyond the cut.
func (l *linkFinder) links() rootLinks {
	found := rootLinks{byRoot: map[int][]*archivepb.RootLink{}, revisions: map[string]string{}}
	sums := map[string]hash.Hash{}
	hardLinks := map[int]int{} // by root
	add := func(n treeName, link *archivepb.RootLink, resources ...*resource) {
		if link.GetSameAs() != "" {
			hardLinks[n.res.root]++
		}
		if hardLinks[n.res.root] <= archive.MaxRootLinks+1 {
			found.byRoot[n.res.root] = append(found.byRoot[n.res.root], link)
		}
		for _, r := range resources {
			if sums[r.id] == nil {
				sums[r.id] = sha256.New()
			}
			fmt.Fprintf(sums[r.id], "%s\x00%s\x00%s\x00", link.GetPath(), link.GetSameAs(), link.GetLinkText())
		}
	}
	for _, n := range l.symbolic {
		st := n.file.stat
		add(n, &archivepb.RootLink{Path: n.path(), LinkText: n.file.extra().text, Mtime: timestamppb.New(st.Mtime()),
			Ownership: &archivepb.Ownership{Mode: st.UnixMode & 0o7777, Uid: st.UID, Gid: st.GID}}, n.res)
	}
	for _, names := range l.sharedFiles() {
		for _, n := range names[1:] {
			add(n, &archivepb.RootLink{Path: n.path(), SameAs: names[0].path()}, n.res, names[0].res)
		}
	}
	for id, h := range sums {
		found.revisions[id] = hexSum(h)
	}
	return found
}

// sharedFiles are the names of each file that several folders have.
func (l *linkFinder) sharedFiles() (shared [][]treeName) {
	byPath := func(a, b treeName) int { return cmp.Compare(a.path(), b.path()) }
	slices.SortFunc(l.hard, treeName.compareFile)
	for rest := l.hard; len(rest) > 0; {
		first, n := rest[0], 1
		for n < len(rest) && first.compareFile(rest[n]) == 0 {
			n++
		}
		if names := rest[:n]; slices.ContainsFunc(names, func(other treeName) bool { return other.res != first.res }) {
			slices.SortFunc(names, byPath)
			shared = append(shared, names)
		}
		rest = rest[n:]
	}
	slices.SortFunc(shared, func(a, b []treeName) int { return byPath(a[0], b[0]) })
	return shared
}

func (b *Backend) rememberLinks(links rootLinks) rootLinks {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.links = links
	return links
}

// Links implements backend.Versioner.
func (b *Backend) Links(ctx context.Context, rootID string) ([]*archivepb.RootLink, error) {
	i, err := b.verifiedRoot(rootID)
	if err != nil {
		return nil, err
	}
	listed := func() map[int][]*archivepb.RootLink {
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.links.byRoot
	}
	if listed() == nil {
		_, err = b.ListResources(ctx)
	}
	return listed()[i], err
}

// incomingLinks are the parts of one record so far. Control sends one record at a time, and starts over after a failure.
type incomingLinks struct {
	mu    sync.Mutex
	of    string
	links []*archivepb.RootLink
}

// RecordLinks implements backend.Versioner. It writes with the last part.
func (b *Backend) RecordLinks(q *archivepb.LinkRequest) error {
	i, err := b.verifiedRoot(q.GetRootId())
	if err != nil {
		return err
	}
	in := &b.incoming
	in.mu.Lock()
	defer in.mu.Unlock()
	of := fmt.Sprintln(q.GetRootId(), q.GetDaemon(), q.GetSourceRootId(), q.GetAt().AsTime())
	if q.GetOffset() == 0 {
		in.of, in.links = of, nil
	}
	if in.of != of || int(q.GetOffset()) != len(in.links) || len(in.links) > archive.MaxRootLinks+1 {
		return backend.Fail("INVALID_ARGUMENT", "this part of a record of links does not follow the last one")
	}
	in.links = append(in.links, q.GetLinks()...)
	if q.GetMore() {
		return nil
	}
	all := in.links
	in.of, in.links = "", nil
	return versions.RecordLinks(b.o.Roots[i].Dir, q, all)
}

// RecallLinks implements backend.Versioner.
func (b *Backend) RecallLinks(q *archivepb.LinkRequest) ([]*archivepb.RootLink, error) {
	i, err := b.verifiedRoot(q.GetRootId())
	if err != nil {
		return nil, err
	}
	return versions.RecallLinks(b.o.Roots[i].Dir, q)
}
