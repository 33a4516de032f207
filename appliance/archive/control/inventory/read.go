package inventory

import (
	"cmp"
	"context"
	"encoding/base64"
	"strconv"
	"strings"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Page is a page of stored resources.
type Page struct {
	Resources []Resource
	Next      string // token of the next page; empty at the end
}

// MaxPage is the most entries of one page that a reader gives.
const MaxPage = 1000

func pageLimit(limit int) int {
	if limit <= 0 {
		return 100
	}
	return min(limit, MaxPage)
}

// Resources reads what is stored, in the order of names. token is from an earlier page; limit 0 means 100. Invalid: the
// token is none of ours.
func (i *Inventory) Resources(ctx context.Context, f Filter, token string, limit int) (Page, error) {
	after, err := parsePlace(token)
	if err != nil {
		return Page{}, err
	}
	limit = pageLimit(limit)
	var p Page
	p.Resources, err = store.Get(ctx, i.store, func(tx store.Reader) ([]Resource, error) { return selectResources(tx, f, after, limit+1) })
	if err == nil && len(p.Resources) > limit {
		p.Resources = p.Resources[:limit]
		last := p.Resources[limit-1]
		p.Next = Place{Name: NameOf(last.Summary), No: last.No}.token()
	}
	return p, err
}

// NameOf is the name under which a resource is listed.
func NameOf(s *pb.ResourceSummary) string {
	return cmp.Or(s.GetResource().GetIdentity().GetDisplayName(), s.GetResource().GetResourceId())
}

func (p Place) token() string {
	return base64.RawURLEncoding.EncodeToString([]byte(strconv.FormatInt(p.No, 10) + "\n" + p.Name))
}

func parsePlace(token string) (Place, error) {
	if token == "" {
		return Place{}, nil
	}
	b, _ := base64.RawURLEncoding.DecodeString(token)
	no, name, _ := strings.Cut(string(b), "\n")
	n, _ := strconv.ParseInt(no, 10, 64)
	p := Place{Name: name, No: n}
	if p.token() != token {
		return Place{}, fault.Field("page_token", "is none that was given out")
	}
	return p, nil
}

// readOf reads something of a daemon; NotFound without the daemon.
func readOf[T any](ctx context.Context, i *Inventory, daemon uuid.UUID, read func(store.Reader, Daemon) (T, error)) (out T, err error) {
	err = i.store.View(ctx, func(tx store.Reader) error {
		d, err := daemonOf(tx, daemon)
		if err == nil {
			out, err = read(tx, d)
		}
		return err
	})
	return out, err
}

// Resource reads one stored resource; NotFound when it is not known.
func (i *Inventory) Resource(ctx context.Context, daemon uuid.UUID, resourceID string) (Resource, error) {
	return readOf(ctx, i, daemon, func(tx store.Reader, d Daemon) (Resource, error) {
		r, ok, err := selectResource(tx, d.Ref.No, resourceID)
		if err == nil && !ok {
			err = fault.New(fault.NotFound, "no resource %q is known at daemon %s", resourceID, d.Name)
		}
		return r, err
	})
}

// FilePage is a page of a content tree.
type FilePage struct {
	Tree  Tree
	Files []*pb.FileEntry
	// Next is the index that the next page begins at; -1 at the end.
	Next int64
}

// Files reads a page of a stored tree, from the file index, with the entries that keep selects. revision is the Version of
// the pages before, so that no two trees are mixed: Stale when the tree is another one by now; empty for the first page.
// NotFound: no tree is stored.
func (i *Inventory) Files(ctx context.Context, daemon uuid.UUID, resourceID, revision string, from int64, limit int,
	keep func(*pb.FileEntry) bool) (FilePage, error) {
	limit = pageLimit(limit)
	return readOf(ctx, i, daemon, func(tx store.Reader, d Daemon) (p FilePage, err error) {
		p.Next = -1
		if p.Tree, err = treeOf(tx, d, resourceID, revision); err != nil {
			return p, err
		}
		for {
			files, err := treeFiles(tx, p.Tree.RequestNo, from)
			if len(files) == 0 {
				return p, err
			}
			for _, f := range files {
				if int64(f.GetIndex()) < from || !keep(f) {
					continue
				}
				if len(p.Files) == limit {
					p.Next = int64(f.GetIndex())
					return p, nil
				}
				p.Files = append(p.Files, f)
			}
			from = int64(files[len(files)-1].GetIndex()) + 1
		}
	})
}

func treeOf(tx store.Reader, d Daemon, resourceID, revision string) (Tree, error) {
	t, ok, err := selectTree(tx, d.Ref.No, resourceID)
	switch {
	case err != nil:
		return t, err
	case !ok:
		return t, fault.New(fault.NotFound, "no content tree of resource %q of daemon %s is stored", resourceID, d.Name)
	case revision != "" && revision != t.Version():
		return t, fault.New(fault.Stale, "the content tree has been replaced; read it from the beginning")
	}
	return t, nil
}

// EachFile calls fn for every entry of the tree that the request fetched, in order. It holds one part in memory and no
// snapshot while fn runs. Stale: the tree was replaced meanwhile.
func (i *Inventory) EachFile(ctx context.Context, t Tree, fn func(*pb.FileEntry) error) error {
	from, seen := int64(0), int64(0)
	for seen < t.Files {
		files, err := store.Get(ctx, i.store, func(tx store.Reader) ([]*pb.FileEntry, error) { return treeFiles(tx, t.RequestNo, from) })
		if err != nil {
			return err
		}
		if len(files) == 0 {
			return fault.New(fault.Stale, "the content tree has been replaced while it was read")
		}
		for _, f := range files {
			if err := fn(f); err != nil {
				return err
			}
			from = int64(f.GetIndex()) + 1
		}
		seen += int64(len(files))
	}
	return nil
}

// Tree reads a stored tree without its files; NotFound when none is stored.
func (i *Inventory) Tree(ctx context.Context, daemon uuid.UUID, resourceID string) (Tree, error) {
	return readOf(ctx, i, daemon, func(tx store.Reader, d Daemon) (Tree, error) { return treeOf(tx, d, resourceID, "") })
}

// Storage reads the stored roots of a daemon.
func (i *Inventory) Storage(ctx context.Context, daemon uuid.UUID) ([]Storage, error) {
	return readOf(ctx, i, daemon, func(tx store.Reader, d Daemon) ([]Storage, error) { return SelectStorage(tx, d.Ref.No) })
}

// Views tells how fresh the stored inventory of a daemon is, by scope.
func (i *Inventory) Views(ctx context.Context, daemon uuid.UUID) ([]View, error) {
	return readOf(ctx, i, daemon, func(tx store.Reader, d Daemon) ([]View, error) {
		out, err := selectViews(tx, d.Ref.No)
		for n := range out {
			if err == nil && out[n].Scope == pb.InventoryScope_INVENTORY_SCOPE_RESOURCES {
				var u Unhashed
				u, err = SelectUnhashed(tx, d.Ref.No)
				out[n].Unhashed = u.Count()
			}
		}
		return out, err
	})
}

// Staged reads the chunks of a complete request whose answer has no rows of its own.
func (i *Inventory) Staged(ctx context.Context, requestNo int64, fn func(*pb.InventoryChunk) error) error {
	return i.store.View(ctx, func(tx store.Reader) error { return staged(tx, requestNo, fn) })
}
