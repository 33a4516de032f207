package daemon

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/wire/frame"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/store"
)

// Inventory is the part of a backend that queries are answered from; every backend.Backend is one.
type Inventory interface {
	ListResources(ctx context.Context) (*backend.Listing, error)
	ContentTree(ctx context.Context, resourceID string, o backend.TreeOptions) (*backend.Tree, error)
}

// Doubter is an Inventory whose list repeats what another program says.
type Doubter interface {
	// Doubt replaces those of the resources of which less is on disk than they say. For a routine query, which nobody waits
	// for, it may go by what it has seen lately.
	Doubt(ctx context.Context, list []*pb.ResourceSummary, routine bool) error
}

// Grouper is Steps that can release and link the files which torrents share.
type Grouper interface {
	// Group says who else has the files of a tree; nil if nobody has.
	Group(ctx context.Context, tree *backend.Tree) (*pb.FileGroup, error)
}

// answerQuery starts the answer to an accepted InventoryQuery or RequestJobSnapshot, once on this connection.
func (s *session) answerQuery(c *pb.Command) {
	query, snapshot := c.GetInventoryQuery(), c.GetRequestJobSnapshot()
	if query == nil && snapshot == nil {
		return
	}
	s.mu.Lock()
	again := s.answered[c.GetCommandId()]
	s.answered[c.GetCommandId()] = true
	if query != nil && !again {
		s.queries++
	}
	s.mu.Unlock()
	if again {
		return
	}
	s.group.Go(func() {
		var err error
		if query != nil {
			err = s.answerInventory(c.GetCommandId(), query)
			s.mu.Lock()
			s.queries--
			s.mu.Unlock()
		} else {
			err = s.answerSnapshot(c)
		}
		if err != nil {
			s.end(err)
		}
	})
}

func (s *session) openQueries() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.queries
}

// refused is an answer that ends with an error chunk.
type refused struct{ detail *pb.ErrorDetail }

func (r *refused) Error() string { return detailText(r.detail, nil) }

func refuse(code pb.ErrorCode, format string, args ...any) error {
	return &refused{detail: valid.Detail(code, fmt.Sprintf(format, args...))}
}

// answerInventory streams the answer to one query. The error is that of the connection or the database; what is wrong with
// the query or the backend goes into an error chunk.
func (s *session) answerInventory(command string, q *pb.InventoryQuery) error {
	t := &stream{s: s, query: q, command: command, snapshot: uuid.NewString()}
	for id, p := range s.paged.Range {
		if p.(pagedTree).until < s.d.o.Clock.Elapsed() {
			s.paged.Delete(id)
		}
	}
	err := t.answer(s.ctx)
	if err == nil || s.ctx.Err() != nil {
		return nil
	}
	detail := errorDetail(err)
	if detail.GetCode() != pb.ErrorCode_ERROR_CODE_BUSY { // a preview that waits for content to be read is no trouble
		s.d.tell(Notice{What: WhatInventory, Code: detail.GetCode(), Generation: s.generation, Err: err})
	}
	return t.fail(detail)
}

func errorDetail(err error) *pb.ErrorDetail {
	if r, ok := err.(*refused); ok {
		return r.detail
	}
	return backend.Detail(err)
}

// listing is what a query is answered with: entries by their place, all of one view.
type listing struct {
	n     int
	entry func(i int) (proto.Message, error)
	// header is the tree's, for chunk 0.
	header *pb.ContentTree
	// resources are the entries of a list of resources, and unhashed what it leaves out.
	resources, unhashed []*pb.ResourceSummary
}

// answer fixes a revision, reads the view and streams the page that was asked for.
func (t *stream) answer(ctx context.Context) error {
	place, err := parseToken(t.query)
	if err != nil {
		return err
	}
	if t.query.GetScope() == pb.InventoryScope_INVENTORY_SCOPE_CONTENT_TREE && place.revision == 0 {
		if err := t.s.d.awaitUnstaged(ctx, t.query.GetResourceIds()[0]); err != nil {
			return err
		}
	}
	resources, err := t.view(ctx, place)
	if err != nil {
		return err
	}
	if want := t.query.GetExpectedRevision(); want != 0 && want != t.revision {
		return refuse(pb.ErrorCode_ERROR_CODE_STALE_REVISION, "the inventory is at revision %d, the query expects %d", t.revision, want)
	}
	if place.revision != 0 && place.revision != t.revision {
		return refuse(pb.ErrorCode_ERROR_CODE_STALE_REVISION, "the page belongs to revision %d, the inventory is at %d", place.revision, t.revision)
	}
	l, err := t.read(ctx, resources, place)
	if err != nil {
		return err
	}
	if place.revision != 0 && place.shape != l.header.GetShapeRevision() {
		return refuse(pb.ErrorCode_ERROR_CODE_STALE_REVISION, "the tree has changed since the page before")
	}
	if place.offset > l.n {
		return refuse(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "page_token: is beyond the end")
	}
	end := min(l.n, place.offset+int(max(t.query.GetPageSize(), 1)))
	if len(l.resources) > 0 {
		if err := t.s.examine(ctx, l.resources[place.offset:end], t.query); err != nil {
			return err
		}
	}
	t.header = l.header
	for i := place.offset; i < end; i++ {
		entry, err := l.entry(i)
		if err != nil {
			return err
		}
		if err := t.add(ctx, entry); err != nil {
			return err
		}
	}
	if end < l.n {
		return t.finish(ctx, pageToken(t.query, t.revision, end, l.header.GetShapeRevision()))
	}
	if len(l.unhashed) > 0 {
		if err := t.leaveOut(ctx, l.unhashed); err != nil {
			return err
		}
	}
	t.traces = t.s.d.trace(ctx, t.query.GetFootprints())
	return t.finish(ctx, "")
}

// view fixes the inventory revision. The first page of a query about content looks at the content anew.
func (t *stream) view(ctx context.Context, at place) (*backend.Listing, error) {
	scope := t.query.GetScope()
	content := scope == pb.InventoryScope_INVENTORY_SCOPE_RESOURCES ||
		scope == pb.InventoryScope_INVENTORY_SCOPE_CONTENT_TREE && at.revision == 0
	if !content {
		var err error
		t.revision, err = t.s.d.inventoryRevision(ctx)
		return nil, err
	}
	if list, err := t.find(ctx, at); list != nil || err != nil {
		return list, err
	}
	list, revision, err := t.s.d.Rescan(ctx)
	if err != nil {
		return nil, err
	}
	t.revision = revision
	return list, t.s.reportClientBack()
}

// Rescan lists the backend's resources and raises the inventory revision when they differ from the last list (archive 5.4).
func (d *Daemon) Rescan(ctx context.Context) (*backend.Listing, uint64, error) {
	list, err := d.listResources(ctx)
	if err != nil {
		return nil, 0, err
	}
	var revision uint64
	err = d.update(ctx, "daemon.inventory", func(tx *store.Tx) error {
		id, err := selectIdentity(tx)
		if revision = id.InventoryRevision; err != nil || id.InventoryToken == list.Token {
			return err
		}
		if id.InventoryToken != "" { // the first scan of a database opens its revision
			revision++
		}
		return setInventory(tx, revision, list.Token)
	})
	return list, revision, err
}

func (d *Daemon) inventoryRevision(ctx context.Context) (uint64, error) {
	id, err := store.Get(ctx, d.o.Store, selectIdentity)
	return id.InventoryRevision, err
}

// read gives the entries of the query's scope.
func (t *stream) read(ctx context.Context, resources *backend.Listing, at place) (listing, error) {
	d := t.s.d
	switch t.query.GetScope() {
	case pb.InventoryScope_INVENTORY_SCOPE_RESOURCES:
		list, unhashed, err := d.matching(resources, t.query)
		return listing{n: len(list), entry: func(i int) (proto.Message, error) { return d.owned(list[i]), nil }, resources: list, unhashed: unhashed}, err
	case pb.InventoryScope_INVENTORY_SCOPE_CONTENT_TREE:
		return t.tree(ctx, at)
	case pb.InventoryScope_INVENTORY_SCOPE_SHARING:
		return d.sharing(ctx, t.query)
	case pb.InventoryScope_INVENTORY_SCOPE_STORAGE:
		if err := t.s.checkDisks(ctx); err != nil {
			return listing{}, err
		}
		if err := d.createRoot(t.query.GetCreateRoot()); err != nil {
			return listing{}, err
		}
		list := d.storage(ctx)
		return listing{n: len(list), entry: func(i int) (proto.Message, error) { return list[i], nil }}, nil
	}
	var list []proto.Message
	err := d.o.Store.View(ctx, func(tx store.Reader) (err error) {
		if t.query.GetScope() == pb.InventoryScope_INVENTORY_SCOPE_ROUTES {
			list, err = routeSnapshots(tx, room(t.s.limits))
			return err
		}
		cursors, err := activeCursors(tx)
		for _, c := range cursors {
			list = append(list, c)
		}
		return err
	})
	return listing{n: len(list), entry: func(i int) (proto.Message, error) { return list[i], nil }}, err
}

// createRoot does what a query for the storage may ask for first.
func (d *Daemon) createRoot(q *pb.RootRequest) error {
	if q == nil {
		return nil
	}
	if d.o.CreateRoot == nil {
		return refuse(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, "this daemon has no destination")
	}
	if err := d.o.CreateRoot(q); err != nil {
		return refuse(pb.ErrorCode_ERROR_CODE_WRITE_ERROR, "%s", err)
	}
	return nil
}

// matching filters the resources. Those that have no identity yet are
// identified in the background and set apart, unless something is wrong with them. A preview that looks for one by its name or ID
// is BUSY, or it would take the place for free or the resource for gone. What is only read again is listed as it was, without a content
// revision to vouch for its bytes. A preview does not get that, for something may be given up on its answer.
func (d *Daemon) matching(all *backend.Listing, q *pb.InventoryQuery) (out, unhashed []*pb.ResourceSummary, err error) {
	f := q.GetFilter()
	text := strings.ToLower(f.GetText())
	for _, r := range all.Resources {
		id := r.GetResource()
		unread := !archive.Identified(id.GetIdentity())
		if unread {
			d.identify(Reading{ResourceID: id.GetResourceId(), Name: id.GetIdentity().GetDisplayName(), Bytes: r.GetLogicalBytes()})
		}
		if was := all.Former[id.GetResourceId()]; was != nil && r.GetProblem() == "" && q.GetPurpose() != pb.InventoryPurpose_INVENTORY_PURPOSE_PREFLIGHT {
			r, id, unread = proto.CloneOf(was), was.GetResource(), false
			r.ContentRevision = ""
		}
		switch {
		case len(q.GetResourceIds()) > 0 && !slices.Contains(q.GetResourceIds(), id.GetResourceId()):
		case text != "" && !strings.Contains(strings.ToLower(id.GetIdentity().GetDisplayName()), text):
		case len(f.GetCategories()) > 0 && !slices.Contains(f.GetCategories(), r.GetCategory()):
		case len(f.GetStates()) > 0 && !slices.Contains(f.GetStates(), r.GetBackendState()):
		case len(f.GetContentRootIds()) > 0 && !slices.Contains(f.GetContentRootIds(), r.GetContentRootId()):
		case f.GetIdentity() != nil && !archive.IdentityMatch(f.GetIdentity(), id.GetIdentity()):
		case unread && r.GetProblem() == "":
			unhashed = append(unhashed, r)
			name := id.GetIdentity().GetDisplayName()
			if q.GetPurpose() == pb.InventoryPurpose_INVENTORY_PURPOSE_PREFLIGHT && (f.GetText() == name || len(q.GetResourceIds()) > 0) {
				err = refuse(pb.ErrorCode_ERROR_CODE_BUSY, "%s is being read", name)
			}
		default:
			out = append(out, r)
			if r.GetContentRevision() == "" && r.GetBackendState() == pb.BackendState_BACKEND_STATE_STOPPED_INCOMPLETE {
				d.survey(Reading{ResourceID: id.GetResourceId(), Name: id.GetIdentity().GetDisplayName(), Bytes: r.GetLogicalBytes()})
			}
		}
	}
	return out, unhashed, err
}

// owned is the summary with this daemon's ID. The protocol has no resource without an identity, so one that could not be read
// gets a fingerprint that no content and no other resource has.
func (d *Daemon) owned(r *pb.ResourceSummary) *pb.ResourceSummary {
	r = proto.CloneOf(r)
	r.Resource.ClientId = d.machine.ClientID
	if id := r.Resource.Identity; !archive.Identified(id) {
		id.TreeFingerprint = fmt.Sprintf("%x", sha256.Sum256([]byte("unread "+r.Resource.ClientId+r.Resource.ResourceId)))
	}
	return r
}

// tree reads one content tree. Content that would have to be hashed first is BUSY: it is hashed in the background.
func (t *stream) tree(ctx context.Context, at place) (listing, error) {
	d, q := t.s.d, t.query
	id, most := q.GetResourceIds()[0], archive.MaxJobFiles
	if _, ok := d.o.Inventory.(backend.Folders); ok {
		most = archive.MaxFolderFiles
	}
	tree, err := t.s.treeAt(ctx, q, at)
	if err != nil {
		return listing{}, err
	}
	revision := tree.Header.GetContentRevision()
	switch want := q.GetExpectedContentRevision(); {
	case want != "" && want != revision:
		return listing{}, refuse(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "the content is at revision %s, the query expects %s", revision, want)
	case tree.Files.Len() > most:
		return listing{}, refuse(pb.ErrorCode_ERROR_CODE_LIMIT_EXCEEDED, "the resource has %d files, at most %d can be reported",
			tree.Files.Len(), most)
	case !archive.Identified(tree.Header.GetResource().GetIdentity()):
		d.identify(Reading{ResourceID: id})
		return listing{}, refuse(pb.ErrorCode_ERROR_CODE_BUSY, "the content is being identified")
	}
	header := proto.CloneOf(tree.Header)
	header.Resource.ClientId = d.machine.ClientID
	if g, ok := d.o.Steps.(Grouper); ok {
		if header.Group, err = g.Group(ctx, tree); err != nil {
			return listing{}, err
		}
	}

	var root *beneath.Root
	if i := slices.IndexFunc(d.o.Roots, func(r Root) bool { return r.ID == tree.Location.RootID }); i >= 0 {
		if root, err = d.o.Roots[i].Open(); err != nil {
			return listing{}, err
		}
	}
	return listing{n: tree.Len(), header: header, entry: func(i int) (proto.Message, error) {
		return tree.Listed(root, i)
	}}, nil
}

// pagedFor is how long a folder's tree waits for the query of its next page.
const pagedFor = 10 * time.Minute

type pagedTree struct {
	*backend.Tree
	until time.Duration // by Clock.Elapsed
}

// treeAt cuts all pages of a folder from one look at it, so that it may change meanwhile.
func (s *session) treeAt(ctx context.Context, q *pb.InventoryQuery, at place) (tree *backend.Tree, err error) {
	id := q.GetResourceIds()[0]
	kept, _ := s.paged.Load(id)
	if p, ok := kept.(pagedTree); ok && at.revision != 0 && p.Version() == (backend.Version{Content: q.GetExpectedContentRevision(), Shape: at.shape}) {
		tree = p.Tree
		if at.offset+int(q.GetPageSize()) >= tree.Len() {
			s.paged.Delete(id)
		}
	} else if tree, err = s.d.hashedTree(ctx, id, backend.TreeOptions{}); err != nil {
		return nil, err
	}
	if tree.IsFolder() && at.offset+int(q.GetPageSize()) < tree.Len() {
		s.paged.Store(id, pagedTree{tree, s.d.o.Clock.Elapsed() + pagedFor})
	}
	return tree, nil
}

// hashedTree fails with BUSY for content that must be read first, and starts that reading, so that a later query succeeds.
func (d *Daemon) hashedTree(ctx context.Context, id string, o backend.TreeOptions) (*backend.Tree, error) {
	o.CachedOnly = true
	tree, err := d.o.Inventory.ContentTree(ctx, id, o)
	if backend.CodeOf(err) == pb.ErrorCode_ERROR_CODE_BUSY {
		d.identify(Reading{ResourceID: id})
	}
	return tree, err
}

// place is where a page begins. revision 0: the first page of any.
type place struct {
	revision uint64
	offset   int
	shape    string // of a tree
}

// pageToken names the place of the next page. It is bound to the revision, the question and the shape of a tree.
func pageToken(q *pb.InventoryQuery, revision uint64, offset int, shape string) string {
	return fmt.Sprintf("%d.%d.%s%s", revision, offset, question(q), shape)
}

// question is a short digest of what is asked, without how it is paged.
func question(q *pb.InventoryQuery) string {
	q = proto.CloneOf(q)
	q.QueryId, q.PageSize, q.PageToken, q.ExpectedRevision, q.ExpectedContentRevision, q.Purpose = "", 0, "", 0, "", 0
	sum := sha256.Sum256(frame.Deterministic(q))
	return hex.EncodeToString(sum[:8])
}

func parseToken(q *pb.InventoryQuery) (place, error) {
	token := q.GetPageToken()
	if token == "" {
		return place{}, nil
	}
	var p place
	var of string
	_, err := fmt.Sscanf(token, "%d.%d.%s", &p.revision, &p.offset, &of)
	p.shape = strings.TrimPrefix(of, question(q))
	if err != nil || p.revision == 0 || p.offset < 0 || token != pageToken(q, p.revision, p.offset, p.shape) {
		return place{}, refuse(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "page_token: belongs to a different query")
	}
	return p, nil
}
