package api

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func versionText(major, minor uint32) string {
	return strconv.FormatUint(uint64(major), 10) + "." + strconv.FormatUint(uint64(minor), 10)
}

func (a *API) listDaemons(c *call) ([]shape.Daemon, error) {
	list, err := a.Archive.Daemons.Daemons(c.Context())
	if err != nil {
		return nil, err
	}
	return each(list, showDaemon), nil
}

func (a *API) getDaemon(c *call) (out shape.DaemonDetail, err error) {
	id := c.id("id")
	d, err := a.Archive.Daemons.Daemon(c.Context(), id)
	if err != nil {
		return out, err
	}
	alerts, err := a.Archive.Daemons.Alerts(c.Context(), registry.AlertFilter{DaemonNo: d.No, Limit: math.MaxInt32})
	if err != nil {
		return out, err
	}
	views, err := a.Archive.Inventory.Views(c.Context(), id)
	if err != nil {
		return out, err
	}
	storage, err := a.storageOf(c, &d)
	if err != nil {
		return out, err
	}
	notes := a.Refused.Daemons.Explain(id, d.Name)
	if !d.Attached && len(notes) == 0 && d.CutOff == "" && d.Mismatch() == "" {
		policies, err := a.Archive.Policies.All(c.Context())
		if err != nil {
			return out, err
		}
		if remedy := policy.IfStopped(policies, id); remedy != "" {
			notes = []string{remedy}
		}
	}
	return shape.DaemonDetail{Daemon: showDaemon(&d), Alerts: each(alerts, showAlert),
		Views: each(views, showView), Storage: storage, Notes: notes}, nil
}

func (a *API) admitDaemon(c *call) (none, error) {
	return none{}, a.Archive.Invitations.Admit(a.audited(c, "daemon.admit", "daemon", nil), c.id("id"), c.who.ID)
}

func (a *API) forgetDaemon(c *call) (none, error) {
	return none{}, a.Archive.Daemons.Forget(a.audited(c, "daemon.forget", "daemon", nil), c.id("id"))
}

func (a *API) listAlerts(c *call, q shape.AlertsQuery) ([]shape.Alert, error) {
	limit := a.pageLimit(cmp.Or(q.Limit, 100))
	f := registry.AlertFilter{Cleared: q.Cleared, Before: q.Before, Limit: limit + 1}
	list, err := a.Archive.Daemons.Alerts(c.Context(), f)
	if err != nil {
		return nil, err
	}
	return each(cutTo(c, list, limit), showAlert), nil
}

func (a *API) dismissAlert(c *call) (none, error) {
	no, err := strconv.ParseInt(c.PathValue("id"), 10, 64)
	if err != nil || no < 1 {
		return none{}, fault.New(fault.NotFound, "no alert %s", truncate.Runes(c.PathValue("id"), 40))
	}
	return none{}, a.Archive.Daemons.Dismiss(a.audited(c, "alert.dismiss", "alert", nil), no)
}

// inventoryQuery converts a request and checks the rules between its fields.
func inventoryQuery(in shape.InventoryRequest, checks *checks) (*pb.InventoryQuery, pb.InventoryPurpose) {
	scope := shape.ProtoEnum[pb.InventoryScope](in.Scope)
	query, purpose := &pb.InventoryQuery{Scope: scope.Proto()}, pb.InventoryPurpose_INVENTORY_PURPOSE_USER_FLOW
	offered := slices.DeleteFunc(scope.Values(), func(name string) bool { return name == "sharing" }) // only previews can use that
	if !slices.Contains(offered, string(scope)) && len(checks.Problems) == 0 {
		checks.Bad("scope", "must be one of %s", strings.Join(offered, ", "))
	}
	if (in.Resource != "") != (scope == "content_tree") {
		checks.Bad("resource", "is required for content_tree, and only there")
	}
	if in.Resource != "" {
		query.ResourceIds = []string{in.Resource}
	}
	if in.Text != "" {
		if scope != "resources" {
			checks.Bad("text", "is for resources only")
		}
		query.Filter = &pb.ResourceFilter{Text: in.Text}
	}
	if in.Name != "" {
		if scope != "resources" || in.Text != "" {
			checks.Bad("name", "is for resources only, in place of text")
		}
		// With this purpose, a daemon does not skip content of that name which it has yet to hash.
		query.Filter, purpose = &pb.ResourceFilter{Text: in.Name}, pb.InventoryPurpose_INVENTORY_PURPOSE_PREFLIGHT
	}
	return query, purpose
}

// queryInventory asks a daemon, and waits as long as the caller wants for the answer.
func (a *API) queryInventory(c *call, body deferred[shape.InventoryRequest]) (out shape.InventoryQuery, err error) {
	in, checks := body.decode()
	query, purpose := inventoryQuery(in, checks)
	timeout := shape.WaitSeconds(*cmp.Or(in.Wait, new(30)))
	if err := timeout.Check(); err != nil {
		checks.Bad("wait", "%v", err)
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	queryID, wait, err := a.Archive.Inventory.Query(c.Context(), c.id("id"), query, purpose)
	if err != nil {
		return out, err
	}
	out = shape.InventoryQuery{QueryID: queryID.String(), State: string(inventory.Open)}
	ctx, cancel := context.WithTimeout(c.Context(), timeout.Duration())
	defer cancel()
	result, err := wait(ctx)
	var refused *inventory.QueryError
	switch {
	case err == nil:
		out.State, out.Revision, out.Entries = string(inventory.Complete), result.Revision, result.Entries
		if query.GetScope() == pb.InventoryScope_INVENTORY_SCOPE_RESOURCES && a.Archive.Copies != nil {
			a.Archive.Copies.Confirm(ctx, c.id("id"))
		}
	case errors.As(err, &refused):
		out.State, out.Error = string(inventory.Failed), showArchiveError(refused.Detail)
	case ctx.Err() != nil && c.Context().Err() == nil: // still open: its answer will be stored all the same
	default:
		return out, err
	}
	return out, nil
}

func (a *API) listResources(c *call, q shape.ResourcesQuery) (out shape.ResourcePage, err error) {
	id := c.id("id")
	d, err := a.Archive.Daemons.Daemon(c.Context(), id)
	if err != nil {
		return out, err
	}
	f := inventory.Filter{DaemonNo: d.No, Text: q.Text, Absent: q.Absent}
	page, err := a.Archive.Inventory.Resources(c.Context(), f, q.Cursor, a.pageLimit(q.Limit))
	if err != nil {
		return out, inOurWords(err, "page_token", "cursor")
	}
	view, err := a.resourceView(c, id)
	if err != nil {
		return out, err
	}
	return shape.ResourcePage{Page: shape.Page[shape.Resource]{Items: each(page.Resources, showResource),
		NextCursor: optional.Of(page.Next)}, View: view}, nil
}

// resourceView tells how fresh the list of a daemon's resources is; nil: it was never told.
func (a *API) resourceView(c *call, daemon uuid.UUID) (*shape.InventoryView, error) {
	views, err := a.Archive.Inventory.Views(c.Context(), daemon)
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

func (a *API) showTree(c *call, query deferred[shape.TreeQuery]) (out shape.ResourceTree, err error) {
	q, checks := query.decode()
	if q.Resource == "" && checks.Has("resource") { // a rejected resource is also reported as missing
		checks.Problems = slices.Insert(checks.Problems, 1, bind.Problem{Field: "resource", Rule: "is required"})
	}
	keep := treeEntries[q.Entries]
	if keep == nil {
		checks.Bad("entries", "must be one of files, noted, all")
	}
	revision, from, _ := strings.Cut(q.Cursor, ".")
	index, err := strconv.ParseUint(from, 10, 32)
	if err != nil && q.Cursor != "" {
		checks.Bad("cursor", "must be one that a page gave")
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	p, err := a.Archive.Inventory.Files(c.Context(), c.id("id"), q.Resource, revision, int64(index), a.pageLimit(q.Limit), keep)
	if err != nil {
		return out, err
	}
	var next *string
	if p.Next >= 0 {
		next = optional.Of(p.Tree.Version() + "." + strconv.FormatInt(p.Next, 10))
	}
	h := p.Tree.Header
	return shape.ResourceTree{ResourceID: h.GetResource().GetResourceId(),
		Name: h.GetResource().GetIdentity().GetDisplayName(), Identity: showIdentity(h.GetResource().GetIdentity()),
		ContentRevision: h.GetContentRevision(), BackendState: archive.Word(h.GetBackendState()), LogicalBytes: h.GetTotals().GetLogical(),
		AllocatedBytes: h.GetTotals().GetAllocated(), FileCount: h.GetTotals().GetFileCount(), MetaVersion: ofTorrent(h, h.GetTorrent().GetMetaVersion()),
		PieceBytes: ofTorrent(h, h.GetTorrent().GetPieceBytes()), MetainfoAvailable: h.GetMetainfoAvailable(), SharedWith: texts(h.GetSharedWith()),
		FetchedAt: shape.Time(p.Tree.FetchedAt), Files: each(p.Files, showFile), NextCursor: next}, nil
}

// ofTorrent is a fact that only content with a torrent has.
func ofTorrent[T any](h *pb.ContentTree, v T) *T {
	if h.GetTorrent() == nil {
		return nil
	}
	return &v
}

// storageOf corrects the last inventory of a daemon's roots by its last heartbeat, which says at once that one has gone away.
func (a *API) storageOf(c *call, d *registry.Daemon) ([]shape.Storage, error) {
	list, err := a.Archive.Inventory.Storage(c.Context(), d.ID)
	roots := each(list, showStorage)
	for _, problem := range archive.SplitRootProblems(d.Problem) {
		for i := range roots {
			if roots[i].RootID == problem.ID {
				away := &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_UNAVAILABLE, Retryable: true, Message: problem.Text}
				roots[i].Writable, roots[i].Error = false, showArchiveError(away)
			}
		}
	}
	return roots, err
}

func (a *API) listStorage(c *call, q shape.StorageQuery) ([]shape.Storage, error) {
	id := c.id("id")
	d, err := a.Archive.Daemons.Daemon(c.Context(), id)
	if err != nil {
		return nil, err
	}
	roots, err := a.storageOf(c, &d)
	if err != nil || q.Days == 0 {
		return roots, err
	}
	history, err := a.Archive.Inventory.StorageHistory(c.Context(), id, int(q.Days))
	if err != nil {
		return nil, err
	}
	for i := range roots {
		for _, d := range history {
			if d.RootID == roots[i].RootID {
				roots[i].History = append(roots[i].History, shape.StorageDay{Day: shape.Time(d.Day), TotalBytes: uint64(d.Total), FreeBytes: uint64(d.Free)})
			}
		}
	}
	return roots, nil
}
