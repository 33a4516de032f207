package plain

import (
	"context"
	"crypto/sha256"
	"io/fs"
	"maps"
	"slices"
	"sort"
	"strconv"
	"strings"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/content"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/verify"
)

// resource is one unit of content and where it lies.
type resource struct {
	id      string
	torrent *torrentRef // nil for a tree
	name    string      // top-level name of the content
	root    int         // index of the content root, -1 if the place is not known
	dir     string      // save directory
	sidecar string      // of a tree below the top: its file in the root
	problem error       // why it has no content tree: ambiguous places, or stray
	stray   bool        // a special file at the top of a root, listed only to say that it is no content
	link    bool        // a symbolic link there

	leftOut map[string]bool // of a tree with other resources below it: their places, below the root

}

// top is the path of the content below its root.
func (r *resource) top() string { return r.onDisk(r.name) }

// onDisk is where a path of its tree lies below the root.
func (r *resource) onDisk(treePath string) string { return join(r.dir, treePath) }

// index is the outcome of one scan.
type index struct {
	resources map[string]*resource
	order     []*resource // sorted by ID
}

// place is a directory that may hold a torrent's content.
type place struct {
	root int
	dir  string
}

// scan finds all resources. look is called for each with its snapshot, if it has one; nil: snapshots are only made
// where a place must be judged.
func (b *Backend) scan(ctx context.Context, look func(*resource, *snapshot, error) error) (*index, error) {
	if err := b.verifyRoots(); err != nil {
		return nil, err
	}
	f, err := b.findTorrents(ctx)
	if err != nil {
		return nil, err
	}
	places, tops, strays, err := b.walkRoots(ctx, f)
	if err != nil {
		return nil, err
	}
	ix := &index{resources: map[string]*resource{}}
	occupied := map[place]bool{} // tops of located resources and every directory above them
	below := enclosing{}
	add := func(r *resource, s *snapshot, err error) error {
		ix.resources[r.id] = r
		ix.order = append(ix.order, r)
		below.add(r)
		if r.root >= 0 {
			for p := r.top(); ; p = p[:strings.LastIndexByte(p, '/')] {
				occupied[place{r.root, p}] = true
				if !strings.Contains(p, "/") {
					break
				}
			}
		}
		if look == nil {
			return nil
		}
		if s == nil && err == nil {
			s, err = b.snapshot(ctx, r)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return look(r, s, err)
	}
	for _, id := range slices.Sorted(maps.Keys(f.torrents)) {
		t := f.torrents[id]
		r, s, err := b.locate(ctx, t, places[t.name])
		if err != nil {
			return nil, err
		}
		if err := add(r, s, nil); err != nil {
			return nil, err
		}
	}
	for _, t := range f.trees {
		r := &resource{root: t.root, dir: t.s.RelativeDir, name: t.s.Name, sidecar: t.file}
		st, err := b.o.Roots[t.root].Dir.Lstat(r.top())
		if err != nil && !verify.IsUnreadable(err) {
			continue // the content is gone; its sidecar may stay
		}
		r.id, r.link = idOfTree(b.o.Roots[t.root].ID, r.top(), st), st.Mode&fs.ModeSymlink != 0
		if ix.resources[r.id] != nil || occupied[place{r.root, r.top()}] {
			continue
		}
		if err := add(r, nil, nil); err != nil {
			return nil, err
		}
	}
	for _, p := range tops {
		r := &resource{id: archive.FolderID(b.o.Roots[p.root].ID, p.dir), root: p.root, name: p.dir, leftOut: maps.Clone(below.leftOut(p))}
		if occupied[p] && !r.holdsOthers() {
			continue
		}
		if err := add(r, nil, nil); err != nil {
			return nil, err
		}
	}
	names := map[string]bool{"lost+found": true}
	for _, r := range ix.order {
		names[r.name] = true
	}
	for _, r := range strays {
		// A link is often named as the content that it leads to, and that name must stay unambiguous.
		// The roots of a destination have nothing to do with each other.
		if names[r.name] && !b.o.MayBeEmpty || occupied[place{r.root, r.name}] {
			continue
		}
		if err := add(r, nil, nil); err != nil {
			return nil, err
		}
	}
	// The scan passes over what it cannot read, so the content of a disk that has dropped out meanwhile would count as deleted.
	if err := b.verifyRoots(); err != nil {
		return nil, err
	}
	sort.Slice(ix.order, func(i, j int) bool { return ix.order[i].id < ix.order[j].id })
	b.mu.Lock()
	defer b.mu.Unlock()
	b.index, b.refused = ix, f.refused
	return ix, nil
}

// maxPlaces bounds the places that are judged for one torrent name.
const maxPlaces = 64

// walkRoots finds the places of all torrents' names, and the top-level entries of the roots as places whose dir is the
// entry's name. Those that are neither file nor directory are strays.
func (b *Backend) walkRoots(ctx context.Context, f *found) (places map[string][]place, tops []place, strays []*resource, err error) {
	names := map[string]bool{}
	for _, t := range f.torrents {
		names[t.name] = true
	}
	places = map[string][]place{}
	for i, r := range b.o.Roots {
		var walk func(dir string, depth int) error
		walk = func(dir string, depth int) error {
			var below []string
			err := r.Dir.ReadDir(dir, func(e beneath.Entry) error {
				if dir == "" && (e.Name == controlDir || strings.HasPrefix(e.Name, disk.TempPrefix)) {
					return nil
				}
				switch {
				case dir != "", e.Type == 0 && isPartOfDatabase(r.Dir, e.Name):
				case e.Type == 0 || e.Type.IsDir():
					tops = append(tops, place{i, e.Name})
				default:
					strays = append(strays, b.special(i, e))
				}
				if names[e.Name] && e.Type&fs.ModeSymlink == 0 && len(places[e.Name]) < maxPlaces {
					places[e.Name] = append(places[e.Name], place{i, dir})
				}
				if e.Type.IsDir() && depth < b.o.SearchDepth && len(names) > 0 && pathrule.Check(join(dir, e.Name)) == nil {
					below = append(below, join(dir, e.Name))
				}
				return nil
			})
			if err != nil {
				return err
			}
			sort.Strings(below)
			for _, d := range below {
				if err := ctx.Err(); err != nil {
					return err
				}
				if err := walk(d, depth+1); err != nil && !beneath.IsNotFound(err) && !verify.IsUnreadable(err) {
					return err
				}
			}
			return nil
		}
		if err := walk("", 0); err != nil {
			return nil, nil, nil, err
		}
	}
	sort.Slice(tops, func(i, j int) bool {
		return tops[i].root < tops[j].root || (tops[i].root == tops[j].root && tops[i].dir < tops[j].dir)
	})
	return places, tops, strays, nil
}

// special is the resource of a link or special file. A link is a tree of one entry, unless its name cannot be shown as it is: the
// server tells a link by its name and ID.
func (b *Backend) special(root int, e beneath.Entry) *resource {
	rootID, name := b.o.Roots[root].ID, shown(e.Name)
	r := &resource{id: archive.LinkID(rootID, e.Name), root: root, name: e.Name}
	switch {
	case e.Type&fs.ModeSymlink == 0:
		r.problem = backend.Fail("UNSUPPORTED_FORMAT", "%s at the top of root %s is a socket, fifo or device, which cannot be carried", name, rootID).
			With("path", name)
	case torrent.DisplayName(name) != e.Name:
		r.problem = backend.Fail("PATH_UNSAFE", "%s", archive.LinkProblem(rootID, name)).With("path", name)
	}
	r.stray, r.link = r.problem != nil, r.problem == nil
	return r
}

// fit tells how well a place holds a torrent's content.
type fit uint8

const (
	noFit   fit = iota
	partFit     // some files of the right size, none too large
	fullFit     // all files of the right size
)

func (s *snapshot) fit() fit {
	right, wrong := 0, 0
	for _, f := range s.Files {
		if f.Kind != content.Regular {
			continue
		}
		switch {
		case f.There && f.Stat.Size > f.Logical:
			return noFit
		case f.There && f.Stat.Size == f.Logical:
			right++
		default:
			wrong++
		}
	}
	switch {
	case right == 0:
		return noFit
	case wrong == 0:
		return fullFit
	}
	return partFit
}

// locate finds the place of a torrent's content: its sidecar's, or the only one that fits best.
func (b *Backend) locate(ctx context.Context, t *torrentRef, places []place) (*resource, *snapshot, error) {
	r := &resource{id: t.id, torrent: t, name: t.name, root: -1}
	if side := t.sidecar(); side != nil && side.RootID != "" {
		for i := range b.o.Roots {
			if b.o.Roots[i].ID == side.RootID {
				r.root, r.dir = i, side.RelativeDir
			}
		}
		return r, nil, nil
	}
	var best *snapshot
	bestFit, ties := noFit, []place(nil)
	for _, p := range places {
		at := &resource{id: t.id, torrent: t, name: t.name, root: p.root, dir: p.dir}
		s, err := b.snapshot(ctx, at)
		if err != nil {
			if ctx.Err() != nil {
				return nil, nil, context.Cause(ctx)
			}
			continue // a place that cannot be read holds nothing that could be used
		}
		switch f := s.fit(); {
		case f == noFit || f < bestFit:
		case f > bestFit:
			best, bestFit, ties = s, f, []place{p}
		default:
			ties = append(ties, p)
		}
	}
	if len(ties) > 1 {
		r.problem = b.ambiguous(t, ties)
		return r, nil, nil
	}
	if best != nil {
		return best.res, best, nil
	}
	return r, nil, nil
}

func (b *Backend) ambiguous(t *torrentRef, ties []place) error {
	var names []string
	for _, p := range ties[:min(len(ties), 10)] {
		names = append(names, b.o.Roots[p.root].ID+":"+shown(join(p.dir, t.name)))
	}
	return backend.Fail("RESOURCE_CONFLICT", "the content of %q was found in %d places that match equally well; choose one in the torrent's sidecar",
		shown(t.name), len(ties)).With("places", strings.Join(names, ", "))
}

// ListResources implements backend.Backend.
func (b *Backend) ListResources(ctx context.Context) (*backend.Listing, error) {
	out, fresh := &backend.Listing{Former: map[string]*archivepb.ResourceSummary{}}, map[string]*summary{}
	owners, files := backend.Owners{}, map[string][]backend.FileKey{}
	ix, err := b.scan(ctx, func(r *resource, s *snapshot, err error) error {
		if r.isNoContent(s, err) {
			return nil
		}
		fresh[r.id], err = b.list(ctx, out, r, s, err)
		files[r.id] = s.fileKeys()
		owners.Add(r.id, files[r.id])
		return err
	})
	if err != nil {
		return nil, err
	}
	sort.Slice(out.Resources, func(i, j int) bool {
		return out.Resources[i].GetResource().GetResourceId() < out.Resources[j].GetResource().GetResourceId()
	})
	h := sha256.New()
	for _, m := range out.Resources {
		id := m.GetResource().GetResourceId()
		if len(files[id]) > 0 {
			m.GroupMembers = owners.Members(files[id], id)
		}
		sum := fresh[id]
		for _, part := range []string{id, sum.revision, m.GetContentRevision(), m.GetBackendState().String(), m.GetCategory(),
			strings.Join(m.GetLabels(), "\x00"), m.GetProblem(), sum.shape, backend.StateToken(m),
			sum.former.GetContentRevision(), strconv.FormatBool(m.GetHoldsTorrents())} {
			h.Write(append(content.AppendNumbers(nil, uint64(len(part))), part...))
		}
	}
	b.mu.Lock()
	maps.DeleteFunc(b.memories, func(id string, _ *memory) bool { return ix.resources[id] == nil })
	b.mu.Unlock()
	out.Token = hexSum(h)
	return out, nil
}

// find returns a resource, from the last scan if that knows it.
func (b *Backend) find(ctx context.Context, id string, rescan bool) (*resource, error) {
	b.mu.Lock()
	ix := b.index
	b.mu.Unlock()
	if ix == nil || rescan || ix.resources[id] == nil || ix.resources[id].problem != nil || ix.resources[id].root < 0 {
		var err error
		if ix, err = b.scan(ctx, nil); err != nil {
			return nil, err
		}
	}
	r := ix.resources[id]
	if r == nil {
		return nil, backend.Fail("NOT_FOUND", "there is no resource %q", shown(id)).With("resource_id", shown(id))
	}
	return r, nil
}
