package api

import (
	"context"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func (a *API) createRestore(c *call, in shape.NewRestore) (out shape.Restore, err error) {
	q := backups.Request{Path: in.Path, From: in.From.ID(), To: in.To.ID(), Root: in.Root, Beside: in.Beside, Delete: in.Delete, AddOnly: in.AddOnly,
		Start: in.Start, Approve: in.Approve}
	if in.Delete && (in.Beside || in.AddOnly) {
		return out, fault.Field("delete", "excludes beside and add_only")
	}
	if q.AsOf, err = checkTime("as_of", in.AsOf); err != nil {
		return out, err
	}
	r, err := a.Archive.Backups.Plan(c.Context(), q)
	if err != nil {
		return out, err
	}
	machine := func(p backups.Peer) *batch.Machine { return &batch.Machine{ID: p.ID, Name: p.Name} }
	for _, p := range r.Parts {
		if p.From == p.To {
			continue
		}
		if _, _, err := a.ensureRoute(c, machine(p.From), machine(p.To)); err != nil {
			return out, err
		}
	}
	meta := map[string]any{"path": archive.Clip(in.Path, 1024), "beside": in.Beside, "delete": in.Delete, "start": in.Start, "approve": in.Approve}
	err = a.Archive.Backups.Preview(a.audited(c, "archive.restore.preview", "archive_restore", meta), r, c.who.ID)
	return showRestore(r), err
}

func (a *API) getRestore(c *call, q shape.WaitQuery) (out shape.Restore, err error) {
	r, err := a.Archive.Backups.AwaitRestore(c.Context(), c.PathValue("id"), min(time.Duration(q.Wait), 120)*time.Second)
	if err != nil {
		return out, err
	}
	return showRestore(r), nil
}

func restoreVerb(verb string, do func(*backups.Service, context.Context, string) error) func(*API, *call, shape.NoFields) (shape.Restore, error) {
	return func(a *API, c *call, _ shape.NoFields) (out shape.Restore, err error) {
		if err := do(a.Archive.Backups, a.audited(c, "archive.restore."+verb, "archive_restore", nil), c.PathValue("id")); err != nil {
			return out, err
		}
		return a.getRestore(c, shape.WaitQuery{})
	}
}

func showRestore(r *backups.Restore) shape.Restore {
	out := shape.Restore{ID: r.ID.String(), State: string(r.State), Path: r.Path, Beside: optional.Of(r.Beside), Delete: r.Delete, Warnings: texts(r.Warnings),
		Error: optional.Of(r.Error), CreatedBy: r.CreatedBy, CreatedAt: shape.Time(r.CreatedAt)}
	peer := func(p backups.Peer) shape.JobPeer { return shape.JobPeer{DaemonID: p.ID.String(), Name: p.Name} }
	for _, p := range r.Parts {
		problems, _ := p.Sentences()
		v := p.Preview
		out.Parts = append(out.Parts, shape.RestorePart{Name: p.Name, From: peer(p.From), To: peer(p.To), Root: p.Root, Holder: p.Holder, Into: p.Into,
			AsOf: shape.Time(p.AsOf), Lacks: p.Lacks, Added: v.Added,
			Replaced: v.Replaced, Removed: v.Removed, Touched: v.Touched, Bytes: v.Bytes, Changes: each(v.First, showRestoreChange), Problems: texts(problems)})
	}
	return out
}

func showRestoreChange(c *backups.Change) shape.RestoreChange {
	out := shape.RestoreChange{Path: c.Path, Change: "replaced", Bytes: c.Bytes}
	if !c.Before {
		out.Change = "added"
	} else if !c.After {
		out.Change = "removed"
	}
	return out
}
