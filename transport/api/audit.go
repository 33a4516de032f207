package api

import (
	"context"
	"encoding/json"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func auditRoutes() []route {
	list := withQuery[deferred[shape.AuditQuery], paged[shape.AuditEntry]]((*API).listAudit)
	return section{title: "Audit", resource: "audit", readers: access.Auditor}.of(
		route{at: "GET /projects/{slug}/audit", id: "listProjectAudit", op: list, forms: asExport(),
			about: "List or export a project's audit log, newest first. `user_name` is exported only if `fields` names it."},
		route{at: "GET /audit", id: "listAudit", op: list, forms: asExport(), where: everywhere,
			about: "List or export the whole audit log, including entries without a project."},
		route{at: "POST /audit/verify", id: "verifyAudit", op: noInput[shape.AuditVerdict]((*API).verifyAudit), where: everywhere,
			readOnly: true, about: "Verify the audit log's hash chain."},
	)
}

func showAudit(r *audit.Record) shape.AuditEntry {
	return shape.AuditEntry{ID: r.ID().String(), ProjectID: maybeID(r.ProjectID), UserID: r.UserID, Action: r.Action, TargetType: r.TargetType,
		TargetID: r.TargetID, Result: r.Result, Outcome: r.Outcome, EventID: r.EventID.String(),
		Metadata: raw(r.Metadata), SourceIP: r.SourceIP, UserAgent: r.UserAgent, OccurredAt: shape.Time(r.At)}
}

// listAudit serves one project's rows, or on the global route all of them and those without a project.
func (a *API) listAudit(c *call, query deferred[shape.AuditQuery]) (out paged[shape.AuditEntry], err error) {
	q, checks := query.decode()
	form := exportForm(q.ExportQuery, checks, auditColumns)
	if err := checks.err(); err != nil {
		return out, err
	}
	f := audit.Filter{ProjectNo: c.project.No, ActionPrefix: q.ActionPrefix, Outcome: q.Outcome, UserID: q.UserID, Since: q.Since.Time()}
	var names map[string]*string // of the rows read last
	rows := lister[audit.Record, shape.AuditEntry]{
		read: func(p agent.Page) ([]audit.Record, error) {
			before, _ := audit.NoOf(p.After.ID) // an id that is not of a row is the first page
			if p.Inclusive && before > 0 {
				before++
			}
			records, err := search(c.Context(), a.lane, func() ([]audit.Record, error) {
				return a.Audit.List(c.Context(), f, before, p.Limit)
			})
			if err == nil {
				names, err = a.Access.Names(c.Context(), each(records, func(r *audit.Record) string { return optional.Value(r.UserID) })...)
			}
			return records, err
		},
		show: func(r *audit.Record) shape.AuditEntry {
			out := showAudit(r)
			out.UserName = names[optional.Value(r.UserID)]
			return out
		},
		fixed: true,
		place: func(r *audit.Record) agent.Cursor { return agent.Cursor{At: r.At, ID: r.ID()} },
	}
	if form != nil {
		return out, a.export(c, "audit", form, rows.pages())
	}
	return rows.serve(a, c, q)
}

// errVerifying answers while another verification reads the log.
var errVerifying = &fault.Error{Code: fault.Unavailable, Msg: "the audit log is being verified already",
	Retry: 5 * time.Second}

func (a *API) verifyAudit(c *call) (out shape.AuditVerdict, err error) {
	if !a.verify.TryLock() {
		return out, errVerifying
	}
	defer a.verify.Unlock()
	rep, err := a.Audit.Verify(c.Context())
	if err != nil {
		return out, err
	}
	out = shape.AuditVerdict{OK: rep.OK(), Checked: rep.Checked}
	if rep.FirstNo != 0 {
		out.FirstSeq, out.LastSeq = &rep.FirstNo, &rep.LastNo
	}
	if rep.Broken != nil {
		out.Broken = &shape.AuditBreak{Seq: rep.Broken.No, Reason: string(rep.Broken.Reason)}
	}
	return out, nil
}

// auditEntry is the row of something that the caller did.
func (c *call) auditEntry(action, targetType, target string, metadata map[string]any) (e audit.Entry, err error) {
	e = audit.Entry{UserID: &c.who.ID, Action: action, TargetType: targetType, TargetID: &target, Result: audit.Success,
		Outcome: audit.Allow, SourceIP: optional.Of(c.who.SourceIP), UserAgent: optional.Of(c.who.UserAgent)}
	if metadata != nil {
		e.Metadata, err = json.Marshal(metadata)
	}
	return e, err
}

// audited is the context for an act whose service calls audit.RecordAct.
func (a *API) audited(c *call, action, targetType string, metadata map[string]any) context.Context {
	return a.opts.Acts.WithAct(c.Context(), func(id string) (audit.Entry, error) {
		return c.auditEntry(action, targetType, id, metadata)
	})
}

// appendAudit writes the caller's audit row in a transaction of its own.
func (a *API) appendAudit(ctx context.Context, c *call, action, targetType, target string, metadata map[string]any) error {
	e, err := c.auditEntry(action, targetType, target, metadata)
	if err != nil {
		return err
	}
	return a.Audit.Append(ctx, e)
}

// recordAct writes the audit row of an act that is no transaction. The act is done: a row that cannot be written is
// trouble for the log and not the answer.
func (a *API) recordAct(c *call, action, targetType, target string, metadata map[string]any) {
	if err := a.appendAudit(context.WithoutCancel(c.Context()), c, action, targetType, target, metadata); err != nil {
		a.logTrouble(c.Request, err, "audit row of "+action+" not written")
	}
}
