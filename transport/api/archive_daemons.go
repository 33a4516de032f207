package api

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/shape"
)

func versionText(major, minor uint32) string {
	return strconv.FormatUint(uint64(major), 10) + "." + strconv.FormatUint(uint64(minor), 10)
}

func (a *API) listDaemons(w http.ResponseWriter, c *call) error {
	s, err := a.archive()
	if err != nil {
		return err
	}
	list, err := s.Daemons.Daemons(c.Context())
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, each(list, showDaemon))
}

func (a *API) getDaemon(w http.ResponseWriter, c *call) error {
	s, err := a.archive()
	if err != nil {
		return err
	}
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	d, err := s.Daemons.Daemon(c.Context(), id)
	if err != nil {
		return err
	}
	alerts, err := s.Daemons.Alerts(c.Context(), registry.AlertFilter{DaemonNo: d.No})
	if err != nil {
		return err
	}
	views, err := s.Inventory.Views(c.Context(), id)
	if err != nil {
		return err
	}
	storage, err := s.Inventory.Storage(c.Context(), id)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.DaemonDetail{Daemon: showDaemon(&d), Alerts: each(alerts, showAlert),
		Views: each(views, showView), Storage: each(storage, showStorage), Notes: a.Refused.Daemons.Explain(id, d.Name)})
}

func (a *API) forgetDaemon(w http.ResponseWriter, c *call) error {
	s, err := a.archive()
	if err != nil {
		return err
	}
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	if err := s.Daemons.Forget(a.audited(c, "daemon.forget", "daemon", nil), id); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (a *API) listAlerts(w http.ResponseWriter, c *call) error {
	q := c.query()
	f := registry.AlertFilter{Cleared: q.flag("cleared", false), Limit: int(q.count("limit", 1, 100))}
	if err := q.err(); err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	f.Limit = min(f.Limit, a.opts.MaxPage)
	list, err := s.Daemons.Alerts(c.Context(), f)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, each(list, showAlert))
}

func (a *API) dismissAlert(w http.ResponseWriter, c *call) error {
	s, err := a.archive()
	if err != nil {
		return err
	}
	no, err := strconv.ParseInt(c.PathValue("id"), 10, 64)
	if err != nil || no < 1 {
		return fault.New(fault.NotFound, "no alert %s", truncate.Runes(c.PathValue("id"), 40))
	}
	if err := s.Daemons.Dismiss(a.audited(c, "alert.dismiss", "alert", nil), no); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// queryInventory asks a daemon, and waits as long as the caller wants for the answer.
func (a *API) queryInventory(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	b.only("scope", "resource", "text", "name", "wait")
	scope := enumValue(pb.InventoryScope(0).Descriptor(), b.required("scope"))
	if scope == 0 && len(b.items) == 0 {
		b.bad("scope", "must be one of %s", strings.Join(enumWords(pb.InventoryScope(0).Descriptor()), ", "))
	}
	query := &pb.InventoryQuery{Scope: pb.InventoryScope(scope)}
	resource := optional.Value(b.text("resource"))
	if (resource != "") != (query.Scope == pb.InventoryScope_INVENTORY_SCOPE_CONTENT_TREE) {
		b.bad("resource", "is required for content_tree, and only there")
	}
	if resource != "" {
		query.ResourceIds = []string{resource}
	}
	if text := optional.Value(b.text("text")); text != "" {
		if query.Scope != pb.InventoryScope_INVENTORY_SCOPE_RESOURCES {
			b.bad("text", "is for resources only")
		}
		query.Filter = &pb.ResourceFilter{Text: text}
	}
	purpose := pb.InventoryPurpose_INVENTORY_PURPOSE_USER_FLOW
	if name := optional.Value(b.text("name")); name != "" {
		if query.Scope != pb.InventoryScope_INVENTORY_SCOPE_RESOURCES || query.Filter != nil {
			b.bad("name", "is for resources only, in place of text")
		}
		// For this purpose a daemon does not pass over unread content of that name.
		query.Filter, purpose = &pb.ResourceFilter{Text: name}, pb.InventoryPurpose_INVENTORY_PURPOSE_PREFLIGHT
	}
	seconds := 30
	if n := b.int("wait"); n != nil {
		if seconds = *n; seconds < 0 || seconds > maxQueryWait {
			b.bad("wait", "must be 0 to %d seconds", maxQueryWait)
		}
	}
	if err := b.err(); err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	queryID, wait, err := s.Inventory.Query(c.Context(), id, query, purpose)
	if err != nil {
		return err
	}
	out := shape.InventoryQuery{QueryID: queryID.String(), State: string(inventory.Open)}
	ctx, cancel := context.WithTimeout(c.Context(), time.Duration(seconds)*time.Second)
	defer cancel()
	result, err := wait(ctx)
	var refused *inventory.QueryError
	switch {
	case err == nil:
		out.State, out.Revision, out.Entries = string(inventory.Complete), result.Revision, result.Entries
	case errors.As(err, &refused):
		out.State, out.Error = string(inventory.Failed), showArchiveError(refused.Detail)
	case ctx.Err() != nil && c.Context().Err() == nil: // still open: its answer will be stored all the same
	default:
		return err
	}
	return reply(w, c, http.StatusOK, out)
}

func (a *API) listResources(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	q := c.query()
	f := inventory.Filter{Text: q.text("text", 200), Absent: q.flag("absent", false)}
	limit := q.count("limit", 1, int64(a.opts.DefaultPage))
	if err := q.err(); err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	d, err := s.Daemons.Daemon(c.Context(), id)
	if err != nil {
		return err
	}
	f.DaemonNo = d.No
	page, err := s.Inventory.Resources(c.Context(), f, q.values.Get("cursor"), int(min(limit, int64(a.opts.MaxPage))))
	if err != nil {
		return inOurWords(err, "page_token", "cursor")
	}
	view, err := a.resourceView(c, s, id)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.ResourcePage{Page: shape.Page[shape.Resource]{Items: each(page.Resources, showResource),
		NextCursor: optional.Of(page.Next)}, View: view})
}

// resourceView tells how fresh the list of a daemon's resources is; nil: it was never told.
func (a *API) resourceView(c *call, s *Archive, daemon uuid.UUID) (*shape.InventoryView, error) {
	views, err := s.Inventory.Views(c.Context(), daemon)
	for i := range views {
		if views[i].Scope == pb.InventoryScope_INVENTORY_SCOPE_RESOURCES {
			v := showView(&views[i])
			return &v, err
		}
	}
	return nil, err
}

// treeEntries are the selections from a tree, by the word that asks for them.
var treeEntries = map[string]func(*pb.FileEntry) bool{
	"":      inventory.IsFile,
	"files": inventory.IsFile,
	"noted": func(f *pb.FileEntry) bool { return f.GetNote() != "" },
	"all":   func(*pb.FileEntry) bool { return true },
}

func (a *API) showTree(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	q := c.query()
	resource := q.text("resource", 160)
	if resource == "" {
		q.bad("resource", "is required")
	}
	limit := q.count("limit", 1, int64(a.opts.DefaultPage))
	keep := treeEntries[q.text("entries", 64)]
	if keep == nil {
		q.bad("entries", "must be one of files, noted, all")
	}
	revision, from, ok := strings.Cut(q.values.Get("cursor"), ".")
	var index int64
	if ok {
		n, err := strconv.ParseUint(from, 10, 32)
		if err != nil {
			q.bad("cursor", "must be one that a page gave")
		}
		index = int64(n)
	} else if revision != "" {
		q.bad("cursor", "must be one that a page gave")
	}
	if err := q.err(); err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	p, err := s.Inventory.Files(c.Context(), id, resource, revision, index, int(min(limit, int64(a.opts.MaxPage))), keep)
	if err != nil {
		return err
	}
	var next *string
	if p.Next >= 0 {
		next = optional.Of(p.Tree.Version() + "." + strconv.FormatInt(p.Next, 10))
	}
	h := p.Tree.Header
	return reply(w, c, http.StatusOK, shape.ResourceTree{ResourceID: h.GetResource().GetResourceId(),
		Name: h.GetResource().GetIdentity().GetDisplayName(), Identity: showIdentity(h.GetResource().GetIdentity()),
		ContentRevision: h.GetContentRevision(), BackendState: enumText(h.GetBackendState()), LogicalBytes: h.GetTotals().GetLogical(),
		AllocatedBytes: h.GetTotals().GetAllocated(), FileCount: h.GetTotals().GetFileCount(), MetaVersion: ofTorrent(h, h.GetTorrent().GetMetaVersion()),
		PieceBytes: ofTorrent(h, h.GetTorrent().GetPieceBytes()), MetainfoAvailable: h.GetMetainfoAvailable(), SharedWith: texts(h.GetSharedWith()),
		FetchedAt: shape.Time(p.Tree.FetchedAt), Files: each(p.Files, showFile), NextCursor: next})
}

// ofTorrent is a fact that only content with a torrent has.
func ofTorrent[T any](h *pb.ContentTree, v T) *T {
	if h.GetTorrent() == nil {
		return nil
	}
	return &v
}

func (a *API) listStorage(w http.ResponseWriter, c *call) error {
	q := c.query()
	days := q.count("days", 1, 0)
	if days > inventory.HistoryDays {
		q.bad("days", "must be at most %d", inventory.HistoryDays)
	}
	if err := q.err(); err != nil {
		return err
	}
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	list, err := s.Inventory.Storage(c.Context(), id)
	if err != nil {
		return err
	}
	roots := each(list, showStorage)
	if days == 0 {
		return reply(w, c, http.StatusOK, roots)
	}
	history, err := s.Inventory.StorageHistory(c.Context(), id, int(days))
	if err != nil {
		return err
	}
	for i := range roots {
		for _, d := range history {
			if d.RootID == roots[i].RootID {
				roots[i].History = append(roots[i].History, shape.StorageDay{Day: shape.Time(d.Day), TotalBytes: uint64(d.Total), FreeBytes: uint64(d.Free)})
			}
		}
	}
	return reply(w, c, http.StatusOK, roots)
}
